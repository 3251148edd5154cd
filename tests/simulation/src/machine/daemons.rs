//! The daemons, assembled from the same components as in the binary.

use super::{BACKUP_FILE, ClusterContext, META_DIR, Machine, Role, policies};
use crate::{
    buckets::webhook,
    network::{PORT, S3_PORT, SimListener, address, with_fixed_date},
    random::Rng,
    sets::SetsPlan,
    small::delayed_puts,
    workload::{ClientRole, connect},
};
use chunk::{
    ChunkDependencies, ChunkServer, DirectoryConnection, VolumeConfig, index::MemoryIndexes,
};
use disk::Disk;
use gateway::{Gateway, Handlers, ListenerKind};
use meta::Node;
use model::SetId;
use operator::ClientExt;
use packer::Packer;
use parking_lot::Mutex;
use recovery::restore::{self, Environment, Request, Source};
use std::{
    fmt::Display,
    future::pending,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use transport::{App, HttpPool, Secret};

/// The directory for the temporary files of a restore.
const SCRATCH_DIR: &str = "/scratch/restore";

impl Machine {
    /// Starts the machine's process.
    pub async fn run(self, context: ClusterContext) {
        let boot = self.0.rng.lock().next();
        let rng = Arc::new(Mutex::new(Rng::new(boot)));
        let name = self.name().to_owned();
        let process = async {
            match &self.0.role {
                Role::Meta { .. } => self.serve_metadata(&context, rng).await,
                Role::Chunk { .. } => self.serve_chunks(&context, &self.volumes(), rng).await,
                Role::Gateway => self.serve_gateway(&context, rng).await,
            }
        };
        context.clone().run_process(name, process).await;
    }

    /// The settings of the machine's metadata node.
    pub fn meta_config(&self, context: &ClusterContext) -> meta::Config {
        let policy = policies().swap_remove(0).name;
        let mut config = meta::Config::new(META_DIR.into(), address(self.name()), policy);
        config.peers = context.metas.clone();
        config.join = context.join.clone();
        config.takeover_after = Duration::from_secs(5);
        config.partitions = context.partitions;
        config.first_level = context.first_level;
        config.policies = policies();
        config.delete_grace = Duration::from_secs(2);
        config.pack_grace = Duration::ZERO;
        config.volume_silence = Duration::from_millis(2500);
        config.volume_grace = Duration::from_secs(1);
        config.snapshot_log_bytes = 48 * 1024;
        config.large_partition_bytes = 16 * 1024;
        config.log_segment_bytes = 64 * 1024;
        config.reserve_bytes = 1024 * 1024;
        config.small_bytes = context.small.small_bytes;
        if context.short_capabilities {
            config.capability_lifetime = Duration::from_secs(8);
        }
        if context.fast_maintenance || context.reencode {
            config.upload_limit = Duration::from_secs(8);
        }
        if context.set != SetId::FIRST {
            config.set = Some(context.set);
        }
        if let Some(plan) = &context.sets {
            self.configure_sets(&mut config, context, plan);
        }
        if let Some(configure) = context.configure {
            configure(&mut config);
        }
        config
    }

    /// What a new process on a metadata node's machine runs on.
    ///
    /// # Panics
    /// The machine has another role.
    pub fn seams(&self, context: &ClusterContext, rng: Arc<Mutex<Rng>>) -> meta::Seams {
        let stores = self.stores().unwrap_or_else(|| panic!("{} has no stores", self.name()));
        let clock = self.0.clock.clone();
        meta::Seams {
            disk: Arc::new(self.0.device.boot()),
            connector: context.connector.clone(),
            clock: Arc::new(move || clock.micros()),
            random: Arc::new(move |buffer| rng.lock().fill(buffer)),
            stores: Arc::new(stores.clone()),
        }
    }

    /// What `cairn restore` runs on, on a metadata node's machine.
    pub fn restore_environment(
        &self,
        context: &ClusterContext,
        rng: Arc<Mutex<Rng>>,
    ) -> Environment {
        let seams = self.seams(context, rng.clone());
        Environment {
            chunk: self.chunk_dependencies(seams.disk.clone(), rng),
            seams,
            secret: Secret::new(context.secret),
            scratch: SCRATCH_DIR.into(),
            probe: None,
        }
    }

    fn chunk_dependencies(&self, disk: Arc<dyn Disk>, rng: Arc<Mutex<Rng>>) -> ChunkDependencies {
        let clock = self.0.clock.clone();
        ChunkDependencies {
            disk,
            random: Arc::new(move || {
                let mut bytes = [0; 16];
                rng.lock().fill(&mut bytes);
                bytes
            }),
            now: Arc::new(move || clock.micros() / 1000),
            indexes: Arc::new(MemoryIndexes),
            journal_bytes: 512 << 10,
        }
    }

    async fn serve_metadata(
        &self,
        context: &ClusterContext,
        rng: Arc<Mutex<Rng>>,
    ) -> Result<(), Box<dyn Display>> {
        let config = self.meta_config(context);
        let client =
            connect(context, &rng.lock(), ClientRole::Operator).map_err(boxed_with_causes)?;
        let is_durable = |file: &Path| self.0.device.is_durable(file);
        if is_durable(BACKUP_FILE.as_ref()) && !is_durable(&config.data_dir.join("node.json")) {
            let request =
                Request { sources: vec![Source::Path(BACKUP_FILE.into())], accept_loss: false };
            let environment = self.restore_environment(context, rng);
            restore::restore(&request, &config, &environment, &|_| {})
                .await
                .map_err(boxed_with_causes)?;
            // Exit, so that the next process must find the restored state on disk.
            return Ok(());
        }
        let dependencies = self.seams(context, rng);
        let (node, mut failures) =
            Node::open(config, dependencies, context.keys()).await.map_err(boxed_with_causes)?;
        let health = {
            let node = node.clone();
            Arc::new(move || node.ready())
        };
        let packer = Packer::attach(&node, client.clone(), context.small.packer.clone());
        let routes = context
            .request_dropper
            .intercept(self.name(), delayed_puts::intercept(upkeep::routes(node.clone()), context));
        let app = App::new(node.gate(), with_fixed_date(routes), None, health, None);
        let listener = SimListener::bind(PORT).await.map_err(boxed_message)?;
        let serving = transport::serve(listener, app, pending(), Duration::ZERO);
        let work = async {
            node.bootstrap().await.map_err(boxed_with_causes)?;
            pending().await
        };
        tokio::select! {
            () = self.watch_links(context, Some(client)) => Ok(()),
            () = serving => Ok(()),
            () = upkeep::run(&node, pending()) => Ok(()),
            () = packer.run(pending()) => Ok(()),
            result = work => result,
            failure = failures.recv() => match failure {
                Some(error) => Err(boxed_with_causes(error)),
                None => Ok(()),
            },
        }
    }

    fn configure_sets(&self, config: &mut meta::Config, context: &ClusterContext, plan: &SetsPlan) {
        config.set = Some(context.set);
        config.step_interval = Duration::from_millis(100);
        config.delete_grace = Duration::from_secs(1);
        if plan.snapshots_often() {
            config.snapshot_log_bytes = 1;
        }
        let observer = context.observer.clone();
        let name = self.name().to_owned();
        config.hooks.fault = plan.fault;
        config.hooks.on_log =
            Some(Arc::new(move |partition, event| observer.on_log(&name, partition, event)));
    }

    async fn serve_chunks(
        &self,
        context: &ClusterContext,
        volumes: &[PathBuf],
        rng: Arc<Mutex<Rng>>,
    ) -> Result<(), Box<dyn Display>> {
        let location = |path: &Path| {
            let volume = path.file_name().and_then(|n| n.to_str()).unwrap_or("volume");
            format!("site.rack.{}.{volume}", self.name()).parse().map_err(boxed_message)
        };
        let volumes =
            volumes.iter().map(|path| Ok(VolumeConfig::disk(path.clone(), location(path)?)));
        let config = chunk::Config {
            data_dir: "/chunk".into(),
            volumes: volumes.collect::<Result<_, Box<dyn Display>>>()?,
            address: address(self.name()),
            cluster: None,
            format: true,
            needs_volume: true,
            disk_sleep_after: None,
            reserve_bytes: None,
        };
        let client = context.network.then(|| connect(context, &rng.lock(), ClientRole::Operator));
        let client = client.transpose().map_err(boxed_with_causes)?;
        let dependencies = self.chunk_dependencies(Arc::new(self.0.device.boot()), rng);
        let server =
            ChunkServer::open_with(config, dependencies).await.map_err(boxed_with_causes)?;
        let pool = HttpPool::new(context.connector.clone(), &context.key());
        let routes = tonic::service::Routes::new(server.grpc_service(pool.clone()));
        let health = {
            let server = server.clone();
            Arc::new(move || server.health())
        };
        let handler = server.http_handler(context.keys().capabilities);
        let handler = Arc::new(transport::Relay { handler, pool });
        let app = App::new(context.key(), with_fixed_date(routes), Some(handler), health, None);
        let listener = SimListener::bind(PORT).await.map_err(boxed_message)?;
        let connector = context.connector.clone();
        let directory = DirectoryConnection::new(connector, context.key(), context.metas.clone());
        let directory = Arc::new(directory.with_volumes(server.volumes().clone()));
        tokio::select! {
            () = self.watch_links(context, client) => Ok(()),
            () = transport::serve(listener, app, pending(), Duration::ZERO) => Ok(()),
            result = server.run_heartbeats(directory, pending()) => result.map_err(boxed_message),
        }
    }

    async fn serve_gateway(
        &self,
        context: &ClusterContext,
        rng: Arc<Mutex<Rng>>,
    ) -> Result<(), Box<dyn Display>> {
        let client =
            connect(context, &rng.lock(), ClientRole::Operator).map_err(boxed_with_causes)?;
        let s3 = match &context.link {
            Some(link) => link.settings(),
            None => webhook::settings(&context.observer, rng.lock().fork("webhook")),
        };
        let config = gateway::Config {
            s3: gateway::S3Config { min_part_bytes: 1, allow_public_acls: true, ..s3 },
            trusted_proxies: gateway::CidrRange::parse("0.0.0.0/0").into_iter().collect(),
            ..Default::default()
        };
        let (clock, cluster) = (self.0.clock.clone(), client.cluster());
        let dependencies = gateway::GatewayEnv {
            clock: Arc::new(move || cluster.time(clock.micros())),
            random: Arc::new(move |buffer| rng.lock().fill(buffer)),
        };
        let links = self.watch_links(context, Some(client.clone()));
        let gateway = Gateway::new(config, client, context.keys().gateway, dependencies);
        let serve = |protocol, listener| {
            let handlers = Handlers {
                iam: iam::handle,
                admin: operate::api::handle,
                minio_admin: iam::minio::handle,
                replica_api: sites::REPLICA_API,
                console: None,
            };
            gateway::serve(gateway.clone(), protocol, handlers, listener, pending(), Duration::ZERO)
        };
        let swift =
            serve(ListenerKind::Swift, SimListener::bind(PORT).await.map_err(boxed_message)?);
        let s3 = serve(ListenerKind::S3, SimListener::bind(S3_PORT).await.map_err(boxed_message)?);
        let jobs = jobs::run(gateway.clone(), self.name().to_owned(), sites::jobs(gateway.clone()));
        gateway.register_as_separate();
        let reports = gateway.report_activity(self.name(), Box::pin(pending::<()>()));
        tokio::join!(swift, s3, links, jobs, reports);
        Ok(())
    }

    /// Never returns. Only the network scenario spends the time for probes.
    async fn watch_links(&self, context: &ClusterContext, client: Option<client::Client>) {
        match client {
            Some(client) if context.network => {
                match client.cluster().watch_links(&address(self.name())).await {}
            }
            _ => pending().await,
        }
    }
}

fn boxed_message(error: impl Display) -> Box<dyn Display> {
    Box::new(error.to_string())
}

/// Formats an error with its causes.
fn boxed_with_causes(error: impl std::error::Error) -> Box<dyn Display> {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(&format!(": {error}"));
        cause = error.source();
    }
    Box::new(text)
}

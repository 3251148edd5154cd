//! The daemons, put together from the same parts as in the binary.

use super::{BACKUP_FILE, META_DIR, Machine, Role, Site, policies};
use crate::{
    buckets::webhook,
    network::{PORT, S3_PORT, SimListener, address, with_fixed_date},
    random::Rng,
    small::stragglers,
    stores::SimStores,
    workload::{Part, connect},
};
use chunk::{ChunkServer, Directory, VolumeConfig, index::MemoryIndexes};
use gateway::{Face, Gateway};
use meta::{Node, Services};
use model::PolicyName;
use packer::Packer;
use parking_lot::Mutex;
use std::{
    fmt::Display,
    future::pending,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use transport::{App, HttpPool};

impl Machine {
    /// Its process, started anew.
    pub async fn run(self, site: Site) {
        let boot = self.0.rng.lock().next();
        let rng = Arc::new(Mutex::new(Rng::new(boot)));
        let name = self.name().to_owned();
        let process = async {
            match &self.0.role {
                Role::Meta { stores } => self.serve_metadata(&site, stores, rng).await,
                Role::Chunk { .. } => self.serve_chunks(&site, &self.volumes(), rng).await,
                Role::Gateway => self.serve_gateway(&site, rng).await,
            }
        };
        site.clone().live(name, process).await;
    }

    async fn serve_metadata(
        &self,
        site: &Site,
        stores: &SimStores,
        rng: Arc<Mutex<Rng>>,
    ) -> Result<(), Box<dyn Display>> {
        let policy: PolicyName = "EC22".parse().map_err(failed)?;
        let mut config = meta::Config::new(META_DIR.into(), address(self.name()), policy);
        config.peers = site.metas.clone();
        config.join = site.join.clone();
        config.takeover_after = Duration::from_secs(5);
        config.partitions = 1;
        config.policies = policies();
        config.delete_grace = Duration::from_secs(2);
        config.pack_grace = Duration::ZERO;
        config.volume_silence = Duration::from_millis(2500);
        config.volume_grace = Duration::from_secs(1);
        config.snapshot_log_bytes = 48 * 1024;
        config.log_segment_bytes = 64 * 1024;
        config.reserve_bytes = 1024 * 1024;
        config.small_bytes = site.small.small_bytes;
        if site.ages {
            config.upload_limit = Duration::from_secs(8);
        }
        let client = connect(site, &rng.lock(), Part::Operator).map_err(chain)?;
        let clock = self.0.clock.clone();
        let seams = meta::Seams {
            disk: Arc::new(self.0.platter.boot()),
            connector: site.connector.clone(),
            clock: Arc::new(move || clock.micros()),
            random: Arc::new(move |buffer| rng.lock().fill(buffer)),
            stores: Arc::new(stores.clone()),
        };
        let has = |file: &Path| self.0.platter.is_durable(file);
        if has(BACKUP_FILE.as_ref()) && !has(&config.data_dir.join("node.json")) {
            let origin = meta::backup::Origin::Backup(BACKUP_FILE.as_ref());
            Box::pin(meta::backup::restore(origin, &config, &seams)).await.map_err(chain)?;
            // The next process must find all of it on the disk.
            return Ok(());
        }
        let (node, mut failures) = Node::open(config, seams, Site::keys()).await.map_err(chain)?;
        let health = {
            let node = node.clone();
            Arc::new(move || node.ready())
        };
        let packer = Packer::attach(&node, client, site.small.packer.clone());
        let routes = stragglers::intercept(Services::routes(node.clone()), site);
        let app = App::new(node.gate(), with_fixed_date(routes), None, health, None);
        let listener = SimListener::bind(PORT).await.map_err(failed)?;
        let serving = transport::serve(listener, app, pending(), Duration::ZERO);
        let work = async {
            node.found().await.map_err(chain)?;
            pending().await
        };
        tokio::select! {
            () = serving => Ok(()),
            () = node.run(pending()) => Ok(()),
            () = packer.run(pending()) => Ok(()),
            ended = work => ended,
            failure = failures.recv() => match failure {
                Some(error) => Err(chain(error)),
                None => Ok(()),
            },
        }
    }

    async fn serve_chunks(
        &self,
        site: &Site,
        volumes: &[PathBuf],
        rng: Arc<Mutex<Rng>>,
    ) -> Result<(), Box<dyn Display>> {
        let location = |path: &Path| {
            let volume = path.file_name().and_then(|n| n.to_str()).unwrap_or("volume");
            format!("site.rack.{}.{volume}", self.name()).parse().map_err(failed)
        };
        let volumes =
            volumes.iter().map(|path| Ok(VolumeConfig::disk(path.clone(), location(path)?)));
        let config = chunk::Config {
            data_dir: "/chunk".into(),
            volumes: volumes.collect::<Result<_, Box<dyn Display>>>()?,
            address: address(self.name()),
            cluster: None,
            format: true,
            reserve_bytes: None,
        };
        let clock = self.0.clock.clone();
        let seams = chunk::Seams {
            disk: Arc::new(self.0.platter.boot()),
            random: Arc::new(move || {
                let mut bytes = [0; 16];
                rng.lock().fill(&mut bytes);
                bytes
            }),
            now: Arc::new(move || clock.micros() / 1000),
            indexes: Arc::new(MemoryIndexes),
        };
        let server = ChunkServer::open_with(config, seams).await.map_err(chain)?;
        let pool = HttpPool::new(site.connector.clone(), &Site::key());
        let routes = tonic::service::Routes::new(server.grpc_service(pool));
        let health = {
            let server = server.clone();
            Arc::new(move || server.health())
        };
        let handler = Arc::new(server.http_handler(Site::keys().capabilities));
        let app = App::new(Site::key(), with_fixed_date(routes), Some(handler), health, None);
        let listener = SimListener::bind(PORT).await.map_err(failed)?;
        let connector = site.connector.clone();
        let directory = Directory::new(connector, Site::key(), site.metas.clone());
        let directory = Arc::new(directory.serving(server.volumes().clone()));
        tokio::select! {
            () = transport::serve(listener, app, pending(), Duration::ZERO) => Ok(()),
            ended = server.run_heartbeats(directory, pending()) => ended.map_err(failed),
        }
    }

    async fn serve_gateway(
        &self,
        site: &Site,
        rng: Arc<Mutex<Rng>>,
    ) -> Result<(), Box<dyn Display>> {
        let client = connect(site, &rng.lock(), Part::Operator).map_err(chain)?;
        let s3 = webhook::settings(&site.observer, rng.lock().fork("webhook"));
        let config =
            gateway::Config { s3: gateway::S3 { least_part_bytes: 1, ..s3 }, ..Default::default() };
        let (clock, cluster) = (self.0.clock.clone(), client.cluster());
        let seams = gateway::Seams {
            clock: Arc::new(move || cluster.time(clock.micros())),
            random: Arc::new(move |buffer| rng.lock().fill(buffer)),
        };
        let gateway = Gateway::new(config, client, Site::keys().gateway, seams);
        let serve = |face, listener| {
            gateway::serve(gateway.clone(), face, listener, pending(), Duration::ZERO)
        };
        let swift = serve(Face::Swift, SimListener::bind(PORT).await.map_err(failed)?);
        let s3 = serve(Face::S3, SimListener::bind(S3_PORT).await.map_err(failed)?);
        tokio::join!(swift, s3, gateway::run_jobs(gateway.clone()));
        Ok(())
    }
}

fn failed(error: impl Display) -> Box<dyn Display> {
    Box::new(error.to_string())
}

/// An error with its causes.
fn chain(error: impl std::error::Error) -> Box<dyn Display> {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(&format!(": {error}"));
        cause = error.source();
    }
    Box::new(text)
}

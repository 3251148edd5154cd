//! Replication between two servers.

mod commands;
mod copy;
mod import;
mod mirror;
mod old_site;
mod replica;
mod restores;

use crate::harness::{CliOutput, Daemon, Scene, Store, eventually, names};
use client::Client;
use provider::{
    ProviderKey,
    api::{ApiClient, EndpointConfig},
};
use serde_json::Value;
use std::{fs::Permissions, os::unix::fs::PermissionsExt, sync::Arc, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(90);

/// The access key of `default:mirror`, an admin at every site.
const KEY_ID: &str = "MIRRORMIRRORMIRROR00";
const SECRET: &str = "the-secret-of-the-user-mirror";

/// A `cairn server` that keeps its addresses across restarts.
struct Site<'a> {
    scene: &'a Scene,
    name: &'static str,
    arguments: Vec<String>,
    server: Daemon,
    /// The address of the native API and the metrics.
    address: String,
    /// The URL of the S3 API.
    s3_url: String,
    /// The command line, with the operator's credentials.
    store: Store,
    /// The library, with the operator's credentials.
    client: Client,
}

impl<'a> Site<'a> {
    /// Starts the sites `a` and `b`. Each has the other as its remotes.
    fn pair(scene: &'a Scene) -> (Self, Self) {
        let (a, b) = (scene.free_address(), scene.free_address());
        (Self::start(scene, "a", &a, &b), Self::start(scene, "b", &b, &a))
    }

    /// Starts a site that has itself as its remotes.
    fn single(scene: &'a Scene) -> Self {
        let s3 = scene.free_address();
        Self::start(scene, "a", &s3, &s3)
    }

    /// Starts a site with its S3 API at `s3`. Its remotes `mirror` and `copy`, in these modes, are both at `remote`.
    fn start(scene: &'a Scene, name: &'static str, s3: &str, remote: &str) -> Self {
        write_key_file(scene, SECRET);
        let remotes = ["mirror", "copy"].map(|mode| {
            format!(
                "[[s3.remote]]\nname = '{mode}'\nmode = '{mode}'\nurl = 'http://{remote}'\n\
                 key_file = 'key.toml'\naccounts = ['default']\n"
            )
        });
        let config = format!("[metadata]\npartitions = 1\n{}", remotes.concat());
        scene.file(&format!("{name}.toml"), config.as_bytes());
        let address = scene.free_address();
        let line = format!(
            "server --config {name}.toml --data {name} --listen {address} --s3-listen {s3} \
             --swift-listen 127.0.0.1:0 --volume {name}/volume"
        );
        let arguments: Vec<_> = line.split(' ').map(str::to_owned).collect();
        let mut server = scene.daemon(name, &arguments);
        let store =
            Store { credentials: scene.path(server.ready()["credentials"].as_str().unwrap()) };
        let (client, s3_url) = (store.client(TIMEOUT), format!("http://{s3}"));
        let site = Self { scene, name, arguments, server, address, s3_url, store, client };
        site.run("user create default:mirror --role admin").ok();
        site.run(&format!("key create default:mirror --access-key {KEY_ID} --secret-key {SECRET}"))
            .ok();
        site
    }

    /// Starts the server again, after it has exited.
    fn restart(&mut self) {
        self.server = self.scene.daemon(self.name, &self.arguments);
        self.server.ready();
    }

    /// Runs a command, whose arguments are separated by spaces.
    #[track_caller]
    fn run(&self, line: &str) -> CliOutput {
        self.store.cli(&line.split(' ').collect::<Vec<_>>())
    }

    /// A client of the S3 API, signing as `default:mirror`.
    fn s3(&self) -> ApiClient {
        let endpoint = EndpointConfig { url: self.s3_url.clone(), ..EndpointConfig::default() };
        let clock = ::gateway::GatewayEnv::system().clock;
        let api = ApiClient::new(&endpoint, Arc::new(transport::TcpConnector), clock).unwrap();
        api.with_key(ProviderKey { key_id: KEY_ID.into(), key: SECRET.into(), token: None })
    }

    /// Stores an object. Creates the bucket if it is missing.
    #[track_caller]
    fn put(&self, bucket: &str, name: &str, bytes: &[u8]) {
        let (account, container, object) = names(bucket, name);
        let put = self.client.put_object(&account, &container, &object, bytes.to_vec());
        self.scene.run(put.autocreate(true)).unwrap();
    }

    /// The bytes of an object's current version, if there is one.
    #[track_caller]
    fn get(&self, bucket: &str, name: &str) -> Option<Vec<u8>> {
        let (account, container, object) = names(bucket, name);
        match self.scene.run(self.client.get_object(&account, &container, &object)) {
            Err(error) if error.kind() == client::ErrorKind::NotFound => None,
            download => Some(self.scene.run(download.unwrap().bytes()).unwrap().to_vec()),
        }
    }

    /// Mirrors a bucket to the bucket of the same name at `target`.
    #[track_caller]
    fn mirror_to(&self, target: &Self, bucket: &str) {
        target.run(&format!("replication accept {bucket} --user default:mirror")).ok();
        self.run(&format!("replication start {bucket} --to mirror/{bucket}")).ok();
    }

    /// Waits until the target has all changes so far.
    #[track_caller]
    fn wait_until_complete(&self, bucket: &str) {
        self.run(&format!("replication status {bucket} --wait {}s", TIMEOUT.as_secs())).ok();
    }

    /// Waits until the output of `replication status --json` meets a condition, and returns it.
    #[track_caller]
    fn wait_for_status(&self, bucket: &str, condition: impl Fn(&Value) -> bool) -> Value {
        eventually("the replication has the expected status", TIMEOUT, || {
            let output = self.run(&format!("replication status {bucket} --json"));
            serde_json::from_slice(&output.stdout).ok().filter(&condition)
        })
    }
}

/// Writes the key file that all remotes share.
fn write_key_file(scene: &Scene, secret: &str) {
    let text = format!("key_id = '{KEY_ID}'\nkey = '{secret}'\n");
    let file = scene.file("key.toml", text.as_bytes());
    std::fs::set_permissions(file, Permissions::from_mode(0o600)).unwrap();
}

//! Starts a single server, and runs commands that are given as one string.

use super::{CliOutput, Daemon, Scene, Store, server_arguments, server_arguments_with};
use serde_json::Value;

/// One user's command line. Commands are split at whitespace.
pub struct TestShell<'a> {
    scene: &'a Scene,
    /// Access to the server, with this user's credentials.
    pub store: Store,
}

impl<'a> TestShell<'a> {
    /// Starts a server, and returns it with its operator's command line.
    pub fn start(scene: &'a Scene) -> (Daemon, Self) {
        Self::start_with(scene, &[])
    }

    /// Like [`Self::start`], with flags for the server.
    pub fn start_with(scene: &'a Scene, flags: &[&str]) -> (Daemon, Self) {
        let mut arguments = server_arguments(scene, &scene.path("data"));
        arguments.extend(flags.iter().map(|&flag| flag.to_owned()));
        let mut server = scene.daemon("server", &arguments);
        let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
        (server, Self { scene, store })
    }

    /// Like [`Self::start`], with this name and configuration.
    pub fn start_named(scene: &'a Scene, name: &str, config: &str) -> (Daemon, Self) {
        let mut server =
            scene.daemon(name, &server_arguments_with(scene, &scene.path(name), config));
        let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
        (server, Self { scene, store })
    }

    /// Creates a user with this role in the default account, and returns that user's command line.
    pub fn with_role(&self, role: &str) -> Self {
        let credentials = self.scene.path(format!("{role}.toml"));
        let out = credentials.display();
        self.run(&format!("user create default:{role} --role {role} --out {out}")).ok();
        Self { scene: self.scene, store: Store { credentials } }
    }

    /// Runs `cairn <line>`.
    #[track_caller]
    pub fn run(&self, line: &str) -> CliOutput {
        self.store.cli(&line.split_whitespace().collect::<Vec<_>>())
    }

    /// The output of a command that must succeed.
    #[track_caller]
    pub fn text(&self, line: &str) -> String {
        String::from_utf8(self.run(line).ok().stdout).unwrap()
    }

    /// Asserts that a command succeeds, and that its output contains `words`.
    #[track_caller]
    pub fn assert_prints(&self, line: &str, words: &str) {
        let text = self.text(line);
        assert!(text.contains(words), "{words:?} is not in {text}");
    }

    /// The JSON output of a command that must succeed.
    #[track_caller]
    pub fn json(&self, line: &str) -> Value {
        self.run(&format!("{line} --json")).json()
    }

    /// Runs `cairn object put <line>` with this data, and returns the version. Creates a missing bucket.
    #[track_caller]
    pub fn put(&self, line: &str, data: &str) -> u64 {
        let file = self.scene.file("content", data.as_bytes());
        self.json(&format!("object put --create-bucket {line} {}", file.display()))["version"]
            .as_u64()
            .unwrap()
    }

    /// The version numbers in a container, without delete markers: sorted by object name, then newest first.
    #[track_caller]
    pub fn versions(&self, container: &str) -> Vec<u64> {
        let entries = self.run(&format!("object list {container} --versions --json")).lines();
        let versions = entries.iter().filter(|entry| entry["marker"] == false);
        versions.map(|entry| entry["version"].as_u64().unwrap()).collect()
    }
}

//! A store of one process, used by whole command lines.

use super::{Answer, Daemon, Scene, Store, server_arguments, server_arguments_with};
use serde_json::Value;

/// One user's command line. Lines are split at blanks.
pub struct Shell<'a> {
    scene: &'a Scene,
    /// The store, with that user's credentials.
    pub store: Store,
}

impl<'a> Shell<'a> {
    /// Starts a server, and returns it with its operator's command line.
    pub fn start(scene: &'a Scene) -> (Daemon, Self) {
        Self::start_with(scene, &[])
    }

    /// The same, with flags for the server.
    pub fn start_with(scene: &'a Scene, flags: &[&str]) -> (Daemon, Self) {
        let mut arguments = server_arguments(scene, &scene.path("data"));
        arguments.extend(flags.iter().map(|&flag| flag.to_owned()));
        let mut server = scene.daemon("server", &arguments);
        let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
        (server, Self { scene, store })
    }

    /// The same, with a name and settings of its own.
    pub fn start_by(scene: &'a Scene, name: &str, config: &str) -> (Daemon, Self) {
        let mut server =
            scene.daemon(name, &server_arguments_with(scene, &scene.path(name), config));
        let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
        (server, Self { scene, store })
    }

    /// That of a new user with a role in the default account.
    pub fn with_role(&self, role: &str) -> Self {
        let credentials = self.scene.path(format!("{role}.toml"));
        let out = credentials.display();
        self.run(&format!("user create default:{role} --role {role} --out {out}")).ok();
        Self { scene: self.scene, store: Store { credentials } }
    }

    /// Runs `cairn <line>`.
    #[track_caller]
    pub fn run(&self, line: &str) -> Answer {
        self.store.cli(&line.split_whitespace().collect::<Vec<_>>())
    }

    /// The output of a command that must work.
    #[track_caller]
    pub fn text(&self, line: &str) -> String {
        String::from_utf8(self.run(line).ok().out).unwrap()
    }

    /// The same must contain these words.
    #[track_caller]
    pub fn says(&self, line: &str, words: &str) {
        let text = self.text(line);
        assert!(text.contains(words), "{words:?} is not in {text}");
    }

    /// The document of a command that must work.
    #[track_caller]
    pub fn json(&self, line: &str) -> Value {
        self.run(&format!("{line} --json")).json()
    }

    /// Runs `cairn object put <line>` with a content, and returns the version.
    #[track_caller]
    pub fn put(&self, line: &str, content: &str) -> u64 {
        let file = self.scene.file("content", content.as_bytes());
        self.json(&format!("object put {line} {}", file.display()))["version"].as_u64().unwrap()
    }

    /// The versions in a container without its delete markers: by name, then the newest first.
    #[track_caller]
    pub fn versions(&self, container: &str) -> Vec<u64> {
        let listed = self.run(&format!("object list {container} --versions --json")).lines();
        let versions = listed.iter().filter(|entry| entry["marker"] == false);
        versions.map(|entry| entry["version"].as_u64().unwrap()).collect()
    }
}

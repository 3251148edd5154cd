//! The README's commands for `aws`, rclone and restic. `tests/clients` has the thorough suites.

use crate::harness::{CliOutput, Scene, TestShell, empty_volume, needs, seeded_bytes, volumes_of};
use std::process::{Command, Stdio};

/// Runs programs in a scene, with nothing in their environment but the given variables.
struct Programs<'a> {
    scene: &'a Scene,
    variables: Vec<(&'static str, String)>,
}

impl Programs<'_> {
    /// Runs a command, which is split at whitespace and must succeed.
    #[track_caller]
    fn run(&self, line: &str) {
        let mut words = line.split_whitespace();
        let mut command = Command::new(words.next().unwrap());
        command.args(words).current_dir(self.scene.path("")).env_clear();
        // The system's programs come first, because a version manager's wrapper may not work without its variables.
        let path = format!("/usr/bin:/bin:{}", std::env::var("PATH").unwrap());
        command.env("PATH", path).env("HOME", self.scene.path(""));
        command.env("AWS_EC2_METADATA_DISABLED", "true").envs(self.variables.iter().cloned());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let child = command.spawn().unwrap_or_else(|error| {
            panic!("cannot start `{line}`: {error}; tests/run installs the program")
        });
        let CliOutput { code, stdout: out, stderr: error, .. } = CliOutput::finish(child);
        assert_eq!(code, Some(0), "{line}\n{}{error}", String::from_utf8_lossy(&out));
    }
}

#[test]
fn aws_rclone_and_restic_get_their_files_back_after_the_loss_of_two_volumes() {
    needs!("aws", "rclone", "restic");
    let scene = Scene::new();
    let (mut server, shell) = TestShell::start_with(&scene, &["--pack-after", "1s"]);
    let (ready, key) = (server.ready(), shell.json("key create operator"));
    let user = shell.json("user create default:me --role admin");
    let text = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
    let s3 = text(&ready["s3"]);
    let variables = vec![
        ("AWS_ACCESS_KEY_ID", text(&key["access_key"])),
        ("AWS_SECRET_ACCESS_KEY", text(&key["secret_key"])),
        ("AWS_REGION", "us-east-1".to_owned()),
        ("ST_AUTH", text(&ready["swift"]) + "/auth/v1.0"),
        ("ST_USER", "default:me".to_owned()),
        ("ST_KEY", text(&user["key"])),
        ("RESTIC_PASSWORD", "a heap of stones".to_owned()),
    ];
    let programs = Programs { scene: &scene, variables };
    // An empty file, one for a pack, one with chunks, and one that `aws` sends as a multipart upload.
    std::fs::create_dir_all(scene.path("pictures/2024")).unwrap();
    for (seed, size) in (0..).zip([0, 3_000, 300_000, 9 << 20]) {
        scene.file(&format!("pictures/2024/cairn {seed}+ä.jpg"), &seeded_bytes(seed, size));
    }

    programs.run(&format!("aws --endpoint-url {s3} s3 mb s3://by-aws"));
    programs.run(&format!("aws --endpoint-url {s3} s3 sync pictures s3://by-aws"));
    programs.run("rclone sync pictures :swift:by-rclone --swift-env-auth");
    programs.run(&format!("restic -r s3:{s3}/backup init"));
    programs.run(&format!("restic -r s3:{s3}/backup backup pictures"));

    shell.store.wait_until_packed();
    assert!(volumes_of(&ready)[..2].iter().all(|volume| empty_volume(volume) > 0));

    // Each protocol reads what the other has written.
    let rclone_s3 = format!("--s3-provider Other --s3-env-auth --s3-endpoint {s3}");
    programs.run("rclone sync :swift:by-aws one --swift-env-auth");
    programs.run(&format!("rclone sync :s3:by-rclone two {rclone_s3}"));
    programs.run(&format!("aws --endpoint-url {s3} s3 sync s3://by-aws three"));
    programs.run("restic -r swift:backup:/ restore latest --target four");
    for copy in ["one", "two", "three", "four/pictures"] {
        programs.run(&format!("diff --recursive pictures {copy}"));
    }
}

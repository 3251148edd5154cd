use super::{
    MinioArgs, MinioStart, MinioVariables,
    directory::{choose, reject_unused_mount},
};
use crate::{
    arguments::ServerArgs,
    config::{MinioStore, ServerSettings, SettingsFile},
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{collections::BTreeSet, ffi::OsString, fs, path::Path};

/// In commands and variables, `@` stands for the data directory.
struct Case {
    data: tempfile::TempDir,
    file: SettingsFile,
    args: ServerArgs,
}

impl Case {
    /// An entry that ends with a slash is a directory.
    fn new(entries: &[&str]) -> Self {
        let data = tempfile::tempdir().unwrap();
        for entry in entries {
            let (directory, file) = entry.rsplit_once('/').unwrap();
            fs::create_dir_all(data.path().join(directory)).unwrap();
            if !file.is_empty() {
                fs::write(data.path().join(entry), "").unwrap();
            }
        }
        Self { data, file: SettingsFile::default(), args: ServerArgs::default() }
    }

    fn translate(&mut self, command: &str, variables: &str) -> anyhow::Result<MinioStart> {
        let data = self.data.path().to_str().unwrap();
        let expand = |word: &str| OsString::from(word.replace('@', data));
        let words: Vec<_> = format!("/opt/bin/minio {command}").split(' ').map(expand).collect();
        let variables = format!("HOME=@ MINIO_CERTS_DIR=@ MINIO_ROOT_USER=app {variables}");
        let pairs = variables.split_whitespace().map(|pair| pair.split_once('=').unwrap());
        let variables =
            MinioVariables::new(pairs.map(|(name, value)| (expand(name), expand(value))));
        let minio = MinioArgs::if_called(&words)?.unwrap();
        MinioStart::translate(&minio, variables, &self.file, &mut self.args)
    }

    fn settings(&mut self, command: &str, variables: &str) -> anyhow::Result<ServerSettings> {
        self.translate(command, variables)?;
        ServerSettings::new(self.args.clone(), SettingsFile::default())
    }

    fn directory_buckets(&mut self) -> anyhow::Result<Vec<String>> {
        let mut start = self.translate("server @", "")?;
        start.add_directories(&ServerSettings::new(self.args.clone(), SettingsFile::default())?)?;
        let mut names: Vec<_> = start.source.buckets.iter().map(|b| b.name.to_string()).collect();
        names.sort();
        Ok(names)
    }
}

#[test]
fn listeners_follow_flags_and_variables() {
    let ports = "MINIO_DATA_DIR=@ MINIO_API_PORT_NUMBER=1 MINIO_CONSOLE_PORT_NUMBER=2";
    for (command, variables, expected) in [
        ("server @", ports, [":9000", ":9001"]),
        ("--compat server -q @", "", [":9000", ":9001"]),
        ("server", ports, [":1", ":2"]),
        ("--quiet server -address=:1 @ --console-address :2", "MINIO_ADDRESS=:3", [":1", ":2"]),
        ("server", "MINIO_VOLUMES=@ MINIO_ADDRESS=[::1]:3", ["[::1]:3", "[::1]:9001"]),
        ("server @ --address :9001", "", [":9001", "none"]),
        ("server @ --console-address :2", "MINIO_BROWSER=\"Off\"", [":9000", "none"]),
    ] {
        let mut case = Case::new(&[]);
        case.translate(command, variables).unwrap();
        assert_eq!(case.args.server.data, Some(case.data.path().join("_cairn")));
        let listeners = [case.args.s3.listen, case.args.http.console_listen];
        assert_eq!(listeners.map(Option::unwrap), expected, "{command}");
    }
}

#[test]
fn own_settings_override_the_defaults_and_unused_variables_are_named() {
    let mut case = Case::new(&[]);
    case.args.s3.region = Some("own".to_owned());
    case.args.s3.ignore_unknown_roles = Some(false);
    case.file.s3.filter_bucket_list = Some(false);
    case.file.s3.cors_origins = vec!["none".to_owned()];
    let variables = "MINIO_REGION=other MINIO_DOMAIN=a,b MINIO_ACCESS_KEY=old MINIO_WORM=off \
                     MINIO_IDENTITY_LDAP_SERVER_ADDR=";
    let start = case.translate("server @", variables).unwrap();
    let s3 = case.args.s3;
    let switches = [s3.ignore_unknown_roles, s3.filter_bucket_list, s3.ignore_public_acls];
    assert_eq!(switches, [Some(false), Some(false), Some(true)]);
    assert_eq!(s3.domains, ["a", "b"]);
    assert!(s3.cors_origins.is_empty());
    let referenced = BTreeSet::from([start.source.key.id.to_owned()]);
    assert_eq!(
        start.variables.ignored_warning(&referenced).unwrap(),
        "these variables are ignored: MINIO_ACCESS_KEY, MINIO_CERTS_DIR, MINIO_REGION, MINIO_WORM"
    );
}

#[test]
fn a_certificate_in_the_default_place_turns_https_on() {
    let mut case = Case::new(&[".minio/certs/public.crt"]);
    case.translate("server @", "").unwrap();
    assert_eq!(case.args.http.tls_key, Some(case.data.path().join(".minio/certs/private.key")));
}

#[test]
fn the_config_directory_may_have_the_certificate() {
    let mut case = Case::new(&["conf/certs/public.crt"]);
    case.translate("server @ -C @/conf", "").unwrap();
    assert_eq!(case.args.http.tls_key, Some(case.data.path().join("conf/certs/private.key")));
}

#[test]
fn only_what_has_an_effect_in_minio_is_refused() {
    let audit = "MINIO_AUDIT_WEBHOOK_ENDPOINT=http://audit.test MINIO_AUDIT_WEBHOOK_ENABLE=off";
    let ldap = "MINIO_IDENTITY_LDAP_SERVER_ADDR=ldap.test MINIO_IDENTITY_LDAP_ENABLE=off";
    for (flags, variables, is_refused) in [
        ("--config-dir @/absent", "", false),
        ("--certs-dir @/absent", "", false),
        ("--memlimit 1G -idle-timeout=1m --log-compress", "", false),
        ("--interface vrf0", "", true),
        ("-q", "MINIO_CONFIG_ENV_FILE=@/absent MINIO_ROOT_USER_FILE=@/absent", false),
        ("-q", "MINIO_CONFIG_ENV_FILE=@", true),
        ("-q", "MINIO_DOMAIN=localhost:9000,https://s3.test MINIO_DEFAULT_BUCKETS=No_Name", false),
        ("-q", audit, false),
        ("-q", &format!("{audit} MINIO_AUDIT_WEBHOOK_ENABLE_SECOND=on"), true),
        ("-q", ldap, false),
        ("-q", "MINIO_IDENTITY_OPENID_ENABLE=off MINIO_IDENTITY_OPENID_CONFIG_URL=x", false),
        ("-q", "MINIO_IDENTITY_OPENID_ENABLE=off MINIO_IDENTITY_OPENID_CONFIG_URL_B=x", true),
        ("-q", "MINIO_IDENTITY_OPENID_ENABLE_B=off MINIO_IDENTITY_OPENID_CONFIG_URL_B=x", false),
        ("-q", &format!("{ldap} MINIO_IDENTITY_OPENID_CLIENT_ID=app"), true),
        ("-q", &format!("{ldap} MINIO_IDENTITY_LDAP_ENABLE_SECOND=on"), true),
    ] {
        let config = Case::new(&[]).settings(&format!("server {flags} @"), variables);
        assert_eq!(config.is_err(), is_refused, "{flags} {variables}");
        assert!(config.is_err() || config.unwrap().gateway.s3.domains.is_empty());
    }
}

#[test]
fn a_missing_key_file_does_not_give_way_to_another_pair() {
    let pair = "MINIO_ROOT_USER= MINIO_ACCESS_KEY=old MINIO_SECRET_KEY=forgotten";
    for (file, id) in [("@/absent", "MINIO_ROOT_USER"), ("access_key", "MINIO_ACCESS_KEY")] {
        let variables = format!("{pair} MINIO_ROOT_USER_FILE={file}");
        let start = Case::new(&[]).translate("server @", &variables).unwrap();
        assert_eq!(start.source.key.id, id);
    }
}

#[test]
fn the_file_of_variables_overrides_the_environment() {
    let translate = |text: &str| {
        let mut case = Case::new(&[]);
        fs::write(case.data.path().join("env"), text).unwrap();
        let variables = "MINIO_CONFIG_ENV_FILE=@/env MINIO_ROOT_PASSWORD_FILE=@/env";
        case.translate("server @", variables).map(|start| (start.variables, case.args))
    };
    let text = "# key\r\nexport MINIO_ROOT_USER='other'\r\n\nMINIO_ROOT_PASSWORD=\"a=b # $c\"\n\
                MINIO_REGION=far\nCAIRN_S3_BUCKETS=late";
    let (variables, args) = translate(text).unwrap();
    assert_eq!(variables.lookup("MINIO_ROOT_USER").unwrap(), "other");
    assert_eq!(variables.lookup("MINIO_ROOT_PASSWORD").unwrap(), "a=b # $c");
    assert_eq!(variables.lookup("MINIO_ROOT_PASSWORD_FILE"), None);
    assert_eq!(variables.lookup("CAIRN_S3_BUCKETS"), None);
    assert_eq!(args.s3.region.unwrap(), "far");
    for (text, cause) in [("A=b\n5ecre7", "line 2"), ("MINIO_WORM=on", "object lock")] {
        let message = translate(text).err().unwrap().to_string();
        assert!(message.contains(cause) && !message.contains("5ecre7"), "{message}");
    }
}

/// The fuzz target `minio` covers the parsers alone, because the translation reads the file system.
#[test]
fn no_mix_of_arguments_and_variables_panics_or_writes() {
    let words = Vec::from_iter(
        "@ @/d{1...4} @/d{ } ... {0...99999999999} {2...1} @/é= --address --console-address -S -C \
         --memlimit -q -- - : :1 :65536 [::1]:0 = , ' \" # export on off EC:2 1h -1 a:public"
            .split(' '),
    );
    let names = Vec::from_iter(
        "VOLUMES ADDRESS BROWSER DOMAIN REGION DEFAULT_BUCKETS ROOT_PASSWORD_FILE SCHEME \
         API_CORS_ALLOW_ORIGIN API_STALE_UPLOADS_EXPIRY STORAGE_CLASS_STANDARD IDENTITY__ENABLE"
            .split(' '),
    );
    let mut accepted = 0;
    for seed in 0..2000 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut pick = |from: &[&str], count: u64, separator: &str| {
            Vec::from_iter((0..count).map(|_| from[random.random_range(0..from.len())]))
                .join(separator)
        };
        let command = format!("server @ {}", pick(&words, seed % 3, " "));
        let text = format!("MINIO_{}={}", pick(&names, 1, ""), pick(&words, seed % 5, ""));
        let mut case = Case::new(&[]);
        fs::write(case.data.path().join("env"), text).unwrap();
        accepted += u32::from(case.settings(command.trim(), "MINIO_CONFIG_ENV_FILE=@/env").is_ok());
        assert_eq!(case.data.path().read_dir().unwrap().count(), 1, "seed {seed}");
    }
    assert!((100..1900).contains(&accepted), "{accepted} starts were accepted");
}

#[test]
fn a_comment_after_the_volumes_names_no_disks() {
    let error = Case::new(&[]).translate("server @ # my disk", "").err().unwrap();
    assert!(error.to_string().contains("comment"), "{error}");
}

#[test]
fn ranges_are_limited_together() {
    let error = Case::new(&[]).translate("server @/a{1...1000} @/b{1...1000}", "").err().unwrap();
    assert_eq!(error.to_string(), "the command names more than 1024 directories");
}

#[test]
fn default_buckets_are_public_only_where_bitnami_would_publish_them() {
    let variables = "MINIO_DATA_DIR=@ MINIO_DEFAULT_BUCKETS=aaa,bbb:public;ccc:download,ddd:none";
    for (command, expected) in [("server", [false, true, true, false]), ("server @", [false; 4])] {
        let buckets = Case::new(&[]).translate(command, variables).unwrap().source.buckets;
        assert_eq!(Vec::from_iter(buckets.iter().map(|b| b.policy().is_some())), expected);
        assert!(!buckets[0].removes_public_read);
    }
}

#[test]
fn only_empty_directories_become_buckets() {
    let entries = ["meta/", "deep/er/.gitkeep", "lost+found/a", ".git/a", "No Name/a", "disk/a"];
    let mut case = Case::new(&entries);
    assert!(case.directory_buckets().unwrap_err().to_string().contains("has files"));
    let volume = case.data.path().join("disk/new");
    case.args.server.volumes.push(volume.to_str().unwrap().parse().unwrap());
    assert_eq!(case.directory_buckets().unwrap(), ["deep", "meta"]);

    let mut existing = Case::new(&[".cairn/meta/node.json", "full/a", "empty/"]);
    assert_eq!(existing.directory_buckets().unwrap(), ["empty"]);
}

#[test]
fn a_store_of_cairn_server_is_used_where_it_is() {
    let mut case = Case::new(&["meta/node.json", "backups/", ".cairn/notes"]);
    assert!(case.directory_buckets().unwrap().is_empty());
    assert_eq!(case.args.server.data.as_deref(), Some(case.data.path()));
}

#[test]
fn only_a_new_store_gets_one_volume_and_the_newer_defaults() {
    for (entries, variables, store, volumes, has_newer_defaults) in [
        ("", "", "_cairn", 1, true),
        ("", "MINIO_STORAGE_CLASS_STANDARD=EC:0", "_cairn", 1, true),
        ("", "MINIO_STORAGE_CLASS_STANDARD=EC:2", "_cairn", 6, true),
        (".cairn/secret", "", ".cairn", 1, true),
        (".cairn/meta/node.json .cairn/created-as-minio", "", ".cairn", 6, false),
        ("meta/node.json", "", "", 6, false),
    ] {
        let mut case = Case::new(&Vec::from_iter(entries.split_whitespace()));
        let config = case.settings("server @", variables).unwrap();
        assert_eq!(config.data, case.data.path().join(store), "{entries}");
        assert_eq!(config.chunk.volumes.len(), volumes, "{entries} {variables}");
        let s3 = config.gateway.s3;
        assert_eq!(s3.abort_uploads_after.is_some(), has_newer_defaults, "{entries}");
        assert!(s3.accept_empty_policy);
    }
    let mut case = Case::new(&[]);
    case.args.metadata.default_policy = Some("EC42".to_owned());
    assert_eq!(case.settings("server @", "").unwrap().chunk.volumes.len(), 6);
}

#[test]
fn several_directories_are_disks() {
    let volume = "d3/_cairn-volume/volume.json";
    for (entries, command, first, kind) in [
        (vec![], "server @/d{1...4}", "d1", Some(MinioStore::Disks)),
        (vec![], "server @/d1 @/d{2...3} @/d4", "d1", Some(MinioStore::Disks)),
        (vec!["d2/_cairn/meta/node.json"], "server @/d{1...4}", "d2", None),
        (vec![volume], "server @/d{1...4}", "d3", None),
        (
            vec![volume, "d3/_cairn/created-as-minio"],
            "server @/d{1...4}",
            "d3",
            Some(MinioStore::Release04),
        ),
    ] {
        let mut case = Case::new(&entries);
        let config = case.settings(command, "").unwrap();
        assert_eq!(config.data, case.data.path().join(first).join("_cairn"));
        assert_eq!(config.minio_store, kind, "{entries:?}");
        assert_eq!(config.chunk.volumes.len(), 4);
        let last = &config.chunk.volumes[3];
        assert_eq!(last.path, case.data.path().join("d4/_cairn-volume"));
        assert!(last.location.as_str().ends_with(".d4"));
    }
}

#[test]
fn without_a_directory_data_wins_over_a_mount() {
    let case = Case::new(&["used/.cairn/meta/node.json"]);
    let used = case.data.path().join("used");
    let [first, second] = ["/absent/minio/data", "/absent-data"].map(Path::new);
    let mounts = |point: &str| format!("1 0 0:1 / / rw\n2 1 0:2 /volume {point} rw\n");
    assert_eq!(choose(&[first, second], &mounts("/absent")), Some(first));
    assert_eq!(choose(&[first, second], &mounts("/absent-data")), Some(second));
    assert_eq!(choose(&[first, second], &mounts("/other")), None);
    assert_eq!(choose(&[first, used.as_path()], &mounts("/absent")), Some(used.as_path()));
}

#[test]
fn the_default_directory_does_not_take_the_place_of_a_mount() {
    let is_accepted = |chosen: &str, point: &str| {
        let mounts = format!("1 0 0:1 / / rw\n2 1 0:2 /a /data rw\n3 1 0:2 /b {point} rw\n");
        reject_unused_mount(Path::new(chosen), &mounts).is_ok()
    };
    assert!(is_accepted("/data", "/certs"));
    assert!(is_accepted("/bitnami/minio/data", "/bitnami"));
    assert!(!is_accepted("/data", "/bitnami"));
    assert!(!is_accepted("/data", "/var/lib/cairn"));
}

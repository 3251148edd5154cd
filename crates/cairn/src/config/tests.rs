use super::*;
use crate::arguments::{Cli, Command};
use clap::Parser;
use std::{path::Path, time::Duration};

const EXAMPLE: &str = include_str!("../../../../deploy/cairn.toml");

fn file(text: &str) -> anyhow::Result<SettingsFile> {
    SettingsFile::parse(text, Path::new("cairn.toml"))
}

fn server(line: &str, text: &str) -> anyhow::Result<ServerSettings> {
    let Command::Server(args) = Cli::parse_from(line.split_whitespace()).command else { panic!() };
    ServerSettings::new(*args, file(text)?)
}

#[test]
fn the_defaults_of_the_image_override_only_the_file() {
    let image = server("cairn server --image-defaults", "server.data = '/srv'").unwrap();
    assert_eq!(image.data.to_str(), Some("/var/lib/cairn/data"));
    assert_eq!(image.address.listen, "0.0.0.0:7800");
    let own = server("cairn server --image-defaults --data /srv --listen [::1]:1", "").unwrap();
    assert_eq!((own.data.to_str(), own.address.listen.as_str()), (Some("/srv"), "[::1]:1"));
    assert_eq!(own.address.advertise, None);
    let wildcard = server("cairn server --image-defaults --listen [::]:1", "").unwrap();
    assert_eq!(wildcard.address.advertise.as_deref(), Some("127.0.0.1:0"));
}

#[test]
fn a_reload_finds_the_volumes_in_the_directory_of_the_image() {
    let args = crate::arguments::ServerArgs { image_defaults: true, ..Default::default() };
    let volumes = ServerSettings::volumes(args, SettingsFile::default()).unwrap();
    assert!(volumes[0].path.starts_with("/var/lib/cairn/data"), "{volumes:?}");
}

#[test]
fn flags_override_the_file_and_the_file_overrides_defaults() {
    let default = server("cairn server", "").unwrap();
    assert_eq!((default.data.to_str(), default.chunk.volumes.len()), (Some("cairn-data"), 6));
    assert_eq!(default.address.listen, "127.0.0.1:7800");

    let text = "[server]\ndata = '/srv'\nlisten = '[::1]:1'\nvolumes = ['/v1', { path = '/v2' }]\n\
                [metadata]\npartitions = 4\ndelete_grace = '1m'\nreserve = 1024";
    let from_file = server("cairn server", text).unwrap();
    assert_eq!((from_file.data.to_str(), from_file.chunk.volumes.len()), (Some("/srv"), 2));
    assert_eq!(from_file.address.listen, "[::1]:1");

    let line = "cairn server --data /flag --volume /v3 --partitions 2";
    let flags = server(line, text).unwrap();
    assert_eq!((flags.data.to_str(), flags.chunk.volumes.len()), (Some("/flag"), 1));
    assert_eq!(flags.address.listen, "[::1]:1", "without a flag, the file applies");
    let meta = flags.metadata.config("/m".into(), "a:1".into(), vec!["a:1".into()]);
    assert_eq!((meta.partitions, meta.reserve_bytes), (2, 1024));
    assert_eq!(meta.delete_grace, Duration::from_secs(60));
    assert_eq!(meta.volume_silence, Duration::from_secs(5));
}

/// `clap` gives flags precedence over variables, so only check that the variables exist.
#[test]
fn every_setting_of_a_daemon_has_a_variable() {
    use clap::CommandFactory;
    let cli = Cli::command();
    for name in ["server", "meta", "chunk"] {
        let command = cli.find_subcommand(name).unwrap();
        let is_setting =
            |flag: &&clap::Arg| !matches!(flag.get_long(), Some("json" | "image-defaults"));
        for flag in command.get_arguments().filter(is_setting) {
            let variable = flag.get_env().and_then(|v| v.to_str()).unwrap_or_default();
            assert!(variable.starts_with("CAIRN_"), "{name} --{}", flag.get_long().unwrap());
        }
    }
}

#[test]
fn the_send_timeout_follows_an_explicit_idle_timeout() {
    let timeouts = |flags: &str, text| {
        let gateway = server(&format!("cairn server {flags}"), text).unwrap().gateway;
        (gateway.idle_timeout.as_secs(), gateway.send_timeout.as_secs())
    };
    assert_eq!(timeouts("", ""), (60, 900));
    assert_eq!(timeouts("--idle-timeout 5s", ""), (5, 5));
    assert_eq!(timeouts("", "[gateway]\nidle_timeout = 7"), (7, 7));
    assert_eq!(timeouts("--idle-timeout 5s", "[gateway]\nsend_timeout = '1h'"), (5, 3600));
}

#[test]
fn the_limits_of_the_process_are_settings() {
    let text = "[limits]\ntransfer_memory = '1GiB'\nshutdown_timeout = '5m'";
    let limits = |flags: &str| {
        let server = server(&format!("cairn server {flags}"), text).ok()?;
        Some((server.gateway.memory.capacity() >> 20, server.shutdown_timeout.as_secs()))
    };
    assert_eq!(limits(""), Some((1024, 300)));
    assert_eq!(limits("--transfer-memory 16MiB --shutdown-timeout 0"), Some((16, 0)));
    assert_eq!(limits("--transfer-memory 512"), None);
}

#[test]
fn the_help_shows_the_defaults_of_the_crates() {
    let flags: Vec<_> = SettingsFile::flags().into_iter().flat_map(|(_, flags)| flags).collect();
    for (key, default) in [
        ("delete_grace", "15m"),
        ("upload_limit", "2d"),
        ("snapshot_log", "64MiB"),
        ("repairs_at_once", "8"),
        ("shutdown_timeout", "10s"),
    ] {
        let (_, flag) = flags.iter().find(|(name, _)| *name == key).unwrap();
        let help = flag.get_help().unwrap().to_string();
        assert!(help.ends_with(&format!(" [default: {default}]")), "{help}");
        assert!(!help.starts_with(' '), "{key} has lost its description");
    }
}

#[test]
fn a_daemon_rejects_the_flags_of_other_daemons() {
    for line in [
        "cairn meta --transfer-memory 1GiB",
        "cairn server --admin-listen a:1",
        "cairn server --meta a:1",
        "cairn gateway --swift-listen a:1",
        "cairn chunk --partitions 2",
    ] {
        assert!(Cli::try_parse_from(line.split(' ')).is_err(), "{line}");
    }
}

#[test]
fn errors_name_the_unknown_key() {
    for (text, key) in [
        ("[server]\nlisten = 'a:1'\nlistne = 'b:1'", "listne"),
        ("[sever]\n", "sever"),
        ("[[policy]]\nname = 'X'\nmethod = 'plain/nb_copy=2'\ncopies = 2", "copies"),
        ("[metadata]\ndelete_grace = '15 parsecs'", "parsecs"),
        ("[chunk]\nvolumes = [{ paht = '/v' }]", "volumes"),
    ] {
        let error = file(text).unwrap_err().to_string();
        assert!(error.contains(key) && error.contains("cairn.toml"), "{error}");
    }
}

#[test]
fn the_default_policy_fits_the_volumes_unless_set() {
    for (line, policy) in [
        ("cairn server", "EC42"),
        ("cairn server --volume /a", "SINGLE"),
        ("cairn server --volume /a,/b", "TWOCOPIES"),
        ("cairn server --volume /a,/b,/c", "THREECOPIES"),
        ("cairn server --volume /a --default-policy EC63", "EC63"),
    ] {
        let metadata = server(line, "").unwrap().metadata;
        let config = metadata.config("/m".into(), "a:1".into(), vec!["a:1".into()]);
        assert_eq!(config.default_policy.as_str(), policy);
    }
    for line in [
        "cairn server --default-policy NONE",
        "cairn server --partitions 0",
        "cairn server --token-lifetime 10ms",
    ] {
        assert!(server(line, "").is_err(), "{line}");
    }
}

#[test]
fn settings_of_small_objects_are_bounded() {
    let effective_values = |flags: &str, text| {
        let metadata = server(&format!("cairn server {flags}"), text).ok()?.metadata;
        let node = metadata.config("/m".into(), "a:1".into(), Vec::new());
        Some((
            node.small_bytes,
            metadata.packer().longest_wait.as_millis(),
            node.pack_grace.as_secs(),
        ))
    };
    let text = "[metadata]\nsmall_bytes = '16KiB'\npack_after = '5m'\npack_grace = 7";
    assert_eq!(effective_values("", ""), Some((131_072, 60_000, 172_800)));
    assert_eq!(effective_values("", text), Some((16_384, 300_000, 7)));
    assert_eq!(
        effective_values("--small-bytes 0 --pack-after 100ms --pack-grace 0", text),
        Some((0, 100, 0))
    );
    for flags in
        ["--small-bytes 131073", "--pack-after 99ms", "--pack-after 301s", "--pack-grace 49h"]
    {
        assert_eq!(effective_values(flags, ""), None, "{flags}");
    }
}

#[test]
fn policies_of_the_file_are_checked() {
    let custom_policy = "[[policy]]\nname = 'WIDE'\nmethod = 'ec/algo=rs_vand,k=20,m=4'\n\
               small = { bytes = '128KiB', policy = 'THREECOPIES' }\n";
    let text = format!("{custom_policy}[metadata]\ndefault_policy = 'WIDE'");
    assert_eq!(server("cairn server", &text).unwrap().metadata.policies.len(), 1);
    for bad in [
        format!("{custom_policy}{custom_policy}"),
        custom_policy.replace("THREECOPIES", "FOURCOPIES"),
        custom_policy.replace("k=20", "k=30"),
        custom_policy.replace("small", "chunk_blocks = 5000\nsmall"),
    ] {
        assert!(server("cairn server", &bad).is_err(), "{bad}");
    }
}

#[test]
fn the_documented_example_is_a_configuration() {
    file(EXAMPLE).unwrap();
    // The example must also parse with every commented-out setting (`#: `) enabled.
    let uncommented: String = EXAMPLE
        .lines()
        .map(|line| format!("{}\n", line.strip_prefix("#: ").unwrap_or(line)))
        .collect();
    assert!(!file(&uncommented).unwrap().policies().unwrap().is_empty());
    let sections: toml::Table = uncommented.parse().unwrap();
    for (section, flags) in SettingsFile::flags() {
        for (key, _) in flags {
            assert!(sections[section].get(key).is_some(), "the example lacks {section}.{key}");
        }
    }
}

#[test]
fn invalid_gateway_settings_are_rejected() {
    let invalid = [
        "--idle-timeout 0s",
        "--idle-timeout 999ms",
        "--swift-token-lifetime 0s",
        "--swift-url objects.example.com",
        "--swift-url https://",
        "--swift-url ftp://objects.example.com",
        "--swift-url https://objects.example.com/a?b=c",
        "--swift-url https://objects.example.com/#a",
        "--cdn-url objects.example.com",
    ];
    for line in invalid {
        let error = server(&format!("cairn server {line}"), "").unwrap_err().to_string();
        let is_duration_error = error.contains("a second or more");
        assert!(
            is_duration_error || error.contains("write https://HOST[:PORT]"),
            "{line}: {error}"
        );
    }
    let configured = server(
        "cairn server --swift-url https://objects.example.com:8443/a/ --idle-timeout 1s",
        "",
    );
    let gateway = configured.unwrap().gateway;
    assert_eq!(gateway.public_url.as_deref(), Some("https://objects.example.com:8443/a"));
}

#[test]
fn the_cdn_address_follows_the_swift_address() {
    let cdn = |line: &str| server(line, "").unwrap().listeners.cdn;
    let configured = |listen: &str, advertise: Option<String>| {
        Some(ListenAddress { listen: listen.to_owned(), advertise })
    };
    assert_eq!(cdn("cairn server --swift-listen 127.0.0.2:80"), configured("127.0.0.2:81", None));
    let advertised_host = Some(format!("{}:0", volume::host_name()));
    assert_eq!(
        cdn("cairn server --swift-listen 0.0.0.0:80"),
        configured("0.0.0.0:81", advertised_host)
    );
    assert_eq!(cdn("cairn server --swift-listen 127.0.0.2:0"), configured("127.0.0.2:0", None));
    assert_eq!(cdn("cairn server --cdn-listen none"), None);
}

#[test]
fn the_s3_address_follows_the_swift_address_unless_set() {
    for (flags, text, listen, is_explicit) in [
        ("", "", Some("127.0.0.1:9000"), false),
        ("--swift-listen 127.0.0.2:80", "", Some("127.0.0.2:9000"), false),
        ("--swift-listen [::]:80", "", Some("[::]:9000"), false),
        ("--swift-listen none", "", None, false),
        ("--swift-listen none", "s3.listen = '127.0.0.1:9000'", Some("127.0.0.1:9000"), true),
        ("--s3-listen none", "s3.listen = '127.0.0.1:9000'", None, true),
    ] {
        let listeners = server(&format!("cairn server {flags}"), text).unwrap().listeners;
        assert_eq!(listeners.s3.as_ref().map(|s3| s3.listen.as_str()), listen, "{flags}");
        assert_eq!((listeners.is_s3_explicit, listeners.website), (is_explicit, None), "{flags}");
    }
}

#[test]
fn metadata_nodes_and_joining_machines_get_private_buckets() {
    let line = "cairn meta --data /m --secret /s --private-buckets";
    let Command::Meta(args) = Cli::parse_from(line.split_whitespace()).command else { panic!() };
    let settings = MetaSettings::new(args, SettingsFile::default()).unwrap();
    let node = settings.metadata.config("/m".into(), "a:1".into(), vec!["a:1".into()]);
    assert!(node.private_buckets);
    assert!(server("cairn server", &node.shared_settings).unwrap().gateway.s3.private_buckets);
}

#[test]
fn settings_of_s3_are_checked() {
    let hook = "[[s3.webhook]]\nname = 'a'\nurl = 'http://localhost/t0ken'\nsecret = 't0ken'\n\
                accounts = ['acme']\n";
    let text = format!("[s3]\nregion = 'a'\nprivate_buckets = true\ndomains = ['S3.test']\n{hook}");
    let s3 = server("cairn server --s3-region b", &text).unwrap().gateway.s3;
    assert_eq!((s3.region.as_str(), s3.private_buckets, s3.webhooks.len()), ("b", true, 1));
    assert_eq!(s3.domains, ["s3.test"]);
    let s3 = server("cairn server --s3-url http://store.localhost:81", "").unwrap().gateway.s3;
    assert_eq!((s3.domains, s3.enforces_region), (vec!["store.localhost".to_owned()], false));
    for bad in [
        "s3.region = 'a/b'",
        "s3.domains = ['s3.test:9000']",
        "s3.website_domains = ['*.test']",
        "s3.public_url = 's3.test'",
        "s3.lifecycle_day = 0",
        "s3.lifecycle_day = '2d'",
        "s3.webhooks = [{ secret = 't0ken' }]",
        &hook.repeat(2),
        &hook.replace("http:", "ftp:"),
        &hook.replace("//", "//me:t0ken@"),
        &hook.replace("'acme'", ""),
        &hook.replace("secret = 't0ken'", ""),
        &hook.replace("secret", "secert"),
    ] {
        let error = server("cairn server", bad).unwrap_err();
        assert!(!format!("{error:#}").contains("t0ken"), "{error:#}");
    }
}

#[test]
fn remotes_are_checked() {
    let remote = "[[s3.remote]]\nname = 'b'\nurl = 'https://b.example:9000'\nkey_file = 'missing'\n\
                  accounts = ['acme']\nmode = 'mirror'\n";
    let remotes = server("cairn server", remote).unwrap().gateway.s3.remotes;
    assert!((remotes[0].key)().is_err_and(|error| error.contains("missing")));
    let local = remote.replace("https://b.example", "http://127.0.0.1");
    server("cairn server", &local.replace("mirror", "copy")).unwrap();
    for (bad, expected) in [
        (remote.repeat(2), "twice"),
        (remote.replace("https:", "http:"), "only for localhost"),
        (remote.replace("//", "//me:t0ken@"), "url must"),
        (remote.replace("9000", "9000/photos"), "url must"),
        (remote.replace("'b'", "'b/c'"), "remote name"),
        (remote.replace("'acme'", ""), "accounts must"),
        (remote.replace("mode = 'mirror'", ""), "mode"),
        (local + "ca_file = 'ca.pem'", "ca_file"),
    ] {
        let error = format!("{:#}", server("cairn server", &bad).unwrap_err());
        assert!(error.contains(expected) && !error.contains("t0ken"), "{error}");
    }
}

#[test]
fn the_settings_of_earlier_releases_are_still_understood() {
    for text in [
        include_str!("../../../../tests/released/ba7f173.toml"),
        include_str!("../../../../tests/released/f114170.toml"),
        include_str!("../../../../tests/released/2f7a978.toml"),
        include_str!("../../../../tests/released/004e2329.toml"),
    ] {
        file(text).unwrap().policies().unwrap();
    }
}

#[test]
fn a_duration_without_a_unit_gets_a_warning() {
    let text = "s3.region = '1'\n[metadata]\npartitions = 4\ncache = 30\npack_grace = 0\n\
                pack_after = '1m'\ndelete_grace = 30\nupload_limit = '7'";
    let warnings = super::file::bare_duration_warnings(text);
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert!(warnings[0].starts_with("delete_grace = 30 in [metadata] counts as 30 seconds"));
}

#[test]
fn a_list_of_addresses_may_end_with_a_comma() {
    assert_eq!(server("cairn server --join a:1,b:1,", "").unwrap().metadata.join(), ["a:1", "b:1"]);
}

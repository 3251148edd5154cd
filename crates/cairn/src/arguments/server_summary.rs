//! The text of `cairn server -h`: what a first start needs, on one screen.
//!
//! `clap` can hide options from `-h`, but then spreads each option of `--help` over five lines.

use clap::builder::Styles;
use std::ffi::OsString;

/// Replaces the help of `cairn server` with its summary, if the command line has `-h`.
pub fn with_server_summary(
    command: clap::Command,
    mut words: impl Iterator<Item = OsString>,
) -> clap::Command {
    if !words.any(|word| word == "-h") {
        return command;
    }
    let text = summary(command.get_styles());
    command.mut_subcommand("server", |server| server.override_help(text))
}

fn summary(styles: &Styles) -> String {
    let header = styles.get_header();
    format!(
        "\
Run metadata, storage and gateway in one process

{header}Usage:{header:#} cairn server [OPTIONS]

{header}Options:{header:#}
  --data <DIR>                  Data directory [default: ./cairn-data]
  --volume <PATH[=LOCATION]>    Directory on a disk; repeat for each disk
                                [default: DATA/volumes/1 to 6]
  --s3-listen <HOST:PORT>       Address of the S3 API [default: 127.0.0.1:9000]
  --s3-url <URL>                Public URL of the S3 API behind a proxy
  --console-listen <HOST:PORT>  Address of the console [default: 127.0.0.1:9001]
  --swift-listen <HOST:PORT>    Address of the Swift API, or `none`
                                [default: 127.0.0.1:8080]
  --listen <HOST:PORT>          Address for the command line and other servers
                                [default: 127.0.0.1:7800]
  --tls-cert <FILE>             Certificate chain (PEM); enables HTTPS
  --tls-key <FILE>              Private key of the certificate (PEM)
  --config <FILE>               Configuration file (TOML)
  --help                        Print all options and their variables

{header}Environment variables:{header:#}
  CAIRN_S3_ACCESS_KEY           ID of an access key to create
  CAIRN_S3_SECRET_KEY           Secret of that key, at least 8 characters
  CAIRN_S3_BUCKETS              Buckets to create, separated by commas

The first start creates the store and a credentials file for the command line.
When the server is ready, it prints its addresses.

{header}Examples:{header:#}
  cairn server
  cairn server --data /srv/cairn --s3-listen 0.0.0.0:9000
  CAIRN_S3_ACCESS_KEY=app CAIRN_S3_SECRET_KEY=change-me-now \\
      CAIRN_S3_BUCKETS=uploads cairn server"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::{Cli, with_help_layout};
    use clap::{CommandFactory, error::ErrorKind};

    fn help(line: &str) -> String {
        let command = with_help_layout(Cli::command()).term_width(80);
        let command = with_server_summary(command, line.split(' ').map(OsString::from));
        let error = command.try_get_matches_from(line.split(' ')).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::DisplayHelp);
        error.render().to_string()
    }

    #[test]
    fn the_summary_fits_40_lines_of_80_columns_and_says_bucket() {
        for line in ["cairn server -h", "cairn --json server --data d -h"] {
            let text = help(line);
            assert!(text.lines().count() <= 40, "{text}");
            assert!(text.lines().all(|line| line.len() <= 80), "{text}");
            assert!(!text.to_lowercase().contains("container"), "{text}");
        }
    }

    #[test]
    fn both_texts_name_the_variables_of_the_readme() {
        let readme = include_str!("../../../../README.md");
        let words = readme.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let variables: Vec<&str> = words.filter(|word| word.starts_with("CAIRN_S3_")).collect();
        assert!(variables.len() >= 3, "{variables:?}");
        for text in [help("cairn server -h"), help("cairn server --help")] {
            for variable in &variables {
                assert!(text.contains(*variable), "{variable} is not in {text}");
            }
        }
    }

    #[test]
    fn the_long_help_has_every_option() {
        let text = help("cairn server --help");
        let root = Cli::command();
        let options = root.find_subcommand("server").unwrap().get_arguments();
        for option in options.filter(|option| !option.is_hide_set()) {
            let flag = format!("--{}", option.get_long().unwrap());
            assert!(text.contains(&flag), "{flag} is not in {text}");
        }
    }

    #[test]
    fn the_summary_has_the_real_options_and_defaults() {
        let mut root = Cli::command();
        root.build();
        let server = root.find_subcommand("server").unwrap();
        let text = help("cairn server -h");
        for entry in text.split("\n  --").skip(1) {
            let name = entry.split(' ').next().unwrap();
            let option = server.get_arguments().find(|option| option.get_long() == Some(name));
            let option = option.unwrap_or_else(|| panic!("there is no option --{name}"));
            let Some((_, rest)) = entry.split_once("[default: ") else { continue };
            let mut default = rest.split(']').next().unwrap();
            if name == "s3-listen" {
                // The long help gives only the port, because the host is that of the Swift API.
                default = default.rsplit(':').next().unwrap();
            }
            assert!(option.get_help().unwrap().to_string().contains(default), "--{entry}");
        }
    }
}

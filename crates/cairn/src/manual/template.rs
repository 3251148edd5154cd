//! `deploy/cairn.toml`, the template of the settings file.
//!
//! Missing settings are added from their declarations. Existing comments stay as they are, so they can
//! say more than the help does.

use super::{read, repository, variable};
use crate::config::SettingsFile;
use clap::Arg;
use std::{fs, path::Path};

/// The template with an entry for every setting.
pub fn complete() -> String {
    let template = read(&repository().join("deploy/cairn.toml"));
    let mut blocks: Vec<String> = template.split("\n\n").map(str::to_owned).collect();
    for (section, flags) in SettingsFile::flags() {
        let header = format!("\n[{section}]\n");
        let block = blocks.iter_mut().find(|block| block.contains(&header));
        let block = block.unwrap_or_else(|| panic!("deploy/cairn.toml lacks [{section}]"));
        for (key, flag) in flags {
            if !block.contains(&format!("\n#: {key} = ")) {
                *block += &entry(section, key, &flag);
            }
        }
    }
    blocks.join("\n\n")
}

/// A setting's comment and its line. The value is the default, or else a placeholder of the right type.
fn entry(section: &str, key: &str, flag: &Arg) -> String {
    let help = flag.get_help().unwrap().to_string();
    let name = &flag.get_value_names().unwrap()[0];
    let placeholders = ["1".into(), "false".into(), format!("\"{name}\""), format!("[\"{name}\"]")];
    let value = default(section, key, flag)
        .or_else(|| placeholders.into_iter().find(|value| parse(section, key, value).is_some()))
        .unwrap_or_else(|| panic!("add an example of {section}.{key} to deploy/cairn.toml"));
    format!("\n# {help}. {}\n#: {key} = {value}", variable(flag).unwrap())
}

/// The default in a flag's help as TOML, if that default is one value.
fn default(section: &str, key: &str, flag: &Arg) -> Option<String> {
    let help = flag.get_help()?.to_string();
    let text = help.strip_suffix(']')?.rsplit_once("[default: ")?.1;
    let values = [text.to_owned(), format!("\"{text}\"")];
    values.into_iter().find(|value| !text.contains(' ') && parse(section, key, value).is_some())
}

fn parse(section: &str, key: &str, value: &str) -> Option<SettingsFile> {
    SettingsFile::parse(&format!("{section}.{key} = {value}"), Path::new("cairn.toml")).ok()
}

#[test]
fn the_template_has_every_setting() {
    let (path, expected) = (repository().join("deploy/cairn.toml"), complete());
    if read(&path) != expected {
        assert!(
            std::env::var_os("CAIRN_TEST_UPDATE_MANUAL").is_some(),
            "cairn.toml is out of date: run CAIRN_TEST_UPDATE_MANUAL=1 tests/run cairn manual::"
        );
        // Other tests read the file concurrently, so replace it atomically.
        let temporary = path.with_extension("toml.new");
        fs::write(&temporary, expected).unwrap();
        fs::rename(temporary, path).unwrap();
    }
}

#[test]
fn the_template_shows_the_defaults_unless_a_comment_gives_them() {
    let template = complete();
    for (section, flags) in SettingsFile::flags() {
        let (_, entries) = template.split_once(&format!("\n[{section}]")).unwrap();
        for (key, flag) in flags {
            let (before, after) = entries.split_once(&format!("\n#: {key} = ")).unwrap();
            let comment = before.rsplit("\n#: ").next().unwrap();
            let value = after.lines().next().unwrap();
            if let Some(default) = default(section, key, &flag)
                && !comment.contains("Default:")
            {
                let is_default = parse(section, key, value) == parse(section, key, &default);
                assert!(is_default, "cairn.toml has {section}.{key} = {value}, not {default}");
            }
        }
    }
}

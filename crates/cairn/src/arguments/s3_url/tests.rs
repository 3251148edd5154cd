use super::*;
use clap::Parser;
use futures::FutureExt;

/// The names of buckets, each as `ACCOUNT NAME`. The command's own account is empty.
struct Existing(&'static [&'static str]);

impl BucketNames for Existing {
    async fn exists(&mut self, name: &OsStr, account: Option<&OsStr>) -> anyhow::Result<bool> {
        let path = format!("{} {}", account.unwrap_or_default().display(), name.display());
        Ok(self.0.contains(&path.as_str()))
    }
}

fn words(line: &str) -> Vec<OsString> {
    ["cairn"].into_iter().chain(line.split(' ')).map(OsString::from).collect()
}

fn rewrite(line: &str, existing: &'static [&str]) -> anyhow::Result<Option<Vec<OsString>>> {
    UrlLine::of(&words(line)).unwrap().rewrite(&mut Existing(existing)).now_or_never().unwrap()
}

fn meaning(words: Vec<OsString>) -> String {
    format!("{:?}", Cli::try_parse_from(words).unwrap())
}

#[test]
fn urls_mean_the_positional_form() {
    for (with_url, positional) in [
        ("object put s3://b/d/k f", "object put b d/k f"),
        ("object put s3://b k f", "object put b k f"),
        ("object put s3://b/d/ x/f", "object put b d/f x/f"),
        ("object put s3://b f", "object put b f f"),
        ("object put f s3://b/k", "object put b k f"),
        ("object put - s3://b/k -pa=1 -p b=2", "object put b k - -p a=1 -p b=2"),
        ("--json object -a x put -r s3://b/d dir", "object put -r b dir --prefix d -a x --json"),
        ("object put -r dir s3://b", "object put -r b dir"),
        ("object save s3://b/k --range -5", "object get b k --range -5"),
        ("object get s3://b/d/k .", "object get b d/k ./k"),
        ("object get -r s3://b/d/ dir", "object get -r b dir --prefix d/"),
        ("object show s3://b/-k --version null", "object show --version null -- b -k"),
        ("object show s3://b//k/", "object show b /k/"),
        ("object list s3://b/d/", "object list b --prefix d/"),
        ("object delete s3://b/k s3://b/l m", "object delete b k l m"),
        ("object delete s3://b s3://b/l", "object delete b s3://b/l"),
        ("object truncate s3://b/k 10MiB", "object truncate b k 10MiB"),
        ("object link s3://b/k s3://c/l", "object link b k c l"),
        ("object link b d/k s3://c/e/", "object link b d/k c e/k"),
        ("bucket create s3://b c s3://d/", "bucket create b c d"),
        ("bucket du s3://b/d/", "bucket du b d/"),
        ("bucket snapshot s3://b s3://c", "bucket snapshot b c"),
        ("bucket rewind s3://b/d --to -2h", "bucket rewind b --prefix d --to -2h"),
        ("replication start s3://b/d --to r", "replication start b --prefix d --to r"),
        ("trace --bucket=s3://b/d", "trace --bucket b --prefix d"),
        ("key create --bucket s3://b --bucket c", "key create --bucket b --bucket c"),
        ("iam check a:u s3:GetObject s3://b/k", "iam check a:u s3:GetObject b/k"),
        ("apply f --confirm s3://b", "apply f --confirm b"),
        ("recovery claim s3://b", "recovery claim b"),
    ] {
        let rewritten = rewrite(with_url, &[]).unwrap().unwrap();
        assert_eq!(meaning(rewritten), meaning(words(positional)), "{with_url}");
    }
}

#[test]
fn names_that_look_like_urls_keep_their_meaning() {
    for line in [
        "object put s3://old k f",
        "object put b s3://c/k f",
        "object delete b s3://b/k",
        "object list b --prefix s3://c",
        "bucket delete s3://old",
    ] {
        assert_eq!(rewrite(line, &[" s3://old"]).unwrap(), None, "{line}");
    }
    let rewritten = rewrite("object link s3://c/k s3://c l --to-account x", &["x s3://c"]);
    let positional = words("object link c k s3://c l --to-account x");
    assert_eq!(meaning(rewritten.unwrap().unwrap()), meaning(positional));
}

#[test]
fn no_part_of_a_url_is_ignored() {
    for (line, reason) in [
        ("bucket empty s3://b/d/", "whole bucket"),
        ("bucket delete c s3://b/k", "whole bucket"),
        ("key create --bucket s3://b/d/", "whole bucket"),
        ("object delete s3://b/k s3://c/k", "different buckets"),
        ("object put s3://b/d/ -", "names no object"),
        ("object put s3://b/ a.jpg b.jpg", "takes one file"),
        ("object get s3://b/d/ a.jpg b.jpg", "takes one file"),
        ("object put s3://b /dev/null b.jpg", "takes one file"),
        ("object get s3://b/d/.. .", "names no object"),
        ("object list s3://", "names no bucket"),
    ] {
        let error = rewrite(line, &[]).unwrap_err().to_string();
        assert!(error.contains(reason), "{line}: {error}");
    }
}

#[test]
fn help_daemons_and_unknown_options_are_left_to_the_parser() {
    for line in ["object get s3://b/k -h", "server --data s3://b", "object get s3://b/k --no"] {
        assert!(UrlLine::of(&words(line)).is_none(), "{line}");
    }
}

/// `SortedWords` gives each option at most one value, and writes it by its long name.
#[test]
fn commands_with_a_bucket_have_only_options_that_can_be_sorted() {
    let mut root = Cli::command();
    root.build();
    let mut unchecked = vec![&root];
    while let Some(command) = unchecked.pop() {
        unchecked.extend(command.get_subcommands());
        let has_id = |id| command.get_arguments().any(|argument| argument.get_id() == id);
        if !has_id("credentials") || !command.get_arguments().any(names_bucket) {
            continue;
        }
        for option in command.get_arguments().filter(|argument| !argument.is_positional()) {
            let count = option.get_num_args().unwrap();
            let is_simple = count.max_values() <= 1 && count.min_values() == count.max_values();
            assert!(is_simple && option.get_long().is_some(), "{command} {option}");
        }
    }
}

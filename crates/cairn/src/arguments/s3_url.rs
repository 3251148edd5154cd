//! `s3://BUCKET/KEY` in place of a bucket and an object.
//!
//! URLs are rewritten into the positional form before the command line is parsed. So every command with a bucket
//! argument takes them, and no command knows of them.

mod two_files;
mod words;

#[cfg(test)]
mod tests;

pub use two_files::refuse_two_files;

use super::Cli;
use crate::failure::usage;
use clap::{Arg, ArgAction, ArgMatches, Command, CommandFactory, error::ErrorKind};
use std::{
    collections::VecDeque,
    ffi::{OsStr, OsString},
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
};
use words::{SortedWords, TypedOption};

const SCHEME: &str = "s3://";

/// The positional arguments that take the key of a URL, if they follow its bucket.
const KEY_ARGUMENTS: [&str; 4] = ["object", "objects", "to_object", "prefix"];

/// Tells URLs from buckets that have a URL as their name, which Swift and the libraries allow.
pub trait BucketNames {
    /// Whether a bucket has exactly this name. `account` replaces the command's account.
    async fn exists(&mut self, name: &OsStr, account: Option<&OsStr>) -> anyhow::Result<bool>;
}

/// A store without such buckets.
pub struct NoBuckets;

impl BucketNames for NoBuckets {
    async fn exists(&mut self, _: &OsStr, _: Option<&OsStr>) -> anyhow::Result<bool> {
        Ok(false)
    }
}

/// A command line that may contain URLs.
pub struct UrlLine {
    command: Command,
    words: SortedWords,
    has_changed: bool,
}

struct S3Url {
    typed: String,
    bucket: OsString,
    key: OsString,
}

impl S3Url {
    fn parse(word: &OsStr) -> Option<Self> {
        let rest = word.as_bytes().strip_prefix(SCHEME.as_bytes())?;
        let mut parts = rest.splitn(2, |byte| *byte == b'/').map(OsStr::from_bytes);
        Some(Self {
            typed: crate::output::printable(&word.to_string_lossy()),
            bucket: parts.next()?.to_owned(),
            key: parts.next().unwrap_or_default().to_owned(),
        })
    }

    /// Whether the URL names a whole bucket or a folder.
    fn is_folder(&self) -> bool {
        self.key.is_empty() || self.key.as_bytes().ends_with(b"/")
    }
}

fn is_url(word: &OsStr) -> bool {
    word.as_bytes().starts_with(SCHEME.as_bytes())
}

fn names_bucket(argument: &Arg) -> bool {
    let value_name = argument.get_value_names().and_then(<[_]>::first).map(|name| name.as_str());
    argument.get_id() == "bucket" || matches!(value_name, Some("BUCKET" | "TO_BUCKET"))
}

/// The part of a key or a path after its last slash, if that can name a file.
fn last_part(path: &OsStr) -> Option<&OsStr> {
    let part = path.as_bytes().rsplit(|byte| *byte == b'/').next()?;
    (!matches!(part, b"" | b"." | b"..")).then(|| OsStr::from_bytes(part))
}

impl UrlLine {
    /// `None` if the words have no URL, run a daemon, ask for help, or have a fault that the parser will report.
    pub fn of(words: &[OsString]) -> Option<Self> {
        if !words.iter().any(|word| word.to_string_lossy().contains(SCHEME)) {
            return None;
        }
        let mut root = Cli::command();
        root.build();
        let (command, words) = SortedWords::of(&root, words)?;
        let is_client = command.get_arguments().any(|argument| argument.get_id() == "credentials");
        let line = Self { command: command.clone(), words, has_changed: false };
        (is_client && !line.has_option("help")).then_some(line)
    }

    /// Whether the option with this ID is typed.
    pub fn has_option(&self, id: &str) -> bool {
        self.words.options.iter().any(|option| option.argument.get_id() == id)
    }

    /// Whether the command has an option with this ID, and its variable is set.
    pub fn has_variable(&self, id: &str) -> bool {
        let option = self.command.get_arguments().find(|argument| argument.get_id() == id);
        option.and_then(Arg::get_env).and_then(std::env::var_os).is_some_and(|it| !it.is_empty())
    }

    /// The typed options that have one of these IDs.
    pub fn options(&self, ids: &[&str]) -> Vec<OsString> {
        let is_wanted = |option: &&TypedOption| ids.contains(&option.argument.get_id().as_str());
        self.words.options.iter().filter(is_wanted).map(TypedOption::word).collect()
    }

    /// The same command line in the positional form; `None` if no bucket is named by a URL.
    pub async fn rewrite(
        mut self,
        buckets: &mut impl BucketNames,
    ) -> anyhow::Result<Option<Vec<OsString>>> {
        self.rewrite_options(buckets).await?;
        self.put_url_before_file();
        self.rewrite_positionals(buckets).await?;
        Ok(self.has_changed.then(|| self.words.join()))
    }

    async fn rewrite_options(&mut self, buckets: &mut impl BucketNames) -> anyhow::Result<()> {
        for index in 0..self.words.options.len() {
            let TypedOption { argument, value } = self.words.options[index].clone();
            if let Some(word) = value
                && let Some(url) = self.url_in(&argument, &word, buckets).await?
            {
                self.words.options[index].value = Some(url.bucket.clone());
                self.add_prefix(&url)?;
            }
        }
        Ok(())
    }

    /// `aws s3 cp` has the file before the URL. Without a URL, such a line lacks an argument or has no such directory.
    fn put_url_before_file(&mut self) {
        if self.command.get_name() == "put"
            && let [file, url] = &mut self.words.positionals[..]
            && !is_url(file)
            && is_url(url)
            && !Path::new(url).exists()
        {
            std::mem::swap(file, url);
        }
    }

    async fn rewrite_positionals(&mut self, buckets: &mut impl BucketNames) -> anyhow::Result<()> {
        let arguments = Vec::from_iter(self.command.get_positionals().cloned());
        let mut rest = VecDeque::from(std::mem::take(&mut self.words.positionals));
        for (index, argument) in arguments.iter().enumerate() {
            while let Some(word) = rest.pop_front() {
                if argument.get_id() == "resource" && is_url(&word) {
                    // `cairn iam check` takes BUCKET/KEY as one word.
                    let resource = OsStr::from_bytes(&word.as_bytes()[SCHEME.len()..]);
                    self.words.positionals.push(resource.to_owned());
                    self.has_changed = true;
                } else if let Some(url) = self.url_in(argument, &word, buckets).await? {
                    self.place_key(&url, arguments.get(index + 1), &mut rest)?;
                    self.words.positionals.push(url.bucket);
                } else {
                    self.words.positionals.push(word);
                }
                if !matches!(argument.get_action(), ArgAction::Append) {
                    break;
                }
            }
        }
        self.words.positionals.extend(rest);
        Ok(())
    }

    /// The URL that names the bucket of an argument, if the word is one.
    async fn url_in(
        &mut self,
        argument: &Arg,
        word: &OsStr,
        buckets: &mut impl BucketNames,
    ) -> anyhow::Result<Option<S3Url>> {
        let Some(url) = S3Url::parse(word).filter(|_| names_bucket(argument)) else {
            return Ok(None);
        };
        let is_target = argument.get_id() == "to_container";
        let account = self.words.value_of("to_account").filter(|_| is_target);
        if buckets.exists(word, account).await? {
            return Ok(None);
        }
        if url.bucket.is_empty() {
            return Err(usage!("{} names no bucket: write s3://BUCKET/KEY", url.typed));
        }
        self.has_changed = true;
        Ok(Some(url))
    }

    /// Gives the key of a URL to the argument that follows its bucket, or else to `--prefix`. `rest` has the words
    /// after the URL.
    fn place_key(
        &mut self,
        url: &S3Url,
        next: Option<&Arg>,
        rest: &mut VecDeque<OsString>,
    ) -> anyhow::Result<()> {
        let next = next.map(|argument| argument.get_id().as_str()).unwrap_or_default();
        if self.has_option("recursive") || !KEY_ARGUMENTS.contains(&next) {
            return self.add_prefix(url);
        }
        let mut key = url.key.clone();
        match (self.command.get_name(), rest.make_contiguous()) {
            ("put", [file]) if url.is_folder() => {
                let name = last_part(file).filter(|_| *file != "-");
                key.push(name.ok_or_else(|| missing_key(url))?);
            }
            (verb @ ("put" | "get"), [first, second, ..]) if are_files(url, first, second) => {
                return Err(usage!(
                    "{} and {} follow the folder {}, but {verb} takes one file: name its object \
                     in the URL, as in s3://BUCKET/KEY FILE, or use `cairn cp` for several",
                    first.display(),
                    second.display(),
                    url.typed
                ));
            }
            ("get", [file]) if Path::new(file).is_dir() && !key.is_empty() => {
                let name = last_part(&key).ok_or_else(|| missing_key(url))?;
                *file = Path::new(file).join(name).into();
            }
            ("link", []) if next == "to_object" && url.is_folder() => {
                let name = self.words.positionals.last().and_then(|source| last_part(source));
                key.push(name.ok_or_else(|| missing_key(url))?);
            }
            (_, others) if next == "objects" && !key.is_empty() => keys_of_urls(url, others)?,
            _ => {}
        }
        if !key.is_empty() {
            rest.push_front(key);
        }
        Ok(())
    }

    /// A key is never dropped: `cairn bucket empty s3://photos/2026/` must not empty the whole bucket.
    fn add_prefix(&mut self, url: &S3Url) -> anyhow::Result<()> {
        if url.key.is_empty() {
            return Ok(());
        }
        let mut arguments = self.command.get_arguments();
        let Some(argument) = arguments.find(|it| it.get_long() == Some("prefix")).cloned() else {
            let hint = match self.command.get_name() {
                "empty" | "delete" => ": to delete a folder, run `cairn rm -r URL`",
                _ => "",
            };
            return Err(usage!(
                "{} has a path after its bucket, but this command applies to a whole bucket{hint}",
                url.typed
            ));
        };
        self.words.options.push(TypedOption { argument, value: Some(url.key.clone()) });
        Ok(())
    }
}

/// A URL in place of a local path would silently name a directory `s3:`.
pub fn refuse_urls_as_paths(matches: &ArgMatches) -> Result<(), clap::Error> {
    let paths = matches.ids().filter_map(|id| matches.try_get_many::<PathBuf>(id.as_str()).ok()?);
    // With -r, the directory takes the place of the object.
    let is_recursive = matches!(matches.try_get_one("recursive"), Ok(Some(&true)));
    let directory = matches.try_get_raw("object").ok().flatten().filter(|_| is_recursive);
    let paths = paths.flatten().map(|path| path.as_os_str());
    if let Some(url) = paths.chain(directory.into_iter().flatten()).find_map(S3Url::parse) {
        let text = format!(
            "{0} is a URL, but this argument is a local file or directory. To copy objects \
             between buckets, see `cairn object link --help` and `cairn bucket snapshot --help`. \
             For a local path of that name, write ./{0}\n",
            url.typed
        );
        return Err(clap::Error::raw(ErrorKind::InvalidValue, text));
    }
    matches.subcommand().map_or(Ok(()), |(_, matches)| refuse_urls_as_paths(matches))
}

/// Whether two words after a URL are files, as from `*.jpg`. Read as OBJECT and FILE, they would give one's data the
/// other's name. A bucket without a slash may stand for BUCKET in the positional form.
fn are_files(url: &S3Url, first: &OsStr, second: &OsStr) -> bool {
    if url.typed.ends_with('/') {
        return true;
    }
    url.is_folder() && first != second && second != "-" && Path::new(first).exists()
}

fn missing_key(url: &S3Url) -> anyhow::Error {
    usage!("{} names no object: write s3://BUCKET/KEY", url.typed)
}

/// Replaces the URLs that follow the first one in a list of objects by their keys.
fn keys_of_urls(first: &S3Url, others: &mut [OsString]) -> anyhow::Result<()> {
    for word in others {
        let Some(url) = S3Url::parse(word) else {
            // `put` would read these words as a name in the folder, and `delete` must not take another object.
            if first.is_folder() {
                let name = word.display();
                return Err(usage!(
                    "{name} follows the folder {0}: write {0}{name} for the object in that folder",
                    first.typed
                ));
            }
            continue;
        };
        if url.bucket != first.bucket {
            return Err(usage!(
                "{} and {} are in different buckets: run the command for each bucket",
                first.typed,
                url.typed
            ));
        }
        if url.key.is_empty() {
            return Err(missing_key(&url));
        }
        *word = url.key;
    }
    Ok(())
}

/// Parses a command line as the program does in a store where no bucket has a URL as its name.
#[cfg(test)]
pub fn parse_with_urls(
    words: impl IntoIterator<Item = impl Into<OsString>>,
) -> Result<Cli, clap::Error> {
    use clap::Parser;
    use futures::FutureExt;

    let words = Vec::from_iter(words.into_iter().map(Into::into));
    let Some(line) = UrlLine::of(&words) else { return Cli::try_parse_from(words) };
    match line.rewrite(&mut NoBuckets).now_or_never().unwrap() {
        Ok(rewritten) => Cli::try_parse_from(rewritten.unwrap_or(words)),
        Err(error) => Err(clap::Error::raw(ErrorKind::InvalidValue, error)),
    }
}

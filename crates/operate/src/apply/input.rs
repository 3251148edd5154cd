//! Reads the variables and files that declarations refer to. No error contains their contents.

use anyhow::{Context, Result, anyhow, ensure};
use model::ContainerName;
use std::{ffi::OsString, fs::File, io::Read, path::Path};

/// Looks up an environment variable.
pub type Environment<'a> = &'a dyn Fn(&str) -> Option<OsString>;

/// Reads a text file.
pub type Files<'a> = &'a dyn Fn(&Path) -> Result<String>;

const MAX_FILE_MIB: u64 = 4;

/// Reads a text file. Permissions are not checked: container engines mount secrets readable by all.
pub fn read_text(path: &Path) -> Result<String> {
    let (mut bytes, limit) = (Vec::new(), MAX_FILE_MIB << 20);
    File::open(path)?.take(limit + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() as u64 <= limit, "the file is larger than {MAX_FILE_MIB} MiB");
    Ok(model::text::decode(&bytes)?)
}

/// The value of a variable that must be set, and not empty.
pub fn variable(environment: Environment, name: &str) -> Result<String> {
    let value = environment(name).context("the variable is not set")?;
    let value = value.into_string().ok().context("the variable is not UTF-8")?;
    ensure!(!value.trim().is_empty(), "the variable is empty");
    Ok(value)
}

pub fn secret_from_variable(environment: Environment, name: &str) -> Result<String> {
    let secret = single_line(&variable(environment, name)?)?;
    // Earlier releases kept the quotes, and clients may use them.
    if unquoted(&secret).is_some() {
        tracing::warn!("{name} has quotes at both ends, which count as part of it: remove them");
    }
    Ok(secret)
}

/// Errors omit the path, which may be a secret in the wrong place.
pub fn secret_from_file(files: Files, path: &Path) -> Result<String> {
    let text = files(path).context("cannot read the file")?;
    ensure!(!text.trim().is_empty(), "the file is empty");
    single_line(&text)
}

/// Drops the line ending that `echo` and editors add. Spaces at the ends are ambiguous, so they are rejected.
fn single_line(text: &str) -> Result<String> {
    let line = text.trim_end_matches(['\r', '\n']);
    ensure!(!line.contains(['\r', '\n']), "the value has more than one line");
    ensure!(line.trim() == line, "the value begins or ends with a space");
    Ok(line.to_owned())
}

/// Validates a bucket name by the rules of S3.
pub fn bucket_name(name: &str) -> Result<ContainerName> {
    s3::route::check_bucket_name(name)
        .map_err(|error| anyhow!("bucket {name:?}: {}", error.message))?;
    Ok(name.parse()?)
}

/// A value without the blanks, the carriage return and the quotes that `--env-file` keeps. A path that exists with them
/// stays as it is, because a store may be there.
pub fn cleaned(value: &str) -> &str {
    let trimmed = value.trim();
    let clean = unquoted(trimmed).map_or(trimmed, str::trim);
    let exists = |item: &str| !clean.contains(item) && Path::new(item).exists();
    let is_literal = value.split(',').any(exists);
    if is_literal { value } else { clean }
}

/// The text between quotes at both ends.
pub fn unquoted(value: &str) -> Option<&str> {
    let between = |quote: char| {
        let inner = value.strip_prefix(quote)?.strip_suffix(quote)?;
        (!inner.contains(quote)).then_some(inner)
    };
    between('"').or_else(|| between('\''))
}

//! Applies the passwords and keys of the declarations again when their files change. Other declarations wait for a
//! start, so that a file that is being edited has no effect.

use super::Declared;
use crate::{
    apply::{self, Declarations, Environment, StartRun, VariableSource, cleaned},
    daemon::reload::RenewalTimer,
    failure::chain,
};
use diagnosis::declarations::REPORT_LIFETIME;
use parking_lot::Mutex;
use std::{
    cell::RefCell,
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::time::Instant;
use transport::Renewable;

/// The declarations as they are read again after a change in a file with a secret.
pub(super) struct SecretFiles {
    declarations: Renewable<Declarations>,
    /// Why the last reading has failed, which `declarations` only logs.
    error: Arc<Mutex<Option<String>>>,
}

/// Returns the declarations, and the means to read them again.
pub(super) fn load(
    file: Option<&Path>,
    environment: Environment,
    source: &VariableSource,
) -> anyhow::Result<(Declarations, SecretFiles)> {
    let used = RefCell::new(BTreeMap::new());
    let recording = |name: &str| {
        let value = environment(name)?;
        used.borrow_mut().insert(name.to_owned(), value.clone());
        Some(value)
    };
    let all = read(file, &recording, source)?;
    let used = used.take();

    let mut paths = all.secret_files.clone();
    for name in [source.key.id, source.key.secret] {
        if let Some(path) = used.get(&format!("{name}_FILE")) {
            paths.push(PathBuf::from(cleaned(&path.to_string_lossy())));
        }
    }
    let file = file.map(Path::to_owned);
    let source = source.clone();
    let error = Arc::new(Mutex::new(None));
    let last_error = error.clone();
    let files = Renewable::new("secrets of the declarations", paths, move |_| {
        let environment = |name: &str| used.get(name).cloned();
        let result = read(file.as_deref(), &environment, &source).map_err(|error| chain(&error));
        *last_error.lock() = result.as_ref().err().cloned();
        result
    });
    Ok((all.clone(), SecretFiles { declarations: files.with_loaded(all), error }))
}

fn read(
    file: Option<&Path>,
    environment: Environment,
    source: &VariableSource,
) -> anyhow::Result<Declarations> {
    let variables = apply::read_variables(environment, source)?;
    match file {
        Some(file) => apply::read_file(file, environment)?.with_variables(variables),
        None => Ok(variables),
    }
}

impl Declared {
    /// Never returns. A failure is logged once and reported, and the secrets are tried again.
    pub(super) async fn apply_renewed_secrets(&self) -> anyhow::Error {
        let mut timer = RenewalTimer::start();
        let mut skipped = Vec::new();
        let mut reported_at = Instant::now();
        loop {
            timer.tick().await;
            let unchecked = self.unchecked_passwords.lock().clone();
            if let Some(client) = unchecked
                && let Err(error) = self.remove_shared_passwords(&client).await
            {
                tracing::debug!(%error, "cannot check yet whether a secret key is also a password");
            }
            let Some(run) = self.started.get() else { continue };
            let error = self.renew_secrets(run, &mut skipped).await.err();
            let failure =
                error.map(|error| format!("cannot renew the secrets yet: {}", chain(&error)));
            let lines: Vec<_> = failure.into_iter().chain(skipped.iter().cloned()).collect();
            let before = std::mem::replace(&mut *self.renewal_lines.lock(), lines.clone());
            for line in lines.iter().filter(|line| !before.contains(line)) {
                tracing::warn!("a declaration is not in effect: {line}");
            }
            let is_due = !lines.is_empty() && reported_at.elapsed() >= REPORT_LIFETIME / 3;
            if is_due || lines != before {
                self.publish_all(&run.client).await;
                reported_at = Instant::now();
            }
        }
    }

    /// If secrets have changed, `skipped` gets a line for each that is not in effect.
    async fn renew_secrets(&self, run: &StartRun, skipped: &mut Vec<String>) -> anyhow::Result<()> {
        let later = self.files.declarations.current().await.map_err(anyhow::Error::msg)?;
        let read_error = self.files.error.lock().take();
        if let Some(error) = read_error {
            anyhow::bail!(error);
        }
        let mut all = self.all.lock().await;
        let mut renewed = all.clone();
        let changed = renewed.renew_secrets(&later);
        if changed.is_empty() {
            return Ok(());
        }
        *skipped = Box::pin(run.renew(&all, &changed)).await?;
        if let Some(pair) = self.operator_pair.get() {
            *pair.lock() = Self::pair_of(&renewed.key_pair())?;
        }
        *all = renewed;
        Ok(())
    }
}

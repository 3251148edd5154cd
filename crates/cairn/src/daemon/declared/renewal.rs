//! Applies the passwords and keys of the declarations again when their files change. Other declarations wait for a
//! start, so that a file that is being edited has no effect.

use super::Declared;
use crate::{
    apply::{self, Declarations, Environment, StartRun, VariableSource},
    config::cleaned,
    daemon::reload::RenewalTimer,
    failure::chain,
};
use std::{
    cell::RefCell,
    collections::BTreeMap,
    path::{Path, PathBuf},
};
use transport::Renewable;

/// Returns the declarations, and the means to read them again.
pub(super) fn load(
    file: Option<&Path>,
    environment: Environment,
    source: &VariableSource,
) -> anyhow::Result<(Declarations, Renewable<Declarations>)> {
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
    let files = Renewable::new("secrets of the declarations", paths, move |_| {
        let environment = |name: &str| used.get(name).cloned();
        read(file.as_deref(), &environment, &source).map_err(|error| chain(&error))
    });
    Ok((all.clone(), files.with_loaded(all)))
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
    /// Never returns. A failure is logged once, and the secrets are tried again.
    pub(super) async fn apply_renewed_secrets(&self) -> anyhow::Error {
        let mut timer = RenewalTimer::start();
        let mut logged_error = None;
        loop {
            timer.tick().await;
            let Some(run) = self.started.get() else { continue };
            let error = self.renew_secrets(run).await.err().map(|error| chain(&error));
            if error.is_some() && error != logged_error {
                tracing::error!(error, "cannot apply the renewed secrets yet; retrying");
            }
            logged_error = error;
        }
    }

    async fn renew_secrets(&self, run: &StartRun) -> anyhow::Result<()> {
        let later = self.files.current().await.map_err(anyhow::Error::msg)?;
        let mut all = self.all.lock().await;
        let mut renewed = all.clone();
        let changed = renewed.renew_secrets(&later);
        if changed.is_empty() {
            return Ok(());
        }
        let review = Box::pin(run.apply(&changed)).await?;
        run.remember(&review).await?;
        for line in run.unapplied(&review, false) {
            tracing::warn!("a declaration is not in effect: {line}");
        }
        if let Some(pair) = self.operator_pair.get() {
            *pair.lock() = Self::pair_of(&renewed.key_pair())?;
        }
        *all = renewed;
        Ok(())
    }
}

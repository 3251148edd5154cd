//! Under the name `minio`, the binary takes the arguments and variables of MinIO and of Bitnami's image, and translates
//! them into the settings and declarations of `cairn server`.
//!
//! The precedence is MinIO's flag, `CAIRN_` variable, `MINIO_` variable, settings file, MinIO's default. Every refusal
//! comes before the first write.

mod arguments;
mod buckets;
mod directory;
mod env_file;
mod https;
mod layout;
mod runtime_files;
mod settings;
mod store_files;
pub mod takeover;
#[cfg(test)]
mod tests;
mod variables;

pub use arguments::MinioArgs;
pub use directory::expand as expand_directories;
pub use store_files::{mark_store, prepare_store};
pub use variables::MinioVariables;

use crate::{
    apply::VariableSource,
    arguments::ServerArgs,
    config::{ServerSettings, SettingsFile},
};
use directory::DataDirectory;
use std::path::PathBuf;
use takeover::Takeover;

/// The image whose way of starting is used.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Image {
    Minio,
    /// No directory is given. Bitnami's scripts, which read its own variables, run only without a command.
    Bitnami,
}

/// A translated start.
pub struct MinioStart {
    pub variables: MinioVariables,
    pub source: VariableSource,
    /// The settings cannot tell, because they get MinIO's default as a flag.
    pub is_console_explicit: bool,
    pub takeover: Option<Takeover>,
    directory: DataDirectory,
    certificate: Option<PathBuf>,
}

impl MinioStart {
    /// Completes `args`, which has the values of the `CAIRN_` variables.
    pub fn translate(
        minio: &MinioArgs,
        mut variables: MinioVariables,
        file: &SettingsFile,
        args: &mut ServerArgs,
    ) -> anyhow::Result<Self> {
        minio.check_unsupported()?;
        variables.read_files()?;
        variables.reject_unsupported()?;
        let named = directory::named(minio, &mut variables)?;
        let image = if named.is_empty() { Image::Bitnami } else { Image::Minio };
        let directory = if named.len() > 1 {
            DataDirectory::inspect_disks(named)?
        } else {
            let path = named
                .into_iter()
                .next()
                .or(args.server.data.take())
                .or_else(|| variables.read("MINIO_DATA_DIR").map(PathBuf::from))
                .or_else(|| file.server.data.clone())
                .map_or_else(directory::of_container, Ok)?;
            DataDirectory::inspect(path)?
        };
        layout::translate(&directory, &mut variables, file, args)?;
        let key = variables.key()?;
        let mut translation =
            settings::Translation { minio, image, variables: &mut variables, file, args };
        translation.run()?;
        let is_console_explicit = translation.has_console_address();
        translation.defaults();
        let buckets = buckets::of_variable(&mut variables, image)?;
        let certificate = args.http.tls_cert.clone().or_else(|| file.gateway.tls_cert.clone());
        let source = VariableSource { key, buckets };
        let takeover = Takeover::inspect(directory.all(), directory.is_new, &mut variables)?;
        Ok(Self { variables, source, is_console_explicit, takeover, directory, certificate })
    }

    /// Declares a bucket for each empty directory beside the store.
    pub fn add_directories(&mut self, config: &ServerSettings) -> anyhow::Result<()> {
        let volumes = config.chunk.volumes.iter().map(|volume| volume.path.clone());
        let files = [&self.certificate, &config.apply, &config.secret];
        let mut in_use: Vec<_> = volumes.chain(files.into_iter().flatten().cloned()).collect();
        // MinIO's directory of an empty bucket must not bring that bucket back after its deletion.
        let taken_over = self.takeover.iter().flat_map(|takeover| takeover.records.buckets());
        in_use.extend(taken_over.map(|bucket| self.directory.path.join(bucket)));
        self.source.buckets.extend(buckets::of_directories(&self.directory, &in_use)?);
        Ok(())
    }

    /// Tells the commands in the same container where the store is.
    pub fn write_runtime_files(&self, config: &ServerSettings) {
        if let Err(error) = runtime_files::write(&self.directory.path, config) {
            tracing::warn!(
                %error,
                "cannot write to {}: `cairn` and `mc` in this container know only the default \
                 directory and port",
                runtime_files::DIRECTORY
            );
        }
    }
}

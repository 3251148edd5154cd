//! Translates the listeners, the certificate and the behaviour of S3.

use super::{Image, arguments::MinioArgs, variables::MinioVariables};
use crate::{
    arguments::ServerArgs,
    config::{MinioStore, SettingsFile, TimeSpan},
    failure::usage,
};
use anyhow::Result;
use std::path::{Path, PathBuf};

const DISABLED: &str = "none";

pub(super) struct Translation<'a> {
    pub minio: &'a MinioArgs,
    pub image: Image,
    pub variables: &'a mut MinioVariables,
    pub file: &'a SettingsFile,
    pub args: &'a mut ServerArgs,
}

impl Translation<'_> {
    pub fn run(&mut self) -> Result<()> {
        self.s3_listener()?;
        self.console()?;
        self.certificate()?;
        self.s3();
        self.upload_expiry()?;
        Ok(())
    }

    pub fn has_console_address(&self) -> bool {
        self.args.http.console_listen.is_some() || self.file.gateway.console_listen.is_some()
    }

    fn s3_listener(&mut self) -> Result<()> {
        if let Some(address) = &self.minio.address {
            self.args.s3.listen = Some(checked_address("--address", address)?);
        } else if self.args.s3.listen.is_none() {
            let ports = ["MINIO_API_PORT_NUMBER", "MINIO_PORT_NUMBER"];
            self.args.s3.listen = self.address("MINIO_ADDRESS", &ports)?;
        }
        Ok(())
    }

    fn console(&mut self) -> Result<()> {
        if !self.variables.is_on("MINIO_BROWSER")? {
            // As in MinIO, this overrides --console-address.
            self.args.http.console_listen.get_or_insert_with(|| DISABLED.to_owned());
            return Ok(());
        }
        if let Some(address) = &self.minio.console_address {
            self.args.http.console_listen = Some(checked_address("--console-address", address)?);
        } else if self.args.http.console_listen.is_none() {
            self.args.http.console_listen =
                self.address("MINIO_CONSOLE_ADDRESS", &["MINIO_CONSOLE_PORT_NUMBER"])?;
        }
        if self.args.http.console_url.is_none() {
            self.args.http.console_url = self.variables.read("MINIO_BROWSER_REDIRECT_URL");
        }
        Ok(())
    }

    fn address(&mut self, name: &str, bitnami_ports: &[&str]) -> Result<Option<String>> {
        if self.image == Image::Bitnami {
            for name in bitnami_ports {
                let Some(port) = self.variables.read(name) else { continue };
                port.parse::<u16>()
                    .map_err(|_| usage!("{name} is {port:?}: write a port number"))?;
                return Ok(Some(format!(":{port}")));
            }
        }
        self.variables.read(name).map(|address| checked_address(name, &address)).transpose()
    }

    /// MinIO serves HTTPS as soon as it finds a certificate, without any setting.
    fn certificate(&mut self) -> Result<()> {
        let scheme = self.variables.read("MINIO_SCHEME").unwrap_or_default();
        let has_own = self.args.http.tls_cert.is_some() || self.file.gateway.tls_cert.is_some();
        let directory = match (&self.minio.certs_dir, self.image) {
            (Some(directory), _) => directory.clone(),
            (None, _) if has_own => return Ok(()),
            (None, _) if self.minio.config_dir.is_some() => {
                self.minio.config_dir.clone().unwrap_or_default().join("certs")
            }
            (None, Image::Bitnami) => {
                PathBuf::from(self.variables.read("MINIO_CERTS_DIR").as_deref().unwrap_or("/certs"))
            }
            (None, Image::Minio) => {
                let home = self.variables.read("HOME");
                Path::new(home.as_deref().unwrap_or("/root")).join(".minio/certs")
            }
        };
        super::https::warn_of_unused_certificates(&directory);
        let certificate = directory.join("public.crt");
        if certificate.symlink_metadata().is_ok() {
            self.args.http.tls_cert = Some(certificate);
            self.args.http.tls_key = Some(directory.join("private.key"));
            return Ok(());
        }
        let setting = if scheme.eq_ignore_ascii_case("https") {
            "MINIO_SCHEME"
        } else if self.minio.certs_dir.is_none() {
            return Ok(());
        } else if certificate.try_exists().is_err() {
            "--certs-dir"
        } else {
            // MinIO's Helm chart passes the flag also without TLS.
            tracing::warn!("--certs-dir is ignored: there is no {}", certificate.display());
            return Ok(());
        };
        Err(usage!(
            "{setting} asks for HTTPS, but {} cannot be read: put public.crt and private.key \
             there, or remove {setting}",
            certificate.display()
        ))
    }

    fn s3(&mut self) {
        let s3 = &mut self.args.s3;
        if s3.region.is_none() {
            let names = ["MINIO_SITE_REGION", "MINIO_REGION", "MINIO_REGION_NAME"];
            s3.region = names.into_iter().find_map(|name| self.variables.read(name));
        }
        let mut list = |name| {
            let value = self.variables.read(name).unwrap_or_default();
            Vec::from_iter(value.split_terminator(',').map(|item| item.trim().to_owned()))
        };
        if s3.cors_origins.is_empty() {
            s3.cors_origins = list("MINIO_API_CORS_ALLOW_ORIGIN");
        }
        if s3.domains.is_empty() {
            for domain in list("MINIO_DOMAIN") {
                // Without its port the domain would take effect, and turn host names into buckets.
                if domain.contains([':', '/']) {
                    tracing::warn!(
                        "MINIO_DOMAIN: {domain:?} is ignored, because no host name ends with it. \
                         Write the domain without a scheme or a port"
                    );
                } else {
                    s3.domains.push(domain);
                }
            }
        }
    }

    /// Only a store that has always expired its uploads takes MinIO's setting for that.
    fn upload_expiry(&mut self) -> Result<()> {
        const NAME: &str = "MINIO_API_STALE_UPLOADS_EXPIRY";
        let of_store = || MinioStore::read(self.args.server.data.as_ref()?);
        let kind = self.args.minio_store.or_else(of_store);
        let expires = kind.is_some_and(|kind| kind != MinioStore::Release04);
        if expires
            && self.args.s3.abort_uploads_after.is_none()
            && let Some(value) = self.variables.read(NAME)
        {
            let span: TimeSpan = value.parse().map_err(|error| usage!("{NAME}: {error}"))?;
            self.args.s3.abort_uploads_after = Some(span);
        }
        Ok(())
    }

    /// Gives MinIO's defaults to the settings that are still unset.
    pub fn defaults(&mut self) {
        let file = self.file;
        let ServerArgs { server, http, s3, .. } = &mut *self.args;
        let s3_address = fill(&mut s3.listen, &file.s3.listen, ":9000".to_owned());
        fill(&mut http.console_listen, &file.gateway.console_listen, default_console(s3_address));
        fill(&mut server.swift_listen, &file.server.swift_listen, DISABLED.to_owned());
        fill(&mut http.console_key_is_operator, &file.gateway.console_key_is_operator, true);
        fill(&mut s3.ignore_public_acls, &file.s3.ignore_public_acls, true);
        fill(&mut s3.filter_bucket_list, &file.s3.filter_bucket_list, true);
        fill(&mut s3.ignore_unknown_roles, &file.s3.ignore_unknown_roles, true);
        fill(&mut s3.accept_empty_policy, &file.s3.accept_empty_policy, true);
        if s3.cors_origins.is_empty() && file.s3.cors_origins.is_empty() {
            s3.cors_origins.push("*".to_owned());
        }
    }
}

/// Gives an unset flag the file's value, or else MinIO's default.
fn fill<'a, T: Clone>(flag: &'a mut Option<T>, in_file: &Option<T>, default: T) -> &'a T {
    flag.get_or_insert(in_file.clone().unwrap_or(default))
}

/// The console is reachable from no more networks than S3.
fn default_console(s3_address: &str) -> String {
    match s3_address.rsplit_once(':') {
        None | Some((_, "9001")) => DISABLED.to_owned(),
        Some((host, "0")) => format!("{host}:0"),
        Some((host, _)) => format!("{host}:9001"),
    }
}

fn checked_address(setting: &str, address: &str) -> Result<String> {
    match address.rsplit_once(':') {
        Some((host, port)) if !host.contains('/') && port.parse::<u16>().is_ok() => {
            Ok(address.to_owned())
        }
        _ => Err(usage!("{setting} is {address:?}: write :PORT or HOST:PORT")),
    }
}

//! Checks what only this gateway can see, so that the cluster's health report knows it before a client does.

use crate::objects::gateway::Gateway;
use futures::future::join_all;
use model::GatewayChecks;
use tokio::task::spawn_blocking;

impl Gateway {
    /// Loads renewed files, checks them and the OIDC providers, and reports the result to the cluster.
    #[boxed::boxed]
    pub async fn run_checks(&self) {
        let config = &self.config;
        let mut rejected_files = Vec::new();
        if let Some(tls) = &config.tls {
            rejected_files.extend(tls.renew().await);
        }
        let secrets = config.s3.webhooks.iter().map(|webhook| &webhook.secret);
        let of_providers = self.providers.iter().flat_map(|provider| provider.secret_files());
        for file in Vec::from_iter(secrets.chain(of_providers).chain(self.vaults.token_files())) {
            rejected_files.extend(file.check().await);
        }
        let of_vaults = config.vaults.iter().filter_map(|vault| vault.ca_file.clone());
        let of_providers = config.oidc.iter().filter_map(|provider| provider.ca_file.clone());
        for path in Vec::from_iter(of_vaults.chain(of_providers)) {
            if let Ok(Err(error)) =
                spawn_blocking(move || provider::api::check_ca_file(&path)).await
            {
                rejected_files.push(error.to_string());
            }
        }
        let providers = Vec::from_iter(self.providers.iter().map(|provider| provider.check()));
        self.watchdog.set_checks(GatewayChecks {
            oidc_failures: join_all(providers).await.into_iter().flatten().collect(),
            certificate: config.tls.as_ref().map(|tls| tls.dates()),
            rejected_files,
            audit_trouble: config.audit.problem(),
        });
    }
}

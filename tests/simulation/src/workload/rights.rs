//! A user who keeps listing a bucket through S3, Swift and the library, and an operator who forbids that.

use super::{ACCOUNT, OWNER, VERSIONED, WorkloadClient, operator::retry_until_ok};
use crate::{
    buckets::signer::{Signer, UnsignedRequest},
    invariant::{Invariant, timely_denial},
    machine::ClusterContext,
    network::SimConnect,
    versions::{self, request::Request, swift::Swift},
};
use client::{Error, types::DocumentKind};
use http::Method;
use model::iam::{Identity, IdentityName, Protocol};
use std::{sync::OnceLock, time::Duration};
use tokio::time::sleep;

impl WorkloadClient {
    /// Denies the admins everything, by identity policies or by the bucket policy. Returns once that is acknowledged.
    pub async fn deny(&self) -> Result<(), Error> {
        sleep(Duration::from_millis(1000 + self.below(6000))).await;
        let bucket = probed().container;
        let named = if self.bugs.denies_another_bucket { VERSIONED } else { bucket };
        let statement =
            format!(r#""Effect":"Deny","Action":"s3:*","Resource":"arn:aws:s3:::{named}""#);
        if self.below(2) == 0 {
            let bucket = bucket.parse()?;
            let container =
                retry_until_ok(|| self.client.show_container(&self.account, &bucket)).await;
            let policy = format!(r#"{{"Statement":{{"Principal":"*",{statement}}}}}"#);
            let document = || Some(policy.clone().into_bytes());
            retry_until_ok(|| {
                self.client.put_document(&container, DocumentKind::Policy, document())
            })
            .await;
            return Ok(());
        }
        let (iam, policy) = (self.client.iam(), format!(r#"{{"Statement":{{{statement}}}}}"#));
        let add =
            |user: &mut Identity| drop(user.inline_policies.insert("p".into(), policy.clone()));
        for user in [OWNER, &format!("{ACCOUNT}:signer")] {
            let name = IdentityName::of_user(&user.parse()?);
            retry_until_ok(|| iam.update(&name, &add)).await;
        }
        Ok(())
    }

    /// Lists the bucket until long after the Deny, whose time `denied_at` receives.
    pub async fn probe(
        &self,
        context: &ClusterContext,
        protocol: Protocol,
        denied_at: &OnceLock<u64>,
    ) -> Result<(), Error> {
        let (observer, bucket) = (&context.observer, probed().container.parse()?);
        let signer = Signer::new(context, self.rng.lock().fork("signer"));
        let mut swift = Swift::new(SimConnect::default());
        while denied_at.get().is_none_or(|at| observer.now() < at + 2 * timely_denial::MAX_DELAY) {
            sleep(Duration::from_millis(self.below(400))).await;
            let started_at = observer.now();
            let succeeded = match protocol {
                Protocol::S3 => {
                    let request = UnsignedRequest::new(Method::GET, format!("/{bucket}"));
                    signer.send(ACCOUNT, request).await.is_ok_and(|reply| reply.status() == 200)
                }
                Protocol::Swift => {
                    let reply = swift.send(self.pick(&context.gateways), probed(), Request::List);
                    reply.await.is_ok_and(|reply| reply.status == versions::request::Status::Done)
                }
                _ => self.client.list_objects(&self.account, &bucket).await.is_ok(),
            };
            let request = format!("{} listing", protocol.as_str());
            observer.count(&format!("{request} {}", if succeeded { "allowed" } else { "refused" }));
            let fault = timely_denial::check(&request, started_at, denied_at.get().copied());
            if let Some(fault) = fault.filter(|_| succeeded) {
                observer.report_violation(Invariant::TimelyDenial, fault);
            }
        }
        Ok(())
    }
}

fn probed() -> versions::ObjectPath {
    versions::object_paths().next().expect("there are objects").0
}

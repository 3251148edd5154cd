//! A client of the bench: `object-store-client cairn|s3`. `legs.py` describes its environment, input and output.

use bytes::Bytes;
use cairn_object_store::{CairnStore, cairn_client::Client};
use futures::{StreamExt, TryStreamExt, stream};
use object_store::{
    Certificate, ClientOptions, ObjectStore, ObjectStoreExt, RetryConfig, aws::AmazonS3Builder,
    path::Path,
};
use serde::Deserialize;
use std::{env, fs, io, sync::Arc, time::Instant};
use tokio::runtime::Runtime;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

#[derive(Deserialize)]
struct Settings {
    account: String,
    bucket: String,
    gateways: Vec<String>,
    access_key: String,
    secret_key: String,
    authority: String,
    pattern: String,
}

#[derive(Deserialize)]
struct Batch {
    concurrency: usize,
    requests: Vec<Request>,
}

#[derive(Deserialize)]
struct Request {
    operation: Operation,
    name: String,
    /// Where the object begins in the pattern.
    origin: usize,
    offset: usize,
    length: usize,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Operation {
    Put,
    Get,
    Range,
}

fn main() -> Result<()> {
    #[expect(deprecated, reason = "the library uses ring too")]
    let provider = rustls::crypto::ring::default_provider();
    provider.install_default().map_err(|_| "rustls already has a provider")?;
    let settings: Settings = serde_json::from_str(&env::var("BENCH_SETTINGS")?)?;
    let pattern = Bytes::from(fs::read(&settings.pattern)?);
    let runtime = Runtime::new()?;
    let stores = runtime.block_on(async { stores(&settings) })?;
    for line in io::stdin().lines() {
        let batch = serde_json::from_str(&line?)?;
        let start = Instant::now();
        runtime.block_on(send_all(&stores, batch, &pattern))?;
        println!("{}", start.elapsed().as_secs_f64());
    }
    Ok(())
}

fn stores(settings: &Settings) -> Result<Vec<Arc<dyn ObjectStore>>> {
    match env::args().nth(1).as_deref() {
        Some("cairn") => {
            let store = CairnStore::new(&Client::from_env()?, &settings.account, &settings.bucket)?;
            Ok(vec![Arc::new(store)])
        }
        Some("s3") => settings.gateways.iter().map(|url| gateway(settings, url)).collect(),
        _ => Err("usage: object-store-client cairn|s3".into()),
    }
}

fn gateway(settings: &Settings, url: &str) -> Result<Arc<dyn ObjectStore>> {
    let authority = Certificate::from_pem(&fs::read(&settings.authority)?)?;
    let options = ClientOptions::new()
        .with_root_certificate(authority)
        .with_no_system_certificates(true)
        .with_timeout_disabled();
    let store = AmazonS3Builder::new()
        .with_endpoint(url)
        .with_bucket_name(&settings.bucket)
        .with_access_key_id(&settings.access_key)
        .with_secret_access_key(&settings.secret_key)
        .with_client_options(options)
        .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
        .build()?;
    Ok(Arc::new(store))
}

/// Each request is a task, so that both clients can use all cores.
async fn send_all(stores: &[Arc<dyn ObjectStore>], batch: Batch, pattern: &Bytes) -> Result<()> {
    stream::iter(batch.requests.into_iter().zip(stores.iter().cycle()))
        .map(|(request, store)| tokio::spawn(send(store.clone(), request, pattern.clone())))
        .buffer_unordered(batch.concurrency)
        .map(|joined| joined?)
        .try_collect()
        .await
}

async fn send(store: Arc<dyn ObjectStore>, request: Request, pattern: Bytes) -> Result<()> {
    let Request { operation, name, origin, offset, length } = request;
    let path = Path::from(name);
    let data = pattern.slice(origin + offset..origin + offset + length);
    let read = match operation {
        Operation::Put => {
            store.put(&path, data.into()).await?;
            return Ok(());
        }
        Operation::Get => store.get(&path).await?.bytes().await?,
        Operation::Range => store.get_range(&path, offset as u64..(offset + length) as u64).await?,
    };
    if read != data {
        return Err(format!("{path}: the {length} bytes at {offset} are not those stored").into());
    }
    Ok(())
}

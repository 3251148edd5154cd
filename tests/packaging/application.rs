//! The application of publishing.py. It stores the file `input` in the bucket `box` through the library and through
//! the adapter, and reads each object through the other. It also uses rustls, with rustls's default features.
//!
//! Its arguments are a prefix for the objects' names, and `tls-first` or `cairn-first`.

use cairn_client::{Client, Source};
use cairn_object_store::{
    CairnStore,
    object_store::{ObjectStoreExt, path::Path},
};
use std::{env, error::Error, fs};

/// Panics if Cairn has enabled a second provider of rustls.
#[allow(deprecated, reason = "applications still call it")]
fn configure_own_tls() {
    let roots = rustls::RootCertStore::empty();
    rustls::ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let prefix = env::args().nth(1).ok_or("the prefix is missing")?;
    if env::args().any(|argument| argument == "tls-first") {
        configure_own_tls();
    }

    let client = Client::from_env()?;
    let container = client.container(&"acme".parse()?, &"box".parse()?);
    let store = CairnStore::new(&client, "acme", "box")?;
    let data = fs::read("input")?;

    let name = format!("{prefix}/library");
    container.put_object(&name.parse()?, Source::file("input").await?).await?;
    let read = store.get(&Path::from(name)).await?.bytes().await?;
    assert!(read == data, "the adapter has read other bytes");

    let name = format!("{prefix}/adapter");
    store.put(&Path::from(name.as_str()), data.clone().into()).await?;
    let read = container.get_object(&name.parse()?).await?.bytes().await?;
    assert!(read == data, "the library has read other bytes");

    configure_own_tls();
    Ok(())
}

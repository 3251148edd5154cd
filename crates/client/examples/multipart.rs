//! Uploads files concurrently as the parts of one object, and aborts the upload if a part fails.
//!
//! `cargo run --example multipart -- ACCOUNT CONTAINER OBJECT FILE...`, with a credentials file as for the command line.
#![allow(clippy::print_stdout, reason = "an example shows its results")]

use cairn_client::{Client, Error, InContainer, Part, Source, Upload};
use futures::{StreamExt, TryStreamExt, stream};

const CONCURRENT_PARTS: usize = 4;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (account, container, name, paths) = match arguments.as_slice() {
        [account, container, name, paths @ ..] if !paths.is_empty() => {
            (account.parse()?, container.parse()?, name.parse()?, paths)
        }
        _ => return Err("usage: multipart ACCOUNT CONTAINER OBJECT FILE...".into()),
    };
    let container = Client::from_env()?.container(&account, &container);
    container.create_container().await?;

    let id = container.create_upload(&name).await?;
    // Another process needs only the name and the ID to add parts.
    let upload = container.show_upload(&name, id).await?;
    let parts = match put_parts(&container, &upload, paths).await {
        Ok(parts) => parts,
        Err(error) => {
            // The parts of an open upload count against the quota.
            container.abort_upload(&name, id).await?;
            return Err(error.into());
        }
    };
    let completed = container.complete_upload(&name, id, &parts).await?;
    println!("{name} has {} bytes in {} parts", completed.size, parts.len());
    Ok(())
}

async fn put_parts(
    container: &InContainer,
    upload: &Upload,
    paths: &[String],
) -> Result<Vec<Part>, Error> {
    let puts = (1..).zip(paths).map(|(number, path)| async move {
        container.put_part(upload, number, Source::file(path).await?).await
    });
    stream::iter(puts).buffered(CONCURRENT_PARTS).try_collect().await
}

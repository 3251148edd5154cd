//! Stores a file, lists the container, reads a range, and removes the object.
//!
//! `cargo run --example files -- ACCOUNT CONTAINER FILE`, with a credentials file as for the command line.
#![allow(clippy::print_stdout, reason = "an example shows its results")]

use cairn_client::{Client, Condition, Credentials, Source};
use futures::TryStreamExt;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [account, container, path] = arguments.as_slice() else {
        return Err("usage: files ACCOUNT CONTAINER FILE".into());
    };
    let builder = Client::builder().credentials(&Credentials::from_env()?);
    let container = builder.build()?.container(&account.parse()?, &container.parse()?);

    let file = Source::file(path).await?;
    let name = file.name().ok_or("the file's name is not a valid object name")?;
    // The condition keeps the example from replacing an object of yours.
    let stored = container.put_object(&name, file).condition(Condition::Absent).await?;
    println!("stored {name} with the policy {}", stored.policy);

    let mut entries = container.list_objects().entries();
    while let Some(entry) = entries.try_next().await? {
        println!("{} has {} bytes", entry.name, entry.size);
    }

    if stored.size > 0 {
        let start = container.get_object(&name).range(..16).await?.bytes().await?;
        println!("{name} starts with {}", start.escape_ascii());
    }

    container.remove_object(&name).version(stored.version).await?;
    Ok(())
}

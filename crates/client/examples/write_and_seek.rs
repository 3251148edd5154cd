//! Writes the object `squares.txt` line by line, and reads one line back without fetching the others.
//!
//! `cargo run --example write_and_seek -- ACCOUNT CONTAINER`, with a credentials file as for the command line.
#![allow(clippy::print_stdout, reason = "an example shows its results")]

use cairn_client::Client;
use std::io::SeekFrom;
use tokio::io::{AsyncBufReadExt, AsyncSeekExt, AsyncWriteExt};

const LINE_BYTES: u64 = 16;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [account, container] = arguments.as_slice() else {
        return Err("usage: write_and_seek ACCOUNT CONTAINER".into());
    };
    let container = Client::from_env()?.container(&account.parse()?, &container.parse()?);
    let name = "squares.txt".parse()?;

    let mut writer =
        container.write_object(&name).options(|put| put.mime_type("text/plain")).await?;
    for number in 0..100_000_u64 {
        writer.write_all(format!("{:15}\n", number * number).as_bytes()).await?;
    }
    // An early return above would have dropped the writer, and stored nothing.
    println!("stored {} bytes", writer.finish().await?.size);

    let mut reader = container.get_object(&name).open().await?.reader();
    reader.seek(SeekFrom::Start(54_321 * LINE_BYTES)).await?;
    let mut line = String::new();
    reader.read_line(&mut line).await?;
    println!("54321 squared is {}", line.trim());
    Ok(())
}

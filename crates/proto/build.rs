//! Compiles the protocol files without a system `protoc`.

mod authorization;
mod codegen;

use std::{env, fs, path::Path};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let root = "../../proto";
    let files = [
        "types",
        "metadata",
        "directory",
        "peer",
        "uploads",
        "users",
        "keys",
        "buckets",
        "upkeep",
        "volumes",
        "members",
        "recovery",
        "iam",
        "data_keys",
        "replicas",
        "replication",
        "sites",
    ]
    .map(|name| format!("{root}/cairn/v1/{name}.proto"));
    println!("cargo::rerun-if-changed={root}");
    // Imports are left out of the descriptor set, so `options.proto` yields no Rust types.
    let mut compiler = protox::Compiler::new([root])?;
    compiler.include_source_info(true).include_imports(false).open_files(&files)?;
    let rights = authorization::generate(&compiler.descriptor_pool())?;
    fs::write(Path::new(&env::var("OUT_DIR")?).join("rights.rs"), rights.to_string())?;
    prost_build::Config::new()
        .service_generator(Box::<codegen::GrpcGenerator>::default())
        // Large payloads are `Bytes`, so that they are not copied.
        .bytes([
            ".cairn.v1.RaftMessage.payload",
            ".cairn.v1.SnapshotPart.data",
            ".cairn.v1.SmallBytes.bytes",
            ".cairn.v1.BackupPart.data",
        ])
        // The iteration order of a hash map would make the bytes of a message differ from run to run.
        .btree_map([
            ".cairn.v1.Census",
            ".cairn.v1.Passes",
            ".cairn.v1.Circle",
            ".cairn.v1.Goals",
            ".cairn.v1.Identity",
        ])
        // Keys, tokens and object data are never printed.
        .skip_debug([
            ".cairn.v1.CheckSecretKeyRequest",
            ".cairn.v1.SetSecretKeyRequest",
            ".cairn.v1.CreateAccessKeyRequest",
            ".cairn.v1.LoginRequest",
            ".cairn.v1.LoginResponse",
            ".cairn.v1.PutUserRequest",
            ".cairn.v1.RedeemTokenRequest",
            ".cairn.v1.RedeemTokenResponse",
            ".cairn.v1.SetRemoteRequest",
            ".cairn.v1.SharedRequest",
            ".cairn.v1.SiteRecord",
            ".cairn.v1.DataKey",
            ".cairn.v1.StreamKey",
            ".cairn.v1.BackupPart",
            ".cairn.v1.SmallBytes",
        ])
        .compile_fds(compiler.file_descriptor_set())?;
    Ok(())
}

//! Compiles the protocol files without a system `protoc`.

mod codegen;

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
    ]
    .map(|name| format!("{root}/cairn/v1/{name}.proto"));
    println!("cargo::rerun-if-changed={root}");
    let descriptors = protox::compile(&files, [root])?;
    prost_build::Config::new()
        .service_generator(Box::<codegen::Services>::default())
        // Bodies of raft messages and snapshots are passed on, not copied.
        .bytes([
            ".cairn.v1.RaftMessage.payload",
            ".cairn.v1.SnapshotPart.data",
            ".cairn.v1.SmallBytes.bytes",
            ".cairn.v1.BackupPart.data",
        ])
        // The order of a hash table would make the bytes of a message differ from run to run.
        .btree_map([".cairn.v1.Census", ".cairn.v1.Passes", ".cairn.v1.Circle"])
        // Keys, tokens and contents are never printed.
        .skip_debug([
            ".cairn.v1.CreateAccessKeyRequest",
            ".cairn.v1.LoginRequest",
            ".cairn.v1.LoginResponse",
            ".cairn.v1.PutUserRequest",
            ".cairn.v1.RedeemTokenRequest",
            ".cairn.v1.RedeemTokenResponse",
            ".cairn.v1.BackupPart",
            ".cairn.v1.SmallBytes",
        ])
        .compile_fds(descriptors)?;
    Ok(())
}

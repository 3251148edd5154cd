//! Compiles the protocol files into `crates/proto/generated` and `crates/model/generated`, without a system `protoc`.

mod audit;
mod authorization;
mod calls;
mod codegen;
mod options;
mod reports;

use std::{error::Error, fs, path::Path};

const CRATES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

fn main() -> Result<(), Box<dyn Error>> {
    generate(Path::new(CRATES))
}

fn generate(crates: &Path) -> Result<(), Box<dyn Error>> {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../proto");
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
    // Imports are left out of the descriptor set, so `options.proto` yields no Rust types.
    let mut compiler = protox::Compiler::new([root])?;
    compiler.include_source_info(true).include_imports(false).open_files(&files)?;
    let pool = compiler.descriptor_pool();
    let (structs, conversions) = reports::generate(&pool);
    for (name, code) in [
        ("proto/generated/rights.rs", authorization::generate(&pool)?),
        ("proto/generated/calls.rs", calls::generate(&pool)),
        ("proto/generated/convert.rs", conversions),
        ("model/generated/report.rs", structs),
    ] {
        let code = prettyplease::unparse(&syn::parse2(code)?);
        fs::write(crates.join(name), format!("// This file is @generated.\n{code}"))?;
    }
    prost_build::Config::new()
        .out_dir(crates.join("proto/generated"))
        .service_generator(Box::<codegen::GrpcGenerator>::default())
        // Large payloads are `Bytes`, so that they are not copied.
        .bytes([
            ".cairn.v1.RaftMessage.payload",
            ".cairn.v1.SnapshotPart.data",
            ".cairn.v1.SmallBytes.bytes",
            ".cairn.v1.BackupPart.data",
            ".cairn.v1.ExportPart.data",
        ])
        // The iteration order of a hash map would make the bytes of a message differ from run to run.
        .btree_map([
            ".cairn.v1.Census",
            ".cairn.v1.Passes",
            ".cairn.v1.Circle",
            ".cairn.v1.Goals",
            ".cairn.v1.GroupsReport",
            ".cairn.v1.Identity",
        ])
        // Keys, tokens and object data are never printed.
        .skip_debug([
            ".cairn.v1.AccessKeyLoginRequest",
            ".cairn.v1.CheckPasswordRequest",
            ".cairn.v1.CheckSecretKeyRequest",
            ".cairn.v1.SetSecretKeyRequest",
            ".cairn.v1.CreateAccessKeyRequest",
            ".cairn.v1.KeyProofRequest",
            ".cairn.v1.KeyProofResponse",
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
            ".cairn.v1.ExportPart",
            ".cairn.v1.SmallBytes",
        ])
        .compile_fds(compiler.file_descriptor_set())?;
    Ok(())
}

#[test]
fn the_generated_code_is_current() {
    let fresh = tempfile::tempdir().unwrap();
    let folders = ["proto/generated", "model/generated"].map(|name| fresh.path().join(name));
    folders.iter().for_each(|folder| fs::create_dir_all(folder).unwrap());
    generate(fresh.path()).unwrap();
    for file in folders.iter().flat_map(|folder| fs::read_dir(folder).unwrap()) {
        let path = file.unwrap().path();
        let committed = Path::new(CRATES).join(path.strip_prefix(fresh.path()).unwrap());
        let is_current = fs::read(&path).unwrap() == fs::read(&committed).unwrap();
        assert!(
            is_current,
            "{committed:?} is out of date: run `cargo run` in crates/proto/generator"
        );
    }
}

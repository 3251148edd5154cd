#!/bin/sh
# Builds Cairn and starts it on this machine as one process, with its data in ./cairn-data.
# Needs Debian 12 and a Rust toolchain (https://rustup.rs), and installs a C compiler if there is none.
# --quick uses the build of tests/run, which is ready sooner and runs slower.
# Other arguments are passed to `cairn server`. Stop it with Ctrl-C; the same command restarts it with
# the same data.
set -eu

if [ "$(uname -s)" != Linux ]; then
    echo "error: Cairn runs only on Linux; use a container (deploy/docs/install/containers.md)" >&2
    exit 1
fi

root=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)

if [ -f "${HOME:-}/.cargo/env" ]; then
    # shellcheck source=/dev/null
    . "$HOME/.cargo/env"
fi
if ! command -v cargo >/dev/null; then
    echo "error: no Rust toolchain found; install one from https://rustup.rs" >&2
    exit 1
fi
# Rust links with the C compiler, and a few dependencies contain C code.
if ! command -v cc >/dev/null; then
    # shellcheck source=deploy/apt.sh
    . "$root/deploy/apt.sh"
    install_packages build-essential
fi

is_quick=false
for argument do
    shift
    if [ "$argument" = --quick ]; then is_quick=true; else set -- "$@" "$argument"; fi
done

target=${CARGO_TARGET_DIR:-$root/target}
if $is_quick; then
    # With one small test among the targets, cargo selects the same features as for tests/run.
    cargo build --config "$root/tests/cargo-config.toml" --workspace --bin cairn --test dependencies --locked \
        --manifest-path "$root/Cargo.toml"
    binary=$target/debug/cairn
    echo "This build is not optimised, so the server is several times slower than without --quick." >&2
else
    cargo build --release --locked --package cairn --manifest-path "$root/Cargo.toml"
    binary=$target/release/cairn
fi
echo "The cairn binary is $binary" >&2
exec "$binary" server "$@"

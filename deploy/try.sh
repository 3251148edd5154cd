#!/bin/sh
# Builds Cairn and starts it on this machine as one process, with its data in ./cairn-data.
# Needs Debian 12 and a Rust toolchain (https://rustup.rs), and installs a C compiler if there is none.
# Arguments are passed to `cairn server`. Stop it with Ctrl-C; the same command restarts it with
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

cargo build --release --locked --package cairn --manifest-path "$root/Cargo.toml"
target=${CARGO_TARGET_DIR:-$root/target}
echo "The cairn binary is $target/release/cairn" >&2
exec "$target/release/cairn" server "$@"

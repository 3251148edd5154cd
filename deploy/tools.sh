# shellcheck shell=bash
# Sourced at the top of the tree by deploy/release and the tests: pinned tools from conda-forge, cached outside the tree.

tool_cache=${XDG_CACHE_HOME:-$HOME/.cache}/cairn-tests

# install_conda DIRECTORY PACKAGE=VERSION...
install_conda() {
    [ ! -e "$1/complete" ] || return 0
    command -v micromamba >/dev/null || { echo "error: $2 is missing: install micromamba" >&2; exit 1; }
    rm -rf "$1"
    micromamba create --quiet --yes --prefix "$1" --override-channels --channel conda-forge "${@:2}" >&2 || exit
    touch "$1/complete"
}

# run_conda PACKAGE=VERSION PROGRAM ARGUMENT...
run_conda() {
    local directory=$tool_cache/${1/=/-}
    install_conda "$directory" "$1"
    "$directory/bin/$2" "${@:3}"
}

# Lets the Rust toolchain compile for aarch64.
use_cross_rust() {
    rustup target add aarch64-unknown-linux-gnu
    export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
}

# cargo_deny CHECK...: checks the dependencies of the shipped workspaces.
cargo_deny() {
    local manifest
    for manifest in Cargo.toml crates/{object-store,python}/Cargo.toml; do
        run_conda cargo-deny=0.19.0 cargo-deny --locked --manifest-path "$manifest" \
            check --config "$PWD/.deny.toml" "$@" || return
    done
}

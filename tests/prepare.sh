# Sourced: installs the missing Debian packages that the build and the tests need.

# shellcheck source=deploy/apt.sh
source "$(dirname "${BASH_SOURCE[0]}")/../deploy/apt.sh"

need() {
    local missing=()
    local package
    for package in "$@"; do
        dpkg -s "$package" >/dev/null 2>&1 || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    install_packages "${missing[@]}"
}

if ! command -v cargo >/dev/null; then
    echo "Cairn needs a Rust toolchain (https://rustup.rs)" >&2
    exit 1
fi

# Rust links with the C compiler, and the hash function is partly C and assembly.
need gcc libc6-dev

# The power-cut tests mount file systems on loop devices and shut them down.
need mount e2fsprogs xfsprogs

# The TLS tests create certificates.
need openssl

# The compatibility tests open the stores of earlier releases.
need python3

# The packaging test builds the packages.
need binutils

# shellcheck shell=sh
# Sourced by deploy/try.sh, deploy/release and the tests: installs Debian packages.

# Runs apt-get as root, and waits up to 15 minutes for another package manager, such as a new machine's first upgrade.
# apt's own DPkg::Lock::Timeout does not cover the lock of the package lists.
apt_get() (
    as_root=
    [ "$(id -u)" = 0 ] || as_root=sudo
    attempts=0
    until output=$($as_root env LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get --yes -qq "$@" 2>&1); do
        attempts=$((attempts + 1))
        if ! holder=$(printf '%s\n' "$output" | grep 'Could not get lock') || [ "$attempts" -gt 300 ]; then
            printf '%s\nerror: apt-get %s failed\n' "$output" "$*" >&2
            exit 1
        fi
        [ "$attempts" -gt 1 ] || echo "waiting for another package manager: ${holder#E: }" >&2
        sleep 3
    done
)

install_packages() {
    if [ "$(id -u)" != 0 ] && ! command -v sudo >/dev/null; then
        echo "error: packages are missing; as root: apt-get install $*" >&2
        return 1
    fi
    echo "installing $*" >&2
    apt_get update && apt_get install "$@"
}

# need PACKAGE...: installs those that are missing.
need() (
    for package; do
        shift
        dpkg-query --show --showformat '${db:Status-Status}\n' "$package" 2>/dev/null | grep -qx installed ||
            set -- "$@" "$package"
    done
    [ $# = 0 ] || install_packages "$@"
)

# Sourced: installs MinIO outside the tree, unless CAIRN_MINIO names its binary. Exports CAIRN_MINIO.
# Debian has no package of MinIO.
if [ -z "${CAIRN_MINIO:-}" ]; then
    version=2025.01.20.14.49.07
    minio=${XDG_CACHE_HOME:-$HOME/.cache}/cairn-tests/minio-$version
    if [ ! -e "$minio/complete" ]; then
        command -v micromamba >/dev/null || { echo "MinIO is missing: install micromamba, or set CAIRN_MINIO" >&2; exit 1; }
        rm -rf "$minio"
        micromamba create --quiet --yes --prefix "$minio" --override-channels --channel conda-forge \
            "minio-server=$version" >&2
        touch "$minio/complete"
    fi
    export CAIRN_MINIO=$minio/bin/minio
fi

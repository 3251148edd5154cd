# Shared by the incident scripts: starts a cluster of real processes in a temporary directory.
# CAIRN is the path of the binary. All daemons listen on 127.0.0.1, and are killed when the script exits.
set -u
: "${CAIRN:?set CAIRN to the binary, as in CAIRN=./cairn $0}"
CAIRN=$(readlink -f "$CAIRN")
T=$(mktemp -d "${TMPDIR:-/tmp}/cairn-ops.XXXXXX"); mkdir "$T/log" "$T/disks"
declare -A PID
MOUNTS=()
META_FLAGS=(--partitions 4 --delete-grace 2s)
CHUNK_FLAGS=()

start() { local name=$1; shift; nice -n 10 "$@" >>"$T/log/$name" 2>&1 & PID[$name]=$!; }
kill9() { for n; do kill -9 "${PID[$n]}" 2>/dev/null; wait "${PID[$n]}" 2>/dev/null; unset "PID[$n]"; done; }
stop()  { for n; do kill "${PID[$n]}" 2>/dev/null; done
          for n; do wait "${PID[$n]}" 2>/dev/null; unset "PID[$n]"; done; }
ended() { ! kill -0 "${PID[$1]}" 2>/dev/null; }
cleanup() {
    for p in "${PID[@]}"; do kill -9 "$p" 2>/dev/null; done; wait 2>/dev/null
    for m in "${MOUNTS[@]}"; do umount "$m" 2>/dev/null; done
    if [ -n "${KEEP:-}" ]; then echo "kept: $T"; else rm -rf "$T"; fi
}
trap cleanup EXIT

ports() { python3 - "$1" <<'PY'
import random, socket, sys
held = []
while len(held) < int(sys.argv[1]):
    s = socket.socket()
    try: s.bind(("127.0.0.1", random.randint(10000, 30000)))
    except OSError: continue
    held.append(s)
print(*(s.getsockname()[1] for s in held))
PY
}

meta() { start "meta$1" "$CAIRN" meta --data "$T/meta$1" --listen "127.0.0.1:${MP[$1]}" \
         --peers "$META" --secret "$T/secret" "${META_FLAGS[@]}"; }
chunk() { start "chunk$1" "$CAIRN" chunk --data "$T/chunk$1" --listen "127.0.0.1:${CP[$1]}" \
          --meta "$META" --secret "$T/secret" "${CHUNK_FLAGS[@]}" \
          --volume "$T/disks/$1a=s.r.host$1.a" --volume "$T/disks/$1b=s.r.host$1.b"; }
gateway() { start "gateway$1" "$CAIRN" gateway --listen "127.0.0.1:${GP[$1]}" --cdn-listen none \
            --admin-listen "127.0.0.1:${AP[$1]}" --meta "$META" --secret "$T/secret"; }

# cluster METAS CHUNK-SERVERS GATEWAYS: starts them; each chunk server has two volumes.
cluster() {
    local all; read -ra all <<<"$(ports $(($1 + $2 + 2 * $3)))"
    MP=(0 "${all[@]:0:$1}"); CP=(0 "${all[@]:$1:$2}")
    GP=(0 "${all[@]:$(($1 + $2)):$3}"); AP=(0 "${all[@]:$(($1 + $2 + $3)):$3}")
    META=$(printf ',127.0.0.1:%s' "${MP[@]:1}"); META=${META:1}
    METAS=$1; CHUNKS=$2; GATEWAYS=$3
    "$CAIRN" secret new "$T/secret" >/dev/null
    for ((i = 1; i <= $1; i++)); do meta $i; done
    for ((i = 1; i <= $2; i++)); do chunk $i; done
    for ((i = 1; i <= $3; i++)); do gateway $i; done
    "$CAIRN" user create root --role operator --secret-file "$T/secret" --meta "$META" \
        --timeout 60s --out "$T/root.toml" >/dev/null || exit 99
    export CAIRN_CREDENTIALS=$T/root.toml
    # `cluster status --wait` would return as soon as the first volume is up.
    for ((i = 0; i < 300; i++)); do
        [ "$("$CAIRN" cluster status --json 2>/dev/null | jq .volumes.up)" = $((2 * CHUNKS)) ] && return; sleep 0.2
    done
    say "the cluster did not start"; exit 99
}
# objects CONTAINER COUNT SIZE: stores files of random bytes and keeps them in $T/src/CONTAINER.
# Above 128 KiB, each gets chunks of its own.
objects() {
    local n
    mkdir -p "$T/src/$1"
    for ((n = 1; n <= $2; n++)); do head -c "$3" /dev/urandom >"$T/src/$1/$n"; done
    "$CAIRN" container create "$1" >/dev/null && "$CAIRN" object put -r "$1" "$T/src/$1" >/dev/null
}
# same CONTAINER: succeeds if all stored objects are read back unchanged
same() { rm -rf "$T/back"; "$CAIRN" object get -r "$1" "$T/back" >"$T/log/get" 2>&1; diff -rq "$T/src/$1" "$T/back"; }
problems() { "$CAIRN" cluster status 2>&1 | grep -E '^(services|problem|queues)'; }
# within SECONDS COMMAND...: waits until the command succeeds
within() { local end=$((SECONDS + $1)); shift; until "$@"; do [ $SECONDS -lt $end ] || return 1; sleep 0.5; done; }
# join NUMBER: starts a new metadata node on port MP[NUMBER], and joins it to the cluster
join() { "$CAIRN" join "$("$CAIRN" token --role meta)" --data "$T/joined$1" --listen "127.0.0.1:${MP[$1]}" >/dev/null &&
         start "meta$1" "$CAIRN" meta --config "$T/joined$1/cairn.toml"; }
# restore FILE: restores the first metadata node from a backup, and waits until it has scanned the volumes
restore() { rm -rf "$T/meta1"; META=127.0.0.1:${MP[1]}; export CAIRN_TAKEOVER_AFTER=5s
            "$CAIRN" restore "$1" --data "$T/meta1" --address "$META" >/dev/null && meta 1 &&
            "$CAIRN" recovery show --wait 60s; }
churn() { ( while :; do "$CAIRN" object put churn churn "$T/src/$1/1" >/dev/null 2>&1; sleep 0.1; done ) & PID[writer]=$!; }
say() { printf '%s\n' "$*"; }

#!/usr/bin/env bash
# Compares the instructions that two release builds spend on a signed S3 PUT and GET of 4 KiB. Needs valgrind and curl.
#
#     [REQUESTS=500] [ROUNDS=3] benches/instructions.sh OLD_BINARY NEW_BINARY
#
# The counters are reset before each batch of requests and read after it, so the start, the warm-up and the shutdown do
# not count. Periodic work during a batch counts, such as activity reports. The result is the median of the rounds.
set -euo pipefail
if [ $# -ne 2 ]; then
    echo "usage: $0 OLD_BINARY NEW_BINARY" >&2
    exit 2
fi
requests=${REQUESTS:-500}
rounds=${ROUNDS:-3}
work=$(mktemp -d)
server=
export CAIRN_S3_ACCESS_KEY=bench CAIRN_S3_SECRET_KEY=bench-secret CAIRN_S3_BUCKETS=bench

stop() {
    [ -n "$server" ] || return 0
    kill "$1" "$server" 2>/dev/null || true
    wait "$server" 2>/dev/null || true
    server=
}
trap 'stop -KILL; rm -rf "$work"' EXIT

fail() {
    echo "$1" >&2
    tail -5 "$dir/log" >&2
    exit 1
}

# start COMMAND...: starts a server in $dir, and sets $url.
start() {
    : >"$dir/ready"
    "$@" server --data "$dir/data" --listen 127.0.0.1:0 --s3-listen 127.0.0.1:0 --swift-listen none \
        --cdn-listen none --console-listen none --json >"$dir/ready" 2>"$dir/log" &
    server=$!
    local deadline=$((SECONDS + 60))
    until grep -q '"ready":true' "$dir/ready"; do
        kill -0 "$server" 2>/dev/null || fail "the server exited"
        [ $SECONDS -lt $deadline ] || fail "the server was not ready within a minute"
        sleep 0.1
    done
    url=$(sed -E 's/.*"s3":"([^"]+)".*/\1/' "$dir/ready")
}

# send METHOD PREFIX COUNT: sends requests over one connection.
send() {
    local body=()
    [ "$1" = GET ] || body=(--data-binary "@$work/object" -H 'content-type: application/octet-stream')
    curl -sS --fail --fail-early --max-time 20 --noproxy '*' -X "$1" "${body[@]}" \
        --aws-sigv4 aws:amz:us-east-1:s3 --user "$CAIRN_S3_ACCESS_KEY:$CAIRN_S3_SECRET_KEY" \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$url/bench/$2-[1-$3]" >/dev/null || fail "a $1 failed"
}

# The server's timers make valgrind poll for commands, so vgdb need not interrupt the threads with ptrace.
control() {
    timeout -s KILL 20 vgdb --max-invoke-ms=0 --vgdb-prefix="$dir/vgdb" --pid="$server" "$@" >"$dir/control" 2>&1 ||
        fail "callgrind did not carry out '$*': $(cat "$dir/control")"
}

# measure NAME BINARY: writes each round's instructions per request to $work/NAME/METHOD.
measure() {
    dir=$work/$1
    mkdir "$dir"
    # Creating the store and logging in are slow under valgrind. Packing would add to some batches only.
    start "$2"
    "$2" worker set packs --pause 1h --credentials "$dir/data/credentials.toml" >/dev/null
    stop -TERM
    start valgrind --tool=callgrind --instr-atstart=no --fair-sched=yes --vgdb-prefix="$dir/vgdb" \
        --callgrind-out-file="$dir/counts" "$2"
    echo "$SECONDS s: $1 is ready"
    control instrumentation on
    send PUT warm 50
    send GET warm 50
    local dumps=0 round method total
    for round in $(seq "$rounds"); do
        for method in PUT GET; do
            control zero
            send "$method" "$round" "$requests"
            control dump
            dumps=$((dumps + 1))
            total=$(sed -n 's/^totals: //p' "$dir/counts.$dumps")
            [ "${total:-0}" -gt 0 ] || fail "callgrind counted no instructions"
            echo $((total / requests)) >>"$dir/$method"
            echo "$SECONDS s: $1 $method, round $round: $((total / requests))"
        done
    done
    stop -KILL
}

median() {
    sort -n "$1" | sed -n "$(((rounds + 1) / 2))p"
}

head -c 4096 /dev/urandom >"$work/object"
measure old "$1"
measure new "$2"
for method in PUT GET; do
    awk -v method="$method" -v old="$(median "$work/old/$method")" -v new="$(median "$work/new/$method")" \
        'BEGIN { printf "%s 4 KiB: %d -> %d instructions (%+.1f %%)\n", method, old, new, 100 * (new / old - 1) }'
done

#!/usr/bin/env bash
# Compares the instructions that two release builds spend on a signed S3 PUT and GET of 4 KiB. Needs valgrind and curl.
#
#     benches/instructions.sh OLD_BINARY NEW_BINARY
#
# Each figure is the difference between two runs of a server, with and without the requests. Periodic work during the
# requests counts, such as activity reports. The tool is cachegrind, which unlike callgrind is quick on a stripped binary.
set -euo pipefail
if [ $# -ne 2 ]; then
    echo "usage: $0 OLD_BINARY NEW_BINARY" >&2
    exit 2
fi
# Less than a pack, so that packing adds to no run.
requests=1500
work=$(mktemp -d)
server=
export CAIRN_S3_ACCESS_KEY=bench CAIRN_S3_SECRET_KEY=bench-secret CAIRN_S3_BUCKETS=bench

stop() {
    [ -n "$server" ] || return 0
    kill "$1" "$server" 2>/dev/null || true
    wait "$server" 2>/dev/null || true
    server=
}
trap 'wait; rm -rf "$work"' EXIT

fail() {
    echo "$1" >&2
    tail -5 "$dir/log" >&2
    exit 1
}

# start COMMAND...: starts a server in $dir, and sets $url.
start() {
    : >"$dir/ready"
    "$@" server --data "$dir/data" --listen 127.0.0.1:0 --s3-listen 127.0.0.1:0 --swift-listen none \
        --cdn-listen none --console-listen none --partitions 1 --pack-after 5m \
        --json >"$dir/ready" 2>"$dir/log" &
    server=$!
    local deadline=$((SECONDS + 60))
    until grep -q '"ready":true' "$dir/ready"; do
        kill -0 "$server" 2>/dev/null || fail "the server exited"
        [ $SECONDS -lt $deadline ] || fail "the server was not ready within a minute"
        sleep 0.1
    done
    url=$(sed -E 's/.*"s3":"([^"]+)".*/\1/' "$dir/ready")
}

# send METHOD NAMES: sends requests over one connection.
send() {
    local body=()
    [ "$1" = GET ] || body=(--data-binary "@$work/object" -H 'content-type: application/octet-stream')
    curl -sS --fail --fail-early --max-time 20 --noproxy '*' -X "$1" "${body[@]}" \
        --aws-sigv4 aws:amz:us-east-1:s3 --user "$CAIRN_S3_ACCESS_KEY:$CAIRN_S3_SECRET_KEY" \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$url/bench/$2" >/dev/null || fail "a $1 failed"
}

# count BINARY [METHOD]: prints the instructions of a new server, which gets the requests if METHOD is given.
count() {
    trap 'stop -KILL' EXIT
    dir=$(mktemp -d -p "$work")
    start valgrind --tool=cachegrind --cache-sim=no --fair-sched=yes --cachegrind-out-file="$dir/counts" "$1"
    send PUT "warm-[1-100]"
    send GET "warm-[1-100]"
    case ${2:-} in
    PUT) send PUT "new-[1-$requests]" ;;
    GET) send GET "warm-1#[1-$requests]" ;;
    esac
    # The server does not handle this signal, so no shutdown is counted.
    stop -ALRM
    total=$(sed -n 's/^summary: //p' "$dir/counts")
    [ "${total:-0}" -gt 0 ] || fail "valgrind counted no instructions"
    echo "$SECONDS s: $1, ${2:-no requests}: $total" >&2
    echo "$total"
}

# Both servers run at the same time, because their timers add about ten million instructions a second.
head -c 4096 /dev/urandom >"$work/object"
for method in "" PUT GET; do
    count "$1" "$method" >"$work/old$method" &
    (count "$2" "$method") >"$work/new$method"
    wait $!
done
for method in PUT GET; do
    old=$((($(<"$work/old$method") - $(<"$work/old")) / requests))
    new=$((($(<"$work/new$method") - $(<"$work/new")) / requests))
    awk -v method="$method" -v old="$old" -v new="$new" \
        'BEGIN { printf "%s 4 KiB: %d -> %d instructions (%+.1f %%)\n", method, old, new, 100 * (new / old - 1) }'
done

#!/usr/bin/env bash
# The README's trial, TRIALS times (5), each with a new store: two volumes lose their chunks, and the object is read.
# Passes if every lost chunk is rebuilt automatically within a minute.
# The first trial removes the two parity chunks, which a read does not need.
. "$(dirname "$0")/lib.sh"
head -c 300000 /dev/urandom >"$T/film"
files() { find "$data"/volumes/*/chunks -type f | wc -l; }
is_back() { [ "$(files)" -ge "$before" ]; }
for trial in $(seq "${TRIALS:-5}"); do
    data=$T/data$trial; export CAIRN_CREDENTIALS=$data/credentials.toml
    start server "$CAIRN" server --data "$data" --listen 127.0.0.1:0 \
        --s3-listen none --swift-listen none --cdn-listen none --console-listen none
    within 60 test -s "$CAIRN_CREDENTIALS" && "$CAIRN" cluster status --wait 60s >/dev/null || exit 99
    "$CAIRN" object put films film "$T/film" >/dev/null || exit 99
    before=$(files) lost="2 5"
    [ "$trial" = 1 ] && lost=$("$CAIRN" object locate films film --json | jq -j '.chunks[4:][] | "\(.volume) "')
    for volume in $lost; do rm "$data/volumes/$volume"/chunks/*/* || exit 99; done
    began=$SECONDS
    "$CAIRN" object get films film - | cmp - "$T/film" || exit 1
    within 60 is_back || { say "trial $trial: $((before - $(files))) chunks are still missing"; problems; exit 1; }
    say "trial $trial: the chunks are back after $((SECONDS - began)) s"
    "$CAIRN" cluster health --require-tolerance 2 --wait 30s >"$T/log/health" || { cat "$T/log/health"; exit 1; }
    stop server; rm -rf "$data"
done

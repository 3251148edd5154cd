#!/usr/bin/env bash
# Bits flip in chunks that no client reads. Passes if the corruption is found while it can still be repaired.
. "$(dirname "$0")/lib.sh"
META_FLAGS+=(--volume-grace 20s)
cluster 1 4 0
objects cold 20 140000
"$CAIRN" worker set scrub --period 5s    # instead of 30 days
rot() { # flips a byte in the chunk at a position of every object
    for o in $(seq 20); do
        name=$("$CAIRN" object locate cold "$o" --json | jq -r ".chunks[$1].chunk")
        file=$(find "$T"/disks/*/chunks -name "$name")
        printf '\377\377' | dd of="$file" bs=1 seek=5000 conv=notrunc status=none
    done; }
for position in 0 1 2; do
    rot $position; sleep "${WAIT:-20}"
    say "$((position + 1)) of 6 chunks of every object damaged:"; problems
done
same cold && exit 0
grep -m 3 . "$T/log/get"; exit 1

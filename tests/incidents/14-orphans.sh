#!/usr/bin/env bash
# Writers, then a gateway, are killed in the middle of uploads.
# Passes if the orphaned chunks are deleted within WAIT seconds (default 30).
. "$(dirname "$0")/lib.sh"
META_FLAGS+=(--upload-limit 10s)    # instead of two days
cluster 1 4 1
"$CAIRN" worker set comparison --period 2s
"$CAIRN" policy set SMALL ec/algo=rs_vand,k=4,m=2 --chunk-blocks 16 --default >/dev/null    # metachunks of 4 MiB
"$CAIRN" container create c >/dev/null
key=$("$CAIRN" user create a:u --role admin --json | jq -r .key)
files() { find "$T"/disks/*/chunks -type f -printf '%f\n' | sort; }
head -c 30M /dev/urandom >"$T/big"; mkfifo "$T/pipe"
for n in 1 2 3; do
    "$CAIRN" object put c "half$n" - <"$T/pipe" >/dev/null 2>&1 & PID[writer]=$!
    exec 8>"$T/pipe"; cat "$T/big" >&8; sleep 1; kill9 writer; exec 8>&-
done
say "three writers killed: $(files | wc -l) chunk files, $(du -cb "$T"/disks/*/chunks/*/* | tail -n 1 | cut -f 1) bytes"
auth=$(curl -si -H "X-Auth-User: a:u" -H "X-Auth-Key: $key" "127.0.0.1:${GP[1]}/auth/v1.0" | tr -d '\r' | sed -n 's/^x-auth-token: /X-Auth-Token: /ip')
curl -s -X PUT -H "$auth" "127.0.0.1:${GP[1]}/v1/AUTH_a/c"
curl -s -T "$T/big" --limit-rate 5M -H "$auth" "127.0.0.1:${GP[1]}/v1/AUTH_a/c/x" & PID[curl]=$!
sleep 4; kill9 gateway1 curl
sleep "${WAIT:-30}"; for i in 1 2 3 4; do stop chunk$i; chunk $i; done; sleep 5
objects=$("$CAIRN" object list c | wc -l)
say "and a gateway killed; $objects objects; $(files | wc -l) chunk files after ${WAIT:-30} s and a restart of the chunk servers"
problems; [ "$(files | wc -l)" = 0 ]

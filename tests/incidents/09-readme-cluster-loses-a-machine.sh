#!/usr/bin/env bash
# The cluster of deploy/docs/install/cluster.md: three machines with two disks each, EC22. One machine is switched off.
# Passes if objects can still be written.
. "$(dirname "$0")/lib.sh"
META_FLAGS+=(--default-policy "${POLICY:-EC22}"); cluster 3 3 0
objects things 10 200000
kill9 chunk3 meta3; sleep 8; problems
for i in 1 2 3; do "$CAIRN" object put things "new$i" "$T/src/things/1" 2>&1 | tail -n 1 | cut -c 1-300; sleep 2; done
"$CAIRN" object get things 2 - | cmp - "$T/src/things/2" && say "reads still work"
"$CAIRN" object head things new3

#!/usr/bin/env bash
# The cluster of deploy/README.md: three machines with two disks each, EC22. One machine is switched off.
# Ends with 0 if objects can still be written.
. "$(dirname "$0")/lib.sh"
META_FLAGS+=(--default-policy "${POLICY:-EC22}"); cluster 3 3 0
objects things 10 200000
kill9 chunk3 meta3; sleep 8; problems
for i in 1 2 3; do "$CAIRN" object put things "new$i" "$T/src/things/1" 2>&1 | tail -n 1 | cut -c 1-300; sleep 2; done
"$CAIRN" object get things 2 - | cmp - "$T/src/things/2" && say "reads go on"
"$CAIRN" object head things new3

#!/usr/bin/env bash
# Two of three metadata nodes lose their disks; later the third does too.
# Passes if the store is restored first from the surviving node, and then from the volumes.
. "$(dirname "$0")/lib.sh"
cluster 3 4 0
objects things 10 140000
"$CAIRN" member list --voters 3 --wait 60s >/dev/null
kill9 meta2 meta3; rm -rf "$T/meta2" "$T/meta3"; stop meta1
"$CAIRN" backup --offline "$T/meta1" --out "$T/backup" || exit 1
restore "$T/backup" && "$CAIRN" recovery finish && same things || exit 1

"$CAIRN" worker set backup --period 5s
has_backup() { "$CAIRN" object list backups --account .cairn --json 2>/dev/null | grep -q .; }
within 60 has_backup || exit 1
kill9 meta1 chunk{1..4}; rm -rf "$T/meta1"
"$CAIRN" rescue "$T"/disks/* --data "$T/meta1" --address "$META" || exit 1
meta 1; for i in 1 2 3 4; do chunk $i; done
"$CAIRN" recovery show --wait 60s && same things

#!/usr/bin/env bash
# A backup is taken during writes; later all metadata nodes are lost.
# Passes if the restored cluster serves the objects that were written before the backup.
. "$(dirname "$0")/lib.sh"
cluster 3 4 0
objects before 10 140000
churn before; "$CAIRN" backup "$T/backup" || exit 1
objects after 10 140000
kill9 writer meta1 meta2 meta3; rm -rf "$T"/meta?
restore "$T/backup" && "$CAIRN" recovery finish && same before

#!/usr/bin/env bash
# A cluster's only metadata node makes ten backups while objects are written.
# Ends with 0 if every one can be restored and holds what was stored before it was made.
. "$(dirname "$0")/lib.sh"
cluster 1 4 0
objects things 10 20000
churn things
for i in {0..9}; do "$CAIRN" backup "$T/backup$i" || exit 1; done
kill9 writer
for i in {0..9}; do stop meta1; restore "$T/backup$i" >/dev/null && same things || exit 1; done

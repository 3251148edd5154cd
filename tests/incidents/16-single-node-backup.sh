#!/usr/bin/env bash
# A cluster's only metadata node makes ten backups while objects are written.
# Passes if each backup can be restored, and contains the objects that were written before it.
. "$(dirname "$0")/lib.sh"
cluster 1 4 0
objects things 10 140000
churn things
for i in {0..9}; do "$CAIRN" backup "$T/backup$i" || exit 1; done
kill9 writer
for i in {0..9}; do stop meta1; restore "$T/backup$i" >/dev/null && same things || exit 1; done

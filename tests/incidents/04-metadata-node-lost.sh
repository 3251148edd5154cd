#!/usr/bin/env bash
# The disk of one of three metadata nodes is replaced with an empty one.
# Passes if the cluster has three working metadata nodes again, and survives the loss of another.
. "$(dirname "$0")/lib.sh"
cluster 3 4 0
objects things 10 140000
kill9 meta3; rm -rf "$T/meta3"
join 3 && within 60 "$CAIRN" member replace "127.0.0.1:${MP[3]}" || exit 1
kill9 meta2
same things && objects later 3 140000

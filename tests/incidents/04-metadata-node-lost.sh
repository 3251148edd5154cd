#!/usr/bin/env bash
# One of three metadata nodes loses its disk and gets an empty one. Ends with 0 if the cluster has
# three working metadata nodes again, so that the next loss of one is survived.
. "$(dirname "$0")/lib.sh"
cluster 3 4 0
objects things 10 20000
kill9 meta3; rm -rf "$T/meta3"
join 3 && within 60 "$CAIRN" member replace "127.0.0.1:${MP[3]}" || exit 1
kill9 meta2
same things && objects later 3 20000

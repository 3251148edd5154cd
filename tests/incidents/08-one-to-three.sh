#!/usr/bin/env bash
# Two metadata nodes join a cluster that started with one. Passes if the cluster has three voters.
. "$(dirname "$0")/lib.sh"
cluster 1 4 0
objects things 10 140000
read -ra more <<<"$(ports 2)"
MP+=("${more[@]}")
join 2 && join 3 && "$CAIRN" member list --voters 3 --wait 60s && same things

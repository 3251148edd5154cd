#!/usr/bin/env bash
# The whole cluster moves: all metadata nodes are stopped, and restarted with the same data at new addresses.
# Passes if the store serves its objects again.
. "$(dirname "$0")/lib.sh"
cluster 3 4 0
objects things 10 140000
stop meta1 meta2 meta3 chunk1 chunk2 chunk3 chunk4
read -ra p <<<"$(ports 3)"; MP=(0 "${p[@]}"); META=127.0.0.1:${p[0]},127.0.0.1:${p[1]},127.0.0.1:${p[2]}
for i in 1 2 3; do meta $i; done; for i in 1 2 3 4; do chunk $i; done
python3 - "$T/root.toml" "$META" <<'PY'
import re, sys
text = open(sys.argv[1]).read()
new = "address = [" + ", ".join(f'"{a}"' for a in sys.argv[2].split(",")) + "]"
open(sys.argv[1], "w").write(re.sub(r"address = (\[.*?\]|\S+)", lambda m: new, text, flags=re.S))
PY
"$CAIRN" cluster status --wait 60s && same things

#!/usr/bin/env bash
# One account opens 2,000 slow transfers on a server that is limited to 512 MiB.
# Passes if another account can still read and write, the server stays below the limit, and it frees the memory
# afterwards.
. "$(dirname "$0")/lib.sh"
ulimit -n 8192 || exit 99
read -r NATIVE SWIFT <<<"$(ports 2)"
# The server detects this limit as it would a cgroup's, and an allocation beyond it kills the server.
start server prlimit --data=$((512 << 20)): "$CAIRN" server --data "$T/data" --listen "127.0.0.1:$NATIVE" \
    --swift-listen "127.0.0.1:$SWIFT" --s3-listen none --cdn-listen none --console-listen none
export CAIRN_CREDENTIALS=$T/data/credentials.toml
within 60 curl -sf -o /dev/null "http://127.0.0.1:$SWIFT/healthcheck" || exit 99
# Unlike a cgroup, this limit counts untouched stack: 2 MiB for each of up to 128 disk threads. The server has chosen
# its budgets by now, so allow for the stacks.
prlimit --pid "${PID[server]}" --data=$(((512 + 128 * 2) << 20)) || exit 99
for user in busy:alice other:bob; do
    "$CAIRN" user create "$user" --role admin --key "the key of $user" >/dev/null || exit 99
done
python3 - "$SWIFT" "${PID[server]}" <<'PY' || { tail -5 "$T/log/server"; exit 1; }
import collections, http.client, os, re, socket, sys, time

port, pid = map(int, sys.argv[1:])


def call(method, path, body=None, **headers):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    connection.request(method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})
    response = connection.getresponse()
    assert response.status < 300, (method, path, response.status)
    return response


def mebibytes(field):
    return int(re.search(rf"{field}:\s+(\d+)", open(f"/proc/{pid}/status").read())[1]) >> 10


def status(client):
    try:
        return client.recv(12, socket.MSG_PEEK | socket.MSG_DONTWAIT)[9:].decode()
    except BlockingIOError:
        return "in flight"


busy, other = (call("GET", "/auth/v1.0", X_Auth_User=user, X_Auth_Key=f"the key of {user}").headers["X-Auth-Token"]
               for user in ("busy:alice", "other:bob"))
call("PUT", "/v1/AUTH_busy/c", X_Auth_Token=busy)
call("PUT", "/v1/AUTH_other/c", X_Auth_Token=other)
call("PUT", "/v1/AUTH_busy/c/film", os.urandom(32 << 20), X_Auth_Token=busy)
head = f"HTTP/1.1\r\nHost: x\r\nX-Auth-Token: {busy}\r\n"
requests = {
    "downloads": f"GET /v1/AUTH_busy/c/film {head}\r\n".encode(),
    "uploads": f"PUT /v1/AUTH_busy/c/new {head}Content-Length: {100 << 20}\r\n\r\n".encode() + bytes(300_000),
}
for kind, request in requests.items():
    before, clients, slowest = mebibytes("VmRSS"), [], 0.0
    for number in range(2000):
        clients.append(client := socket.socket())
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        client.connect(("127.0.0.1", port))
        client.send(request, socket.MSG_DONTWAIT)
        time.sleep(0.002)
    end = time.time() + 8
    while time.time() < end:
        began, content = time.time(), os.urandom(2 << 20)
        call("PUT", "/v1/AUTH_other/c/o", content, X_Auth_Token=other)
        assert call("GET", "/v1/AUTH_other/c/o", X_Auth_Token=other).read() == content
        slowest = max(slowest, time.time() - began)
        time.sleep(0.5)
    statuses, during = collections.Counter(map(status, clients)), mebibytes("VmRSS")
    for client in clients:
        client.close()
    time.sleep(15)
    after = mebibytes("VmRSS")
    print(f"2,000 slow {kind}: {dict(statuses)}; {before} MiB before, {during} during, {after} after;",
          f"another account's PUT and GET took {slowest:.2f} s at most")
    assert 0 < statuses["503"] < 2000 and set(statuses) <= {"200", "503", "in flight"}
    assert after < during
print(f"peak: {mebibytes('VmHWM')} MiB resident")
assert mebibytes("VmHWM") < 512
PY

"""Runs OpenStack Swift in one process and in the current directory, and prints its storage URL.

It has no authentication, and needs no /etc/swift, memcached or syslog.
"""

import eventlet

eventlet.monkey_patch()

import logging  # noqa: E402
import os  # noqa: E402
import pathlib  # noqa: E402

import eventlet.wsgi  # noqa: E402
from swift.common import http_protocol, ring, utils, wsgi  # noqa: E402

FILTERS = ["copy", "slo", "dlo", "versioned_writes", "symlink"]


def serve(kind, filters):
    sections = "".join(f"[filter:{name}]\nuse = egg:swift#{name}\n" for name in filters)
    config = pathlib.Path(f"{kind}.conf").absolute()
    config.write_text(f"""[DEFAULT]
swift_dir = {os.getcwd()}
devices = {os.getcwd()}
mount_check = false
account_autocreate = true
allow_object_versioning = true
allow_versioned_writes = true
conn_timeout = 60
node_timeout = 60
container_update_timeout = 60
log_level = ERROR
[pipeline:main]
pipeline = {" ".join(filters)} server
[app:server]
use = egg:swift#{kind}
{sections}""")
    listener = eventlet.listen(("127.0.0.1", 0))
    eventlet.spawn(eventlet.wsgi.server, listener, wsgi.loadapp(str(config)), log_output=False, log=utils.NullLogger(),
                   protocol=http_protocol.SwiftHttpProtocol, capitalize_response_headers=False,
                   environ={"swift_owner": True})
    return listener.getsockname()[1]


def main():
    utils.logs.ThreadSafeSysLogHandler = lambda *_, **__: logging.StreamHandler()
    utils.HASH_PATH_SUFFIX = b"test"
    os.mkdir("disk")
    for kind in "account", "container", "object":
        port = serve(kind, [])
        device = {"id": 0, "zone": 0, "region": 0, "ip": "127.0.0.1", "port": port, "device": "disk", "weight": 1}
        ring.RingData([[0, 0]], [device], 31).save(f"{kind}.ring.gz")
    print(f"http://127.0.0.1:{serve('proxy', FILTERS)}/v1/AUTH_main", flush=True)
    eventlet.Event().wait()


if __name__ == "__main__":
    main()

"""Six servers whose list of peers names two sets."""

import contextlib
import shutil
from pathlib import Path

from support.daemon import Daemon, free_addresses
from support.data import content
from support.http import Http
from support.server import Store


def test_servers_are_restored_without_waiting_for_a_takeover(binary: str, tmp_path: Path) -> None:
    addresses = free_addresses(6)
    peers = f"{','.join(addresses[:3])}/{','.join(addresses[3:])}"
    secret = f"{tmp_path}/secret"
    backup = f"{tmp_path}/backup"
    root = Store(binary, f"{tmp_path}/server0/credentials.toml", Http(""))
    root.cli("secret", "new", secret)
    objects = {f"bucket{number}": content(number, 200_000) for number in range(8)}

    def wait_for_both_sets() -> None:
        for server in servers:
            server.ready()
        root.cli("member", "list", "--voters", "6", "--wait", "1m")
        report = root.cli("member", "move", "--wait", "1m")
        assert [len(row["partitions"]) for row in report["sets"]] == [2, 2]
        root.wait_until_healthy()

    with contextlib.ExitStack() as stack:
        servers: list[Daemon] = []
        for number, address in enumerate(addresses):
            data = f"{tmp_path}/server{number}"
            servers.append(Daemon(binary, data, "server", "--data", data, "--secret", secret, "--listen", address,
                                  "--peers", peers, "--partitions", "4", "--swift-listen", "none",
                                  f"--volume={tmp_path}/volume{number}=host{number}.a"))
            stack.callback(servers[-1].kill)
            if len(servers) == 3:
                # Until its volumes name several hosts, 127.0.0.1 is one host, on which a set is refused.
                for server in servers:
                    server.ready()
        wait_for_both_sets()
        for bucket, body in objects.items():
            root.cli("object", "put", "--create-bucket", bucket, "o", "-", data=body)
        root.cli("backup", backup)

        for server in servers:
            server.kill()
            shutil.rmtree(f"{server.name}/meta")
        root.cli("restore", backup, "--data", f"{servers[0].name}/meta", "--address", addresses[0])
        for server in servers:
            server.start(binary)
        servers[0].ready()
        root.cli("recovery", "show", "--wait", "1m")
        root.cli("recovery", "finish")

        wait_for_both_sets()
        for bucket, body in objects.items():
            assert root.run("object", "get", bucket, "o", "-").stdout == body

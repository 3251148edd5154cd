"""The upgrade of a cluster, in the steps of `deploy/docs/operate/upgrades.md`."""

import contextlib
from pathlib import Path

import hashes
from load import ACCOUNT, NativeWriter, SwiftWriter

from support.cluster import Cluster
from support.daemon import Daemon, free_addresses
from support.http import Headers, Http
from support.server import Store
from support.waiting import expect, wait_until
from support.writers import Writer, under_load

USER, KEY = f"{ACCOUNT}:admin", "the key of the load"
ROOT = f"/v1/AUTH_{ACCOUNT}"


class MixedCluster(Cluster):
    """Three metadata nodes, three chunk servers and two gateways of the old release, stopped with `stack`."""

    def __init__(self, old: str, new: str, scratch: str, stack: contextlib.ExitStack, *meta_options: str) -> None:
        super().__init__(old, Path(scratch), stack, free_addresses(3))
        fronts, admins = free_addresses(2), free_addresses(2)
        # The second gateway is the first to get the new release.
        self.root.swift = Http(f"http://{fronts[0]}")
        self.old, self.new = self.root, Store(new, self.root.credentials, Http(f"http://{fronts[1]}"))
        self.new_health = Http(f"http://{admins[1]}")

        founding = ["--peers", self.peers, "--partitions", "2", "--snapshot-log", "1", "--delete-grace", "2s"]
        self.metas = [self.start("meta", address, *founding, *meta_options) for address in self.founders]
        self.chunks = [self.start("chunk", address, *(f"--volume={scratch}/volume{n}{v}=host{n}.{v}" for v in "ab"))
                       for n, address in enumerate(free_addresses(3))]
        self.gateways = [self.start("gateway", fronts[n], "--admin-listen", admins[n]) for n in range(2)]
        # Each must also stop when it is asked to.
        for daemon in self.daemons:
            stack.enter_context(daemon)
        self.create_operator()
        # Writes go on while a chunk server restarts.
        self.old.cli("policy", "set", "HALF", "ec/algo=rs_vand,k=2,m=2", "--default")
        self.old.wait_until_healthy()
        self.token = self.create_swift_admin(ACCOUNT, KEY)

    def replace(self, daemon: Daemon) -> None:
        daemon.replace(self.new.binary)
        daemon.ready()
        self.new.wait_until_healthy()

    def compare_hashes(self, when: str) -> None:
        hashes.compare(self.new, [meta.name for meta in self.metas])
        print(f"{when}: the replicas' hashes are equal", flush=True)

    def writers(self, gateways: list[Http]) -> list[Writer]:
        writers: list[Writer] = []
        for kind, versioned in (("plain", False), ("versions", True)):
            writers.append(SwiftWriter(f"swift-{kind}", versioned, gateways, self.token))
            writers.append(NativeWriter(f"old-{kind}", versioned, self.old))
            writers.append(NativeWriter(f"new-{kind}", versioned, self.new))
        return writers

    def verify(self, writers: list[Writer]) -> None:
        self.compare_hashes("all daemons replaced")
        self.expect_all_ready()
        for writer in writers:
            writer.verify()
            print(f"{writer.name}: as {writer.acknowledged} changes left it; {len(writer.errors)} requests failed")

    def expect_refusal(self, line: str, words: str) -> None:
        done = self.new.run(*line.split())
        expect(done.returncode and words in done.stderr.decode(), f"no refusal with {words!r}: {done}")

    def expect_no_new_features(self) -> None:
        for setting in ("--keep-newest 3", "--versioning paused", "--lock"):
            self.expect_refusal(f"container create early {setting} -a {ACCOUNT}", "cluster upgrade")
        self.expect_refusal(f"container show early -a {ACCOUNT}", "no container")
        self.new.cli("container", "create", "small", "-a", ACCOUNT)
        stored = self.new.cli("object", "put", "small", "o", "-", "-a", ACCOUNT, data=b"small")
        expect(not stored["waiting"], "a cluster that is not raised takes small contents")

    def expect_waiting_gateway(self) -> None:
        gateway = self.gateways[1]
        wait_until("the new gateway names the command", lambda: "cairn cluster upgrade" in gateway.log())
        expect(not gateway.announced(), "the new gateway says that it serves")
        for reply in (self.new_health.ask("GET", "/health/ready"), self.new.swift.ask("GET", ROOT, self.token)):
            expect(reply.status == 503, f"the waiting gateway answers {reply}")

    def expect_old_chunk_servers_to_keep_packs(self) -> None:
        names = ["small", "o", "-a", ACCOUNT]
        expect(self.new.cli("object", "put", *names, "-", data=b"packed")["waiting"], "a small content got chunks")
        wait_until("it is packed", lambda: self.new.cli("object", "locate", *names)["chunks"], pause=0.5)
        for store in (self.new, self.old):
            expect(store.swift.ok("GET", f"{ROOT}/small/o", self.token)[1] == b"packed", "a gateway misreads a pack")

    def begin_slow_drain(self) -> None:
        """Chunk servers of the old release move the first chunks, and are replaced in the middle."""
        self.new.cli("worker", "set", "moves", "--rate", "20KB")
        self.new.cli("volume", "drain", "1")
        wait_until("chunks move", lambda: any(it["per_second"] for it in self.moves()), pause=0.5)

    def moves(self) -> list[dict[str, int]]:
        return [worker for worker in self.new.cli("worker", "list") if worker["worker"] == "moves"]

    def finish_drain(self) -> None:
        self.new.cli("worker", "set", "moves", "--rate", "default")
        self.new.cli("volume", "drain", "1", "--wait", "100s")
        self.new.cli("volume", "remove", "1")
        print("a volume was drained while the chunk servers were replaced", flush=True)

    def fill_for_old_gateway(self) -> None:
        swift, token = self.old.swift, self.token
        swift.ok("PUT", f"{ROOT}/plain", token)
        for container in ("enabled", "paused"):
            swift.ok("PUT", f"{ROOT}/{container}", token | {"X-Versions-Enabled": "true"})
            swift.ok("PUT", f"{ROOT}/{container}/o", token, b"before")
        swift.ok("POST", f"{ROOT}/paused", token | {"X-Versions-Enabled": "false"})

    def expect_old_gateway_to_spare_versions(self) -> None:
        swift, token = self.old.swift, self.token

        def refused(method: str, path: str, headers: Headers) -> None:
            reply = swift.ask(method, f"{ROOT}/{path}", token | headers)
            expect(reply.status == 503, f"the old gateway answers {method} {path} with {reply}")

        for container, other in (("enabled", "false"), ("paused", "true")):
            listing = ["object", "list", container, "--versions", "--properties", "-a", ACCOUNT]
            before = self.new.cli(*listing)
            for method in ("PUT", "POST", "DELETE"):
                refused(method, f"{container}/o", {"X-Object-Meta-By": "old"})
            refused("POST", container, {"X-Versions-Enabled": other})
            expect(self.new.cli(*listing) == before, f"the old gateway changed container {container}")
            expect(swift.ok("GET", f"{ROOT}/{container}/o", token)[1] == b"before", "the old gateway misreads")
        refused("POST", "plain", {"X-Versions-Enabled": "true"})
        for method in ("PUT", "POST", "GET", "DELETE"):
            swift.ok(method, f"{ROOT}/plain/o", token)


def upgrade(old: str, new: str, scratch: str) -> None:
    """every daemon of a cluster is replaced under load"""
    with contextlib.ExitStack() as stack:
        cluster = MixedCluster(old, new, scratch, stack)
        cluster.fill_for_old_gateway()
        gateways = [cluster.old.swift, cluster.new.swift]
        writers = cluster.writers(gateways)

        for count, meta in enumerate(cluster.metas, 1):
            cluster.expect_refusal("cluster upgrade", "older release")
            with under_load(writers):
                meta.arguments += ("--pack-after=1s",)
                cluster.replace(meta)
            cluster.expect_no_new_features()
            cluster.compare_hashes(f"{count} of 3 metadata nodes replaced")

        with under_load(writers):
            gateways.pop()
            cluster.gateways[1].replace(new)
            cluster.expect_waiting_gateway()
            levels = cluster.new.cli("cluster", "upgrade")
            expect(levels["from"] == 0 and levels["to"] > 1, f"the upgrade went {levels}")
            cluster.gateways[1].ready()
            cluster.new_health.ok("GET", "/health/ready")
            gateways[:] = [cluster.new.swift]
            cluster.expect_old_gateway_to_spare_versions()
        print(f"raised to level {levels['to']}: the new gateway waited, the old one spares versions", flush=True)

        cluster.expect_old_chunk_servers_to_keep_packs()

        with under_load(writers):
            cluster.replace(cluster.gateways[0])
            gateways.append(cluster.old.swift)
            cluster.begin_slow_drain()
            for chunk in cluster.chunks:
                cluster.replace(chunk)
            cluster.finish_drain()
        cluster.new.cli("container", "create", "late", "--keep-newest", "3", "--lock", "-a", ACCOUNT)
        cluster.verify(writers)

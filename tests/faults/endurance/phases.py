"""What clients, operators and disks do to a store. Each function is one kind of phase."""

import contextlib
import functools
import shutil
import threading
import time
from collections.abc import Callable
from pathlib import Path

from cpu_quota import cpu_quota
from judge import Judge
from workload import BUCKETS, BURST_CLIENTS, Workload

from support.recording import KIB, MIB, Body, Client, Tally, in_background
from support.waiting import expect, wait_until

Phase = Callable[[Workload, Judge], None]

# After this time, the clients of a burst begin no further request.
BURST_SECONDS = 10


def cold_reads(load: Workload, _: Judge) -> None:
    for clients in (BURST_CLIENTS, load.rng.randint(24, 64)):
        load.store.disks.drop_cache()
        load.burst(clients, Client.get, load.shuffled(load.photos), BURST_SECONDS)


def uploads(load: Workload, _: Judge) -> None:
    load.burst(BURST_CLIENTS, Client.put, load.new_objects(600, 200 * KIB, MIB), BURST_SECONDS)


def backup(load: Workload, _: Judge) -> None:
    """To the disks, these are uploads of about 30 MiB: size and rate are a fifteenth."""
    with load.store.disks.at_rate(10):
        load.burst(BURST_CLIENTS, Client.put, load.new_objects(250, MIB, 3 * MIB), BURST_SECONDS)


def mixed(load: Workload, _: Judge, clients: int = BURST_CLIENTS, max_bytes: int = 3 * MIB) -> None:
    """Cold reads of ranges, beside uploads and overwrites."""
    rng = load.rng
    writes = load.new_objects(clients // 2, 1, max_bytes) + load.new_objects(4 * clients, 1, 16 * KIB)
    reads = [(path, max(0, load.record.objects[path].size - rng.randint(1, max_bytes))) for path in load.photos]
    readers = rng.randint(clients // 4, 3 * clients // 4)
    for path in load.paths_in(rng.choice(BUCKETS))[: clients // 4]:
        writes.append((path, Body.choose(rng, rng.randint(1, max_bytes))))
    load.store.disks.drop_cache()
    reading = in_background(lambda: load.burst(readers, lambda client, read: client.get(*read), reads, BURST_SECONDS))
    load.burst(clients - readers, Client.put, load.shuffled(writes), BURST_SECONDS)
    reading.result()


def paused(load: Workload, judge: Judge) -> None:
    """Downloads and uploads pause during a burst, as media players and bad links do, and continue later."""
    # Longer than a stall may last, and shorter than the idle timeout of an upload.
    pause_seconds = load.rng.uniform(35, 45)

    def upload(client: Client, item: tuple[str, Body]) -> None:
        path, body = item
        with client.counted(), load.record.changing([path]):
            connection = client.send_head("PUT", path, body.size)
            connection.sendall(body.data()[: body.size // 2])
            time.sleep(pause_seconds)
            client.waiting_since = time.monotonic()
            connection.sendall(body.data()[body.size // 2 :])
            response = client.connection.getresponse()
            expect(response.status == 200, f"{response.status} after a pause: {response.read()!r}")
            load.record.acknowledge(path, body)

    def download(path: str) -> None:
        with load.client() as client, client.counted():
            response = client.ask("GET", path)
            resume.wait()
            client.waiting_since = time.monotonic()
            client.compare(path, response)

    resume = threading.Event()
    writes = load.new_objects(10, 2 * MIB, 4 * MIB)
    photos = load.shuffled(load.photos)
    load.store.disks.drop_cache()
    uploading = in_background(lambda: load.burst(len(writes), upload, writes))
    reading = in_background(lambda: load.burst(40, Client.get, photos, BURST_SECONDS))
    time.sleep(load.rng.uniform(0.2, 1))
    players = [in_background(functools.partial(download, path)) for path in load.films]
    reading.result()
    judge.check_small_requests()
    uploading.result()
    resume.set()
    for player in players:
        player.result()


def abandoned(load: Workload, _: Judge) -> None:
    """Clients hang up during transfers. No incomplete upload may appear, or replace an object."""

    def abandon(client: Client, transfer: tuple[str, str, float]) -> None:
        method, path, share = transfer
        length = 2 * MIB if method == "PUT" else 0
        # The server may hang up first, with SlowDown.
        with contextlib.closing(client), contextlib.suppress(ConnectionError):
            client.send_head(method, path, length).sendall(Body(0, int(share * length)).data())
            time.sleep(2 * share)

    kept = load.rng.sample(load.photos, 30)
    requests = [("PUT", path) for path in kept + [path for path, _ in load.new_objects(170, 1, 1)]]
    requests += [("GET", path) for path in load.photos + load.films]
    load.store.disks.drop_cache()
    load.burst(BURST_CLIENTS, abandon, [(*request, load.rng.random()) for request in load.shuffled(requests)])
    load.burst(4, Client.get, kept)


def random_names(load: Workload, _: Judge) -> None:
    """Tiny objects with long names in one bucket make the most work for the metadata."""
    objects = load.new_objects(20_000, 1, 2 * KIB, BUCKETS[:1], name_length=load.rng.randint(200, 1000))
    load.burst(BURST_CLIENTS, Client.put, objects, BURST_SECONDS)


def mass_deletion(load: Workload, _: Judge) -> None:
    """Nine tenths of the objects go, which fragments the packs. The next phase meets the removal of the chunks."""
    load.burst(16, Client.put, load.new_objects(1000, 1, KIB), BURST_SECONDS)
    batches = []
    for bucket in BUCKETS:
        paths = load.paths_in(bucket)
        batches += [paths[first : first + 1000] for first in range(len(paths) // 10, len(paths), 1000)]
    load.burst(16, Client.delete, batches)


def tight_cpu(load: Workload, judge: Judge) -> None:
    cores = load.rng.uniform(0.1, 0.25)
    with contextlib.ExitStack() as stack:
        for server in load.store.servers:
            stack.enter_context(cpu_quota(server.process.pid, cores))
        for _ in range(2):
            mixed(load, judge, max_bytes=512 * KIB)


def rebuild(load: Workload, judge: Judge) -> None:
    """A disk dies, and is replaced by an empty one while clients work."""
    store = load.store
    volume = load.rng.choice([volume for volume in store.cli("volume", "list") if volume["liveness"] == "up"])
    path = Path(volume["standing"]["drive"]["path"])
    # Without this file, the disk looks unmounted.
    (path / "volume.json").unlink()
    judge.check_status_fails("a disk is dead")
    wait_until("the volume is down", lambda: store.cli("cluster", "status")["volumes"]["up"] < len(store.disks.all), 1)
    expect(judge.counters().marked_down, "the judge does not recognise the log line of a volume that is marked down")
    for entry in list(path.iterdir()):
        if entry.is_dir():
            shutil.rmtree(entry)
        else:
            entry.unlink()
    store.cli("volume", "rebuild", str(volume["id"]), "--no-wait")
    mixed(load, judge, clients=32)
    judge.settle("the new disk is in use", lambda status: status["volumes"]["up"] == len(store.disks.all))
    store.cli("cluster", "health", "--require-full-redundancy", "--wait", "3m")


def hung_disks(load: Workload, judge: Judge) -> None:
    """A real stall, as with a hung controller. Status must report it, and the store must recover by itself."""
    writes = load.new_objects(16, MIB, MIB)
    # These uploads may fail.
    tally, load.record.tally = load.record.tally, Tally()
    with load.store.disks.hanging():
        writing = in_background(lambda: load.burst(len(writes), Client.put, writes))
        judge.check_status_fails("all disks hang")
        time.sleep(load.rng.uniform(0, 10))
        judge.require(not load.record.tally.uploads, "an upload was acknowledged although all disks hang")
    writing.result()
    tally.uploads |= load.record.tally.uploads
    load.record.tally = tally
    judge.settle()
    # Gateways cache the state of the volumes for five seconds.
    time.sleep(5)
    judge.settle()


def quiet(load: Workload, judge: Judge) -> None:
    """An idle store is healthy, finishes its background work, and releases files and memory."""
    time.sleep(load.rng.uniform(15, 40))
    judge.settle("deletions and packing end",
                 lambda status: not status["deletions_queued"] and not status["waiting"]["contents"])
    judge.check_rest()
    judge.check_chunks()


def read_all(load: Workload, judge: Judge) -> None:
    load.store.disks.drop_cache()
    judge.read_back(list(load.record.objects))


LOADS: list[Phase] = [cold_reads, uploads, backup, mixed, paused, abandoned, random_names, mass_deletion, tight_cpu]
FAULTS: list[Phase] = [rebuild, hung_disks]

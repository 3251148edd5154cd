"""The life of one server, drawn from a seed. After each event the operator does only the next step of status.

CAIRN_TEST_LIFE_SEEDS=FIRST..END picks other seeds.
"""

import hashlib
import http.client
import itertools
import json
import os
import random
import re
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from support.advice import document, paste
from support.alerts import Receiver
from support.clocks import wrong_clock
from support.mounted_disks import MountedDisks, SystemDisk
from support.renderers import assert_renderers_agree, next_step
from support.store import MIB, Store
from support.waiting import TIMEOUT_SECONDS, wait_until
from support.writers import SIZES, Unanswered, Writer

SEEDS = range(*map(int, os.environ.get("CAIRN_TEST_LIFE_SEEDS", "1..2").split("..")))

# The end of a fault that keeps returning is reported only after up to ten minutes.
ALERT_SECONDS = 700


class EncryptingClient:
    """Needs the secret twice: for its access key, and for its objects."""

    def __init__(self, user, days_off):
        self.user, self.ahead = user, timedelta(days=days_off)

    def send(self, method, target, *more):
        return self.user.send(method, target, *more, at=datetime.now(UTC) + self.ahead)

    def put(self, bucket, name, content):
        try:
            if content is None:
                response = self.send("DELETE", f"/{bucket}/{name}")
            else:
                response = self.send("PUT", f"/{bucket}/{name}", content, {"x-amz-server-side-encryption": "AES256"})
        except (OSError, http.client.HTTPException) as error:
            raise Unanswered(repr(error)) from error
        if response.status >= 300:
            raise Unanswered(str(response))

    def get(self, bucket, name):
        response = self.send("GET", f"/{bucket}/{name}")
        assert response.status in (200, 404), response
        return response.body if response.status == 200 else None


class Overwriter(Writer):
    """Overwrites and deletes a few objects, until a request fails."""

    def step(self):
        size = random.choice([*SIZES, 100, 100, None])
        self.write(self.acknowledged % 4, size and os.urandom(size))

    def work(self):
        while self.attempt(self.step):
            pass


class Life:
    def __init__(self, seed, store, disks, system):
        self.random, self.store, self.disks, self.system = random.Random(seed), store, disks, system
        self.names = map(str, itertools.count())
        # The digest of each object that was acknowledged. Status was healthy after each.
        self.digests = {}
        self.days_off = 0
        # Whether the operator knows of a disk that will not come back, although its path is mounted.
        self.has_new_disks = False
        self.snapshot = Path(store.directory, "snapshot")
        self.list_disks()

    def list_disks(self):
        paths = json.dumps(list(map(str, self.disks.paths)))
        Path(self.store.directory, "cairn.toml").write_text(f"[server]\nvolumes = {paths}\n")

    def put(self, size):
        """Returns whether the store took the object."""
        name, body = next(self.names), self.random.randbytes(size)
        done = subprocess.run([self.store.binary, "object", "put", "--create-bucket", "bucket", name, "-",
                               "--timeout", "50s"], input=body,
                              env=self.store.environment | {"CAIRN_CREDENTIALS": self.store.ready["credentials"]},
                              capture_output=True, timeout=TIMEOUT_SECONDS)
        if done.returncode:
            assert re.search(b"full|space|reserve", done.stderr), done.stderr
            return False
        self.digests[name] = hashlib.sha256(body).digest()
        return True

    def use(self):
        assert self.put(300_000) and self.put(2000)
        name = self.random.choice(list(self.digests))
        self.store.cairn("object", "delete", "bucket", name)
        del self.digests[name]

    def check_objects(self):
        assert {row["name"] for row in self.store.rows("object", "list", "bucket")} == set(self.digests)
        for name, digest in self.digests.items():
            assert hashlib.sha256(self.store.cairn("object", "get", "bucket", name, "-")).digest() == digest

    def status(self):
        """Whether the store is free of problems, its next step, and the commands of that step."""
        status = document(self.store, "status")
        step = next_step(status["verdict"])
        return status["exit_code"] == 0, step, step.split("`")[1::2]

    def follow_status(self):
        def is_done():
            is_healthy, step, commands = self.status()
            self.carry_out(step, commands)
            return is_healthy and not step

        # One step is to wait for up to two minutes, as for the chunks of a rebuild that has found no room.
        wait_until("status has no next step", is_done, pause=0.5, seconds=TIMEOUT_SECONDS + 120)

    def carry_out(self, step, commands):
        away = [path for path in self.disks.paths if path not in self.disks.mounted]
        unplugged = [path for path in away if not self.disks.is_destroyed(path)]
        if step:
            print("  next:", step)
        if unplugged and re.search("bring back|mount its disk", step):
            for path in unplugged:
                self.disks.mount(path)
        elif "bring back" in step and not away and not self.has_new_disks:
            return
        else:
            if re.match(r"add (disks|volumes|\d+ volume)", step):
                self.add_disk()
            if re.search("mount (a new one|new ones)", step):
                for path in away:
                    self.disks.replace(path)
                self.has_new_disks = False
            for command in commands:
                if command.startswith(("cairn volume ", "cairn rebalance")):
                    paste(self.store, command.removeprefix("cairn "))

    def some_disks(self):
        """As many as health says that the store survives."""
        return self.random.sample(self.disks.paths, self.random.randint(1, 2))

    def wait_until_noticed(self, count):
        wait_until("the volumes are down", lambda: self.store.json("cluster", "status")["volumes"]["down"] >= count)

    def add_disk(self):
        self.disks.add()
        self.list_disks()
        self.store.process.send_signal(signal.SIGUSR1)
        count = len(self.disks.paths)
        wait_until("the disk is served", lambda: self.store.json("cluster", "status")["volumes"]["up"] == count)

    def fill(self):
        while self.put(3 * MIB):
            pass
        wait_until("status notices", lambda: self.status() != (True, "", []))

    def unmount_disks(self):
        chosen = self.some_disks()
        for path in chosen:
            self.disks.unmount(path)
        self.wait_until_noticed(len(chosen))

    def lose_disks(self):
        chosen = self.some_disks()
        for path in chosen:
            self.disks.destroy(path)
        self.wait_until_noticed(len(chosen))

    def replace_disk(self):
        """The operator exchanges a disk while the server is off."""
        self.store.stop()
        self.disks.replace(self.random.choice(self.disks.paths))
        self.has_new_disks = True
        self.store.start()
        self.wait_until_noticed(1)

    def shift_mounts(self):
        self.store.stop()
        self.disks.destroy_and_shift(self.random.choice(self.disks.paths[:-1]))
        self.store.start()
        self.wait_until_noticed(1)

    def wait_for_promise(self):
        """Returns the number of data disks that may be lost with the system disk."""
        def promise():
            copies = [it for it in self.store.json("cluster", "health")["warnings"] if it["kind"] == "metadata_copies"]
            return next((it for it in copies if it["lag_millis"] == 0 and it["current"] >= it["needed"] > 0), None)

        return wait_until("health promises to lose no change", promise)["further_disks"]

    def lose_system_disk(self):
        """The disk fails while clients write, and takes the secret with it."""
        lost = self.some_disks()[:self.wait_for_promise()]
        client = EncryptingClient(self.store.user(), self.days_off)
        assert client.send("PUT", "/encrypted").status == 200
        writers = [Overwriter(f"writer{number}", client, ["encrypted"], 0) for number in range(8)]
        with ThreadPoolExecutor(len(writers)) as pool:
            tasks = [pool.submit(writer.work) for writer in writers]
            try:
                wait_until("the clients write", lambda: all(it.acknowledged >= 5 or it.errors for it in writers))
                assert not [error for writer in writers for error in writer.errors]
                self.system.fail()
                wait_until("the server stops", lambda: self.store.process.poll() is not None)
            finally:
                self.store.daemon.kill()
        for task in tasks:
            task.result()
        self.system.replace()
        for path in lost:
            self.disks.destroy(path)
        self.store.start()
        for writer in writers:
            writer.verify()
        self.wait_until_noticed(len(lost))

    def roll_back_system_disk(self):
        self.wait_for_promise()
        self.store.daemon.kill()
        self.system.replace()
        shutil.copytree(self.snapshot, self.store.data, dirs_exist_ok=True)
        self.store.start()

    def stay_off(self):
        self.store.stop()
        self.days_off += self.random.randint(2, 40)
        self.store.environment |= wrong_clock(timedelta(days=self.days_off))
        self.store.start()


@pytest.mark.long
@pytest.mark.needs("mounts", "faketime")
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("count", [6, 24])
def test_a_server_ends_healthy_with_every_object_if_its_operator_follows_status(tmp_path, count, seed):
    store = Store("--partitions", "2", "--volume-silence", "2s", "--delete-grace", "1s", "--pack-after", "1s",
                  "--reserve", "4MiB")
    system = SystemDisk(tmp_path / "image", tmp_path / "data")
    with system, MountedDisks(tmp_path, count, size="24m") as disks, Receiver() as receiver:
        store.options += ["--alert-url", receiver.url]
        store.data = str(system.path)
        store.command = ["server", "--data", store.data]
        life = Life(seed, store, disks, system)
        with store:
            life.use()
            store.stop()
            shutil.copytree(store.data, life.snapshot, ignore=shutil.ignore_patterns("ballast"))
            store.start()
            events = [life.add_disk, life.fill, life.unmount_disks, life.lose_disks, life.replace_disk,
                      life.shift_mounts, life.lose_system_disk, life.roll_back_system_disk, life.stay_off]
            for event in life.random.sample(events, len(events)):
                print(event.__name__)
                event()
                assert_renderers_agree(store, receiver, ALERT_SECONDS)
                life.follow_status()
                assert_renderers_agree(store, receiver, ALERT_SECONDS)
                life.use()
            life.follow_status()
            life.check_objects()
        assert not store.faults()

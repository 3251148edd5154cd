"""A parent with an active client and open files forks eight workers, which store 100 objects each."""

import hashlib
import multiprocessing
import os

import cairn

WORKERS, OBJECTS = 8, 100

box = cairn.Client(account="forks").container("box")
box.create()
large = os.urandom(24 << 20)
box.put("large", large, md5=True)
reader, writer = box.open("large"), box.open("written", "wb")
head = reader.read(1000)
writer.write(large)


def content(name):
    """Every tenth object is too large to be stored inline."""
    return name.encode() * (100_000 if name.endswith("0") else 10)


def work(worker):
    try:
        reader.read()
        raise AssertionError("a child read from its parent's file")
    except ValueError as error:
        assert "before the fork" in str(error)
    reader.close()
    writer.discard()
    for n in range(OBJECTS):
        name = f"made/{worker}/{n}"
        assert box.put(name, content(name), md5=True).md5 == hashlib.md5(content(name)).hexdigest()
        assert box.read(name) == content(name)


workers = [multiprocessing.get_context("fork").Process(target=work, args=[n], daemon=True) for n in range(WORKERS)]
for worker in workers:
    worker.start()
assert head + reader.read() == large
writer.close()
assert box.read("written") == large
for worker in workers:
    worker.join(180)
assert [worker.exitcode for worker in workers] == [0] * WORKERS
print(sum(box.read(entry.name) == content(entry.name) for entry in box.list(prefix="made/")))

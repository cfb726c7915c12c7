"""The samples of a bucket with their data directories."""
# SPDX-License-Identifier: Apache-2.0
#
# `objects.py --write` has written the samples of a server, and `--write-mapping` that of a cluster.
import base64
import io
import itertools
import shutil
import sys
import tarfile
import unittest

from lib import batch
from lib import bucket
from lib import case
from lib import leatd
from lib import tiered
from upgrade import make

sys.path.insert(1, str(make.HERE.parent / "cluster"))
import tiering

KINDS = {"plain": "9", "encrypted": "10"}
FAMILIES = "objects", "ledger"  # the formats 5 and 6, and 7 and 8
BEGAN_MS = 1_798_000_000_000
SETTINGS = {"remote.storage.enable": "true", "local.retention.ms": "1", "retention.ms": "-1"}
MAPPED = make.HERE / "objects-mapping.tar.xz"
START, COPIED, END = 1, 4, 5


def record(number):
    return batch.build([(None, b"%d" % number, ())], BEGAN_MS + number)


class Server(leatd.Server):
    packed = ("data", "bucket")

    def __init__(self, kind, store):
        super().__init__(cores=1)
        key = self.folder / "bucket.key"
        key.write_text("0123456789" * 4)
        self.encryption = leatd.ENCRYPTION if kind == "encrypted" else None
        self.config = store.config(more=f'key_file: "{key}"' if self.encryption else "",
                                   trash=None)

    def format(self):
        return (self.data / "format").read_text().split()[0]


def copy(log, numbers):
    for number in numbers:
        log.append(record(number))
    case.eventually_equal(lambda: log.offset(tiered.EARLIEST_LOCAL), max(numbers) + 1,
                          tiered.WAIT_S)


def populate(store, server):
    """Leaves objects of two epochs, a start, an owner, and one record that is only on the disk."""
    log = tiered.Log("orders", server.start().port)
    with log.client() as client:
        assert client.create_topic(log.name, 1, SETTINGS)[0] == 0
        copy(log, (0, 1))
        assert client.delete_records(log.name, 0, START) == (START, 0)
    case.eventually(lambda: "start-" in " ".join(list(store.objects)), tiered.WAIT_S)
    server.kill()
    shutil.rmtree(server.data)
    server.args = ["--recover", "bucket"]
    server.start()
    copy(log, range(2, COPIED))
    store.fault = lambda *_: 503
    log.append(record(COPIED))


def check(log, end):
    log.sent = {number: record(number) for number in range(end)}
    assert log.offset(tiered.LATEST) == end, log.offset(tiered.LATEST)
    log.check(START)
    case.eventually_equal(lambda: log.offset(BEGAN_MS + 2), 2, tiered.WAIT_S)


def write(kind, store, server):
    populate(store, server)
    server.kill()
    make.save_objects(store, server)
    if server.encryption:
        make.shrink(server)
    make.pack(server, make.HERE / f"{FAMILIES[-1]}-{kind}-killed.tar.xz")


class ObjectsTest(unittest.TestCase):
    def unpack(self, kind, family="objects"):
        store = self.enterContext(bucket.Bucket())
        server = Server(kind, store)
        self.addCleanup(server.close)
        make.unpack(server, f"{family}-{kind}-killed")
        make.load_objects(store, server)
        return server, tiered.Log("orders", server.port)

    def test_the_data_directory_continues(self):
        for (kind, version), family in itertools.product(KINDS.items(), FAMILIES):
            server, log = self.unpack(kind, family)
            server.start()
            check(log, END)
            copy(log, [END])
            self.assertEqual(server.format(), version)
            log.check(START)

    def test_the_bucket_alone_is_restored(self):
        for (kind, version), family in itertools.product(KINDS.items(), FAMILIES):
            server, log = self.unpack(kind, family)
            shutil.rmtree(server.data)
            server.args = ["--recover", "bucket"]
            self.assertEqual(server.start().format(), version)
            check(log, COPIED)


def objects_of(path):
    with tarfile.open(path) as archive:
        return {each.name.removeprefix("bucket/"): archive.extractfile(each).read()
                for each in archive if each.isfile() and each.name.startswith("bucket/")}


class MappingTest(tiering.Case):
    def write(self):
        """Stores the bucket of the plain sample after a cluster has restored it."""
        self.bucket.objects = objects_of(make.HERE / "objects-plain-killed.tar.xz")
        self.quorum.place = lambda count, _: [[1, 2]] * count
        self.recover("1 topic from the bucket")
        with self.bucket.lock, tarfile.open(MAPPED, "w:xz") as archive:
            for key, data in sorted(self.bucket.objects.items()):
                entry = tarfile.TarInfo(f"bucket/{key}")
                entry.size = len(data)
                archive.addfile(entry, io.BytesIO(data))

    def test_a_restored_topic_finds_the_earlier_objects(self):
        self.bucket.objects = objects_of(MAPPED)
        (name,) = [key.split("/")[2] for key in self.bucket.objects if key.endswith("/mapping")]
        topic_id = base64.urlsafe_b64decode(name + "==")
        self.quorum.given_ids["orders"] = topic_id
        self.quorum.place = lambda count, _: [[1, 2]] * count
        self.recover("orders partition 0 is not behind the bucket")  # it has found the mapping
        self.log.sent = {number: record(number) for number in range(COPIED)}
        copy(self.log, [COPIED])
        self.log.check(START)
        self.assertEqual({each.epoch for each in self.log.read(START, END).values()}, {0})


if __name__ == "__main__":
    if sys.argv[1:] == ["--write-mapping"]:
        unittest.main(argv=[sys.argv[0], "MappingTest.write"])
    if sys.argv[1:] != ["--write"]:
        unittest.main()
    for each in KINDS:
        with bucket.Bucket() as mock:
            writer = Server(each, mock)
            try:
                write(each, mock, writer)
            finally:
                writer.close()

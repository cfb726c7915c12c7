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

from lib import bucket
from lib import tiered
from lib.cluster import tiering
from lib.upgrade import make
from lib.upgrade.objects import COPIED
from lib.upgrade.objects import END
from lib.upgrade.objects import START
from lib.upgrade.objects import Server
from lib.upgrade.objects import check
from lib.upgrade.objects import copy
from lib.upgrade.objects import populate
from lib.upgrade.objects import record

KINDS = {"plain": "9", "encrypted": "10"}
FAMILIES = "objects", "ledger"  # the formats 5 and 6, and 7 and 8
MAPPED = make.FOLDER / "objects-mapping.tar.xz"


def write(kind, store, server):
    populate(store, server)
    server.kill()
    make.save_objects(store, server)
    if server.encryption:
        make.shrink(server)
    make.pack(server, make.FOLDER / f"{FAMILIES[-1]}-{kind}-killed.tar.xz")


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
        self.bucket.objects = objects_of(make.FOLDER / "objects-plain-killed.tar.xz")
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

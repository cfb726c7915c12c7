"""A test case with a mock bucket, and servers that copy their records to it."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import tempfile
import unittest

from lib import bucket
from lib import case
from lib import leatd
from lib import raw
from lib import tiered

STORAGE_ERROR = 56


class Case(unittest.TestCase):
    trash = 0

    def setUp(self):
        self.bucket = self.enterContext(bucket.Bucket())
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.more = "timeout_ms: 1000"

    def node(self, *args, **options):
        server = leatd.Server(args, cores=2, **options)
        server.http_port = leatd.free_port()
        server.config = (f"http: 127.0.0.1:{server.http_port}\n"
                         f"{self.bucket.config(more=self.more, trash=self.trash)}")
        self.addCleanup(self.close, server)
        return server

    def close(self, server):
        if case.has_failed(self):
            print(server.tail(), *self.bucket.objects, sep="\n")
        server.close()

    def begin(self, server, name="orders", partitions=1):
        with raw.Client(server.start().port) as client:
            self.assertEqual(client.create_topic(name, partitions, tiered.SETTINGS)[0], 0)
        return tiered.Log(name, server.port)

    def start_blind(self, server):
        """Starts the copy of a stopped server while it cannot see that the bucket is ahead."""
        self.bucket.fault = lambda *_: 403
        self.wait_warning(server.start(), "the bucket fails")
        self.bucket.fault = lambda *_: None
        return server

    def objects(self):
        return sorted(key for key in list(self.bucket.objects) if key.endswith(".v2"))

    def wait_warning(self, server, text):
        case.eventually(lambda: text in tiered.warning(server.http_port), tiered.WAIT_S, 0.05,
                        lambda: tiered.warning(server.http_port))

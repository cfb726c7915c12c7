"""Backs up and uses the data of released versions, and imports the data of a Kafka broker."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import command
from lib import leatd
from lib.seams import contexts
from lib.upgrade import make
from lib.upgrade import streams
from lib.upgrade.make import unpack_kafka


class CopiesTest(contexts.ContextCase):
    def server(self):
        """The records of the samples are older than the default retention."""
        return super().server(settings="log.retention.ms: -1")

    def test_a_backup_of_each_release(self):
        for name in make.samples("streams"):
            with self.subTest(name):
                old, copy = self.server(), leatd.Server(config=make.CONFIG, nats=True)
                self.addCleanup(copy.close)
                make.unpack(old, name)
                done = command.run("", "backup", copy.data, "--data", old.data)
                self.assertEqual(done.code, 0, done)
                self.assertEqual(streams.see(copy.start()),
                                 json.loads((make.FOLDER / f"{name}.json").read_bytes()))

    def test_bound_subjects_of_each_release(self):
        for name in make.samples("kafka"):
            with self.subTest(name):
                server = self.server()
                make.unpack(server, name)
                with server.start().site() as site:
                    site.publish("alarms.fire", "new")
                    self.assertEqual(site.consume("subjects")[-1], (b"alarms.fire", b"new"))

    def test_an_imported_topic_becomes_a_stream(self):
        server = self.server()
        code, printed = leatd.run(["import", unpack_kafka(server), "--data", server.data])
        self.assertEqual(code, 0, printed)
        with server.start().site() as site:
            values = [value for _, value in site.consume("trimmed", 15)]
            site.add_stream("trimmed", metadata={"leat.adopt": "true"})
            self.assertEqual(site.messages("trimmed"), dict(enumerate(values, 16)))

    def test_an_import_of_a_damaged_segment(self):
        server = self.server()
        source = unpack_kafka(server)
        segment = source / f"plain-0/{0:020}.log"
        data = bytearray(segment.read_bytes())
        data[len(data) // 2] ^= 1
        segment.write_bytes(data)
        code, printed = leatd.run(["import", source, "--data", server.data])
        self.assertEqual(code, 1, printed)
        self.assertIn("segments of the broker are damaged", printed)
        self.assertRegex(printed, r"plain-0: \d+ bytes are not complete records and were skipped")
        self.assertEqual(segment.read_bytes(), data)
        with server.start().site() as site:
            self.assertEqual(len(site.consume("plain")), 20)
            self.assertEqual(len(site.consume("settings")), 50)


if __name__ == "__main__":
    unittest.main()

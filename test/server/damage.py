"""Records lost on disk: the server reports their offsets, and consumers stop there."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import re
import struct
import unittest

from lib import api
from lib import batch
from lib import case
from lib import damaged
from lib import flex
from lib import leatd
from lib import raw

DESCRIBE_LOG_DIRS = 35
CORRUPT_MESSAGE = 2
FIRST_LOST = damaged.COUNT - damaged.ZEROED // damaged.SIZE


class DamageTest(unittest.TestCase):

    def setUp(self):
        self.http_port = leatd.free_port()
        self.server = damaged.filled(config=f"http: 127.0.0.1:{self.http_port}\n")
        self.addCleanup(self.server.close)

    def start(self):
        self.server.lines.clear()
        self.server.start()

    def page(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=20)
        try:
            connection.request("GET", path)
            answer = connection.getresponse()
            self.assertEqual(answer.status, 200)
            return answer.read().decode()
        finally:
            connection.close()

    def warning(self):
        answer = json.loads(self.page("/healthz"))
        self.assertEqual(answer["status"], "ok")
        return answer.get("warning")

    def accept(self, first):
        with api.Client(self.server.port) as client:
            answer = client.ask("DeleteRecords", 2, topics=[{"name": damaged.TOPIC, "partitions": [
                {"offset": -2, "loss_first": first, "loss_next": damaged.COUNT}]}])
        self.assertEqual(answer["topics"][0]["partitions"][0]["error_code"], 0)

    def read(self, isolation=0, stops=True):
        """All records as a consumer reads them, up to the damage or the high watermark."""
        found, offset, high = [], 0, 1
        with raw.Client(self.server.port) as client:
            while offset < high:
                body = client.fetch_body(damaged.TOPIC, 0, offset, wait_ms=1000)
                body = body[:16] + struct.pack(">b", isolation) + body[17:]
                code, high, data = client.fetch_answer(client.call(raw.FETCH, 4, body))
                if stops and code == CORRUPT_MESSAGE:
                    return found
                self.assertEqual(code, 0)
                batches = list(batch.split(data))
                self.assertTrue(batches, f"nothing at {offset}, and the log ends at {high}")
                for one in batches:
                    self.assertTrue(one.is_sound())
                    found += range(one.offset, one.offset + one.count)
                    self.assertGreaterEqual(one.offset + one.last_delta, offset)
                    offset = one.offset + one.last_delta + 1
        self.assertEqual((offset, stops), (high, False))
        return found

    def assert_told(self, first):
        """Checks that the log, the health page and the metric report the partition and its
        offsets."""
        words = "records are damaged or missing on disk"
        lines = case.eventually(lambda: [line for line in self.server.lines if words in line],
                                10 * case.SLOWER, what=self.server.tail)
        self.assertIn(f"topic={damaged.TOPIC} partition=0", lines[0])
        words = re.search(rf"{damaged.TOPIC} partition 0 \(offsets (\d+) to (\d+)\)",
                          self.warning())
        self.assertLessEqual(int(words[1]), first)
        self.assertEqual(int(words[2]), damaged.COUNT - 1)
        self.assertRegex(self.page("/metrics"),
                         rf'leat_partition_damaged{{topic="{damaged.TOPIC}",partition="0"}} 1\n')

    def test_zeros_at_the_end(self):
        damaged.zero_end(self.server)
        self.start()
        for isolation in (0, 1):
            found = self.read(isolation)
            self.assertEqual(found, list(range(len(found))))
            self.assertIn(len(found), (FIRST_LOST - 1, FIRST_LOST, FIRST_LOST + 1))
        self.assert_told(len(found))
        self.accept(len(found) + 1)
        self.assertEqual(self.read(), found)
        self.accept(len(found))
        self.assertEqual(self.read(stops=False), found)
        self.assertIsNone(self.warning())
        with raw.Client(self.server.port) as client:
            damaged.produce(client, b"behind it")
        self.assertEqual(self.read(stops=False), found + [damaged.COUNT])

    def test_logs_that_were_given_up(self):
        """The option is needed only once, whether or not the logs are read."""
        damaged.lose_logs(self.server)
        self.start()
        self.assert_told(0)
        self.server.args = []
        for kill in (False, True):
            self.server.lines.clear()
            self.server.restart(kill=kill)
            self.assert_told(0)
        self.assertEqual(self.read(), [])
        self.accept(0)
        self.server.restart(kill=True)
        self.assertEqual(self.read(stops=False), [])

    def test_a_lost_disk_does_not_flood_the_log(self):
        count = 200
        self.server.start()
        with raw.Client(self.server.port) as client:
            self.assertEqual(client.create_topic("wide", count)[0], 0)
            for i in range(count):
                one = batch.build([(None, b"x", ())], 1)
                self.assertEqual(client.produce("wide", i, one)[0], 0)
        self.server.stop()
        damaged.lose_logs(self.server)

        def reported():
            line = r'leat_partition_damaged{topic="wide",partition="(\d+)"} 1\n'
            return sorted(map(int, re.findall(line, self.page("/metrics"))))
        lost = []
        for _ in range(2):
            self.start()
            self.assertTrue(case.eventually(
                lambda: "more partitions have" in self.server.tail(), 10 * case.SLOWER))
            if lost:  # no read is needed to find the damage
                case.eventually_equal(reported, lost, 10 * case.SLOWER)
            # A stop has little time for checkpoints, and the journal keeps the other records.
            with raw.Client(self.server.port) as client:
                lost = [i for i in range(count) if not any(
                    one.count for one in batch.split(client.fetch("wide", i, 0)[2]))]
            case.eventually_equal(reported, lost, 10 * case.SLOWER)
            self.assertLess(len(self.server.lines), 60)
            self.server.args = []
            self.server.stop()

    def test_the_next_start_knows(self):
        """After a restart the damage is reported before any client reads it."""
        damaged.zero_end(self.server)
        self.start()
        found = self.read()
        for kill in (False, True):
            self.server.lines.clear()
            self.server.restart(kill=kill)
            self.assert_told(len(found))

    def test_a_file_that_was_brought_back(self):
        path = damaged.segment(self.server)
        whole = path.read_bytes()
        damaged.zero_end(self.server)
        self.start()
        self.read()
        self.assertTrue(self.warning())
        self.server.stop()
        path.write_bytes(whole)
        self.start()
        case.eventually(lambda: "readable again" in self.server.tail(), 10 * case.SLOWER,
                        what=self.server.tail)
        self.assertTrue(case.eventually(lambda: not self.warning(), 10 * case.SLOWER))
        self.assertEqual(self.read(stops=False), list(range(damaged.COUNT)))

    def test_records_that_are_deleted_are_no_damage(self):
        damaged.zero_end(self.server)
        self.start()
        self.read()
        with raw.Client(self.server.port) as client:
            self.assertEqual(client.delete_records(damaged.TOPIC, 0, damaged.COUNT),
                             (damaged.COUNT, 0))
        self.assertIsNone(self.warning())
        self.assertIn("} 0\n", self.page("/metrics").split("leat_partition_damaged{")[1])
        self.server.lines.clear()
        self.server.restart()
        self.assertIsNone(self.warning())

    def test_clients_can_ask(self):
        """DescribeLogDirs reports damage in tagged fields, which other clients ignore."""
        damaged.zero_end(self.server)
        self.start()
        found = self.read()
        with flex.Client(self.server.port) as client:
            reader = client.ask(DESCRIBE_LOG_DIRS, 2, b"\0" + flex.TAGS)
        reader.take("i")
        tags = {}

        def partition():
            reader.take("iqqb")
            for _ in range(reader.varint()):
                tag, size = reader.varint(), reader.varint()
                tags[tag], = struct.unpack(">q", reader.bytes_of(size))

        def topic():
            name = reader.text()
            reader.values(partition)
            return name

        def folder():
            self.assertEqual(reader.take("h"), 0)
            reader.text()
            return reader.rows(topic)

        self.assertEqual(reader.rows(folder), [[damaged.TOPIC]])
        self.assertEqual(tags, {10000: len(found), 10001: damaged.COUNT})


if __name__ == "__main__":
    unittest.main()

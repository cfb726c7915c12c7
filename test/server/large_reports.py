"""Monitoring pages and system tables with many rows are complete, and take several turns."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import unittest
import urllib.request

from lib import api
from lib import browser
from lib import case
from lib import jetstream
from lib import leatd

TIMEOUT_S = 60 * case.SLOWER
# A step of a report has 128 consumers, so these end before, at and after the end of one.
CONSUMERS = {"A": 128, "B": 0, "C": 900, "D": 1, "E": 900}
NAMES = sorted((stream, f"c{i}") for stream, count in CONSUMERS.items() for i in range(count))


class Case(case.ServerCase):
    settings = ""
    cores = 1

    @classmethod
    def setUpClass(cls):
        cls.http_port = leatd.free_port()
        cls.config = f"http: 127.0.0.1:{cls.http_port}\n{cls.settings}\n"
        cls.serve(nats=True, cores=cls.cores)

    def get(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}{path}",
                                    timeout=TIMEOUT_S) as answer:
            return answer.read().decode()

    def rows(self, query):
        status, text = browser.Client(self.http_port).post("sql", json.dumps({"sql": query}))
        self.assertEqual(status, 200, text)
        return [tuple(json.loads(line).values()) for line in text.splitlines()]

    def turns(self):
        return int(re.search(r"^leat_turns_total (\d+)", self.get("/metrics"), re.M)[1])


class ConsumersTest(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        with jetstream.Client(cls.server.nats_port) as client:
            for stream, count in CONSUMERS.items():
                client.must(f"STREAM.CREATE.{stream}", {"name": stream})
                client.request(stream, "one")
                for first in range(0, count, 100):
                    client.burst([(f"$JS.API.CONSUMER.CREATE.{stream}.c{i}", json.dumps(
                        {"stream_name": stream, "config": {"durable_name": f"c{i}"}}), ())
                        for i in range(first, min(first + 100, count))])

    def test_each_consumer_has_one_row(self):
        account, = json.loads(self.get("/jsz?consumers=1"))["account_details"]
        self.assertEqual([(stream["name"], each["name"]) for stream in account["stream_detail"]
                          for each in stream["consumer_detail"]], NAMES)
        self.assertEqual(self.rows("SELECT name, lag FROM sys.groups ORDER BY 1"),
                         [("/".join(name), 1) for name in NAMES])

    def test_each_consumer_has_one_metric(self):
        self.assertEqual(self.rows(
            "SELECT labels ->> 'stream_name', labels ->> 'consumer_name' FROM sys.metrics "
            "WHERE name = 'nats_consumer_num_pending' AND value = 1 ORDER BY 1, 2"), NAMES)

    def test_consumers_take_turns(self):
        def turns_for(path):
            before = self.turns()
            for _ in range(5):
                self.get(path)
            return (self.turns() - before) / 5
        # Other work only adds turns.
        brief = min(turns_for("/jsz") for _ in range(3))
        self.assertGreater(turns_for("/jsz?consumers=1") - brief, len(NAMES) / 256)


class SpreadConsumersTest(ConsumersTest):
    settings = "core_placement: spread"
    cores = 3


class TopicsTest(Case):
    settings = jetstream.AUTHORIZER

    def test_each_topic_and_acl_has_its_rows(self):
        names = sorted(f"t{i}" for i in range(300))
        with api.Client(self.server.port, TIMEOUT_S) as client:
            topics = [{"name": t, "num_partitions": 1, "replication_factor": 1} for t in names]
            self.assertFalse(browser.error_codes(
                client.ask("CreateTopics", timeout_ms=60000, topics=topics)))
            self.assertFalse(browser.error_codes(client.ask("CreateAcls", creations=[
                {"resource_type": 3, "resource_name": f"g{i}", "resource_pattern_type": 3,
                 "principal": "User:u", "host": "*", "operation": 3, "permission_type": 3}
                for i in range(2500)])))
        for query in ("SELECT topic FROM sys.settings WHERE name = 'retention.ms'",
                      "SELECT name FROM sys.tables WHERE kind = 'topic'"):
            self.assertEqual([name for name, in self.rows(query) if name[0] == "t"], names)
        self.assertEqual(self.rows("SELECT count(*), count(DISTINCT name) FROM sys.acls "
                                   "WHERE user = 'u'"), [(2500, 2500)])


if __name__ == "__main__":
    unittest.main()

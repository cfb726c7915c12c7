"""A sink adds each row to its Iceberg table once while its nodes fail."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import itertools
import json
import os
import random
import signal
import struct
import threading
import unittest

import confluent_kafka

from lib import bucket
from lib import case
from lib import iceberg
from lib import seed
from lib import sql
from lib.cluster import trio

KILLS = int(os.environ.get("LEAT_TABLE_KILLS", "0"))  # at least
CREATE = ("CREATE OR REPLACE SINK lake INTO t WITH (connector = 'iceberg', commit = '10ms') "
          "AS SELECT CAST(n AS INTEGER) AS n{} FROM orders")


class SinkCase(unittest.TestCase):
    user = None

    def setUp(self):
        self.bucket = self.enterContext(bucket.Bucket())
        self.cluster = trio.start(self, cores=1, config=self.bucket.config(),
                                  settings="transaction.state.log.num.partitions=1")
        self.cluster.create_topic("orders", [[1, 2, 3], [2, 3, 1]])
        self.count = 0
        self.define()
        self.send()
        self.wait()

    @property
    def http_port(self):
        return self.cluster.running()[0].http_port

    def table(self):
        return iceberg.Table(self.bucket, "t")

    def readings(self):
        """Returns the rows of the table, by the name of the reader."""
        return {"lib/iceberg.py": self.table().rows()}

    def sql(self, query):
        with contextlib.closing(http.client.HTTPConnection(
                "127.0.0.1", self.http_port, timeout=trio.WAIT_S)) as web:
            web.request("POST", "/api/v1/sql", json.dumps({"sql": query}))
            return sql.Answer(web.getresponse())

    def define(self, more=""):
        create = CREATE.format(more)
        if more:
            create = create.replace("commit", "keep_old_rows = true, commit")
        trio.until(lambda: self.sql(create).status == 200, lambda: self.sql(create).text)

    def status(self):
        return (self.sql("SELECT * FROM sys.queries").rows or [{}])[0]

    def value(self):
        return json.dumps({"n": self.count})

    def send(self):
        producer = confluent_kafka.Producer({
            **case.connect(",".join(node.address for node in self.cluster.running())),
            "enable.idempotence": True})
        producer.produce("orders", self.value(), partition=self.count % 2)
        self.assertEqual(producer.flush(trio.WAIT_S), 0)
        self.count += 1

    def wait(self):
        """Returns the task's node. A node that has just started may not know the sink yet."""
        def current():
            status = self.status()
            return {"state": "running", "records_out": self.count}.items() <= status.items() and (
                status["node"])
        node = self.cluster[case.eventually(current, trio.WAIT_S, 0.05, self.status)]
        self.assertEqual(sorted(row[0] for row in self.table().rows()), [*range(self.count)])
        return node

    def interrupt(self, words, fate):
        """Stops the task's node at its next PUT of such a key, and returns the node."""
        node, first = self.wait(), itertools.count()
        sent, reached = threading.Event(), threading.Event()

        def fault(method, key):
            if method != "PUT" or words not in key or next(first):
                return None
            sent.wait(trio.WAIT_S)
            node.process.send_signal(signal.SIGSTOP)
            reached.set()
            return fate
        self.bucket.fault = fault
        self.send()
        sent.set()
        self.assertTrue(reached.wait(trio.WAIT_S))
        return node


class TablesTest(SinkCase):
    def test_the_node_of_the_task_is_killed_during_a_commit(self):
        chance = random.Random(seed.SEED)
        points = [(".parquet", "lose"), (".json", "close"), (".json", "lose")]
        points += [(chance.choice((".parquet", "manifest-", "snap-", ".json", "version-hint")),
                    chance.choice(("lose", "close"))) for _ in range(KILLS - len(points))]
        for words, fate in points:
            node = self.interrupt(words, fate)
            self.cluster.kill(node)
            self.send()
            self.wait()
            self.cluster.restart(node)
            self.cluster.wait_in_sync()
        self.wait()
        wanted = [(row["n"],) for row in self.sql("SELECT n FROM orders ORDER BY n").rows]
        for reader, rows in self.readings().items():
            self.assertEqual(sorted(rows), wanted, reader)
        trio.until(lambda: not self.table().garbage(), lambda: self.table().garbage())
        for node in self.cluster:
            trio.until(lambda node=node: self.table().metadata["properties"]["leat.cluster"] ==
                       node.get("/v3/clusters")["data"][0]["cluster_id"], lambda: self.table().key)
            trio.until(lambda node=node: self.table().metadata == node.get(
                "/iceberg/v1/namespaces/default/tables/t")["metadata"], lambda: self.table().key)

    def test_a_successor_merges_the_files_while_a_deposed_task_does(self):
        while self.count < 15:
            self.send()
            self.wait()
        node = self.interrupt("merged", None)
        self.cluster.freeze(node)
        self.send()
        self.wait()
        trio.until(lambda: "merged" in str(self.table().files(self.table().snapshots[-1])),
                   lambda: self.table().snapshots[-1])
        self.cluster.thaw(node)
        self.cluster.wait_in_sync()
        self.send()
        self.wait()
        for reader, rows in self.readings().items():
            self.assertEqual(sorted(rows), [(n,) for n in range(self.count)], reader)

    def test_a_deposed_task_continues_after_its_successor_has_changed_the_table(self):
        for words, more in (("snap-", ", _offset"), (".parquet", ", _offset, _timestamp")):
            node = self.interrupt(words, None)
            self.cluster.freeze(node)
            self.define(more)
            self.send()
            self.wait()
            self.cluster.thaw(node)
            self.cluster.wait_in_sync()
            self.send()
            self.wait()
            self.assertEqual([field["name"] for field in self.table().fields],
                             f"n{more}".split(", "))


class PartitionsTest(SinkCase):
    def define(self, more=""):
        create = CREATE.format(", CAST(day AS DATE) AS day").replace(
            "commit", "partition_by = 'day(day)', commit")
        trio.until(lambda: self.sql(create).status == 200, lambda: self.sql(create).text)

    def value(self):
        return json.dumps({"n": self.count, "day": f"1970-01-0{self.count + 1}"})

    def test_another_node_appends_a_chosen_file_to_its_partition(self):
        self.cluster.kill(self.interrupt("manifest-", "close"))
        self.send()
        self.wait()
        table = self.table()
        self.assertEqual([file["partition"] for file in table.files(table.snapshots[-1])],
                         [{"leat_day_2": day} for day in range(3)])


class SchemasTest(SinkCase):
    """Each record has an Avro schema with one more field."""

    def value(self):
        schema = {"type": "record", "name": "R", "fields": [
            {"name": f"f{i}", "type": "int", "default": 0} for i in range(self.count + 1)]}

        def register():
            with contextlib.closing(http.client.HTTPConnection(
                    "127.0.0.1", self.http_port, timeout=trio.WAIT_S)) as web:
                web.request("POST", "/subjects/orders-value/versions",
                            json.dumps({"schema": json.dumps(schema)}),
                            {"Content-Type": "application/json"})
                return json.load(web.getresponse()).get("id")
        head = struct.pack(">bi", 0, case.eventually(register, trio.WAIT_S))
        return head + bytes([2 * self.count] * (self.count + 1))

    def define(self, more=""):
        self.value()
        create = CREATE.replace("CAST(n AS INTEGER) AS n{}", "*")
        trio.until(lambda: self.sql(create).status == 200, lambda: self.sql(create).text)

    def test_another_node_takes_over_while_a_column_is_added(self):
        # The first PUT tests the bucket before the new plan is stored, and the other follows that.
        for words, is_killed in (("", True), (".json", True), (".json", False)):
            node = self.interrupt(words, "close" if is_killed else None)
            (self.cluster.kill if is_killed else self.cluster.freeze)(node)
            self.send()
            self.wait()
            (self.cluster.restart if is_killed else self.cluster.thaw)(node)
            self.cluster.wait_in_sync()
        self.send()
        self.wait()
        self.assertEqual(sorted(self.table().rows()), [
            (n,) * (n + 1) + (None,) * (self.count - n - 1) for n in range(self.count)])


if __name__ == "__main__":
    unittest.main()

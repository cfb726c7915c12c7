"""Continuous queries read and write replicated streams, also of an account."""
# SPDX-License-Identifier: Apache-2.0
import base64
import concurrent.futures
import contextlib
import http.client
import json
import threading
import unittest

from lib import copies
from lib import jetstream
from lib.cluster import trio

CONFIG = """accounts { SHOP { jetstream: enabled, users: [ { user: alice, password: a } ] } }
authorization { users: [ { user: gus, password: g } ] }
kafka { anonymous: true }
"""
SETTINGS = "transaction.state.log.num.partitions=1"


class StreamQueriesTest(unittest.TestCase):
    def setUp(self):
        self.cluster = trio.start(self, cores=2, config=CONFIG, settings=SETTINGS)

    def sql(self, user, query, node=0):
        login = base64.b64encode(f"{user}:{user[0]}".encode()).decode()
        with contextlib.closing(http.client.HTTPConnection(
                "127.0.0.1", self.cluster.running()[node].http_port, timeout=trio.WAIT_S)) as web:
            web.request("POST", "/api/v1/sql", json.dumps({"sql": query}),
                        {"Authorization": f"Basic {login}", "Content-Type": "application/json"})
            response = web.getresponse()
            return response.status, response.read()

    def client(self, user):
        client = self.enterContext(contextlib.closing(jetstream.Client(
            self.cluster.running()[-1].nats_port, timeout_s=trio.WAIT_S,
            **{"user": user, "pass": user[0]})))
        trio.until(lambda: "error" not in client.api("INFO"))
        return client

    def copy_across_failovers(self, user, victims):
        for name in ("SRC", "DST"):
            self.client(user).must(f"STREAM.CREATE.{name}", {
                "name": name, "subjects": [f"{name.lower()}.>"], "num_replicas": 3})
        texts = []
        for victim in (None, *victims):
            if victim:
                self.cluster.kill(victim)
            client = self.client(user)
            for text in [f'{{"n":{len(texts) + i}}}' for i in range(5)]:
                trio.until(lambda c=client, t=text: b'"seq"' in (
                    data := c.request("src.x", t, [("Nats-Msg-Id", t)]).data)
                           and b'"error"' not in data)
                texts.append(text)
            if victim:
                self.cluster.restart(victim)
                self.cluster.wait_in_sync()
            else:
                statement = "CREATE SINK copying INTO DST AS SELECT n FROM SRC"
                trio.until(lambda s=statement: self.sql(user, s)[0] == 200,
                           lambda s=statement: self.sql(user, s))
        copies.wait_for(self.client(user), "DST", messages=len(texts))
        self.assertEqual(copies.contents(self.client(user), "DST"), dict(enumerate(texts, 1)))

    def test_each_row_is_written_once_while_every_node_fails_in_turn(self):
        self.copy_across_failovers("gus", (1, 2, 3))

    def test_the_query_of_an_account(self):
        self.copy_across_failovers("alice", (1,))

    def test_no_node_reports_a_pause_after_it_has_resumed_the_query(self):
        def is_paused(node):
            status, body = self.sql("gus", "SELECT state FROM sys.queries", node)
            self.assertEqual(status, 200, body)
            return b"paused" in body
        self.copy_across_failovers("gus", ())
        for node in range(3):
            self.assertEqual(self.sql("gus", "ALTER SINK copying PAUSE", node)[0], 200)
            self.assertTrue(is_paused(node))
            self.assertEqual(self.sql("gus", "ALTER SINK copying RESUME", node)[0], 200)
            self.assertFalse(is_paused(node))

    def test_no_node_reports_a_pause_while_another_drops_the_view(self):
        # The controller deletes the first topic of the view, and holds back the others.
        def hold(request):
            deleted.append(request)
            controller.changed.wait_for(lambda: len(deleted) == 1 or is_released.is_set())
            return delete(request)

        def release():
            with controller.changed:
                is_released.set()
                controller.changed.notify_all()

        def wait_all(state):
            for node in range(3):
                trio.until(lambda node=node: state in self.sql(
                    "gus", "SELECT state FROM sys.queries", node)[1])
        controller, is_released, deleted = self.cluster.controller, threading.Event(), []
        delete, controller.on_deletetopics = controller.on_deletetopics, hold
        self.addCleanup(release)
        self.cluster.create_topic("orders", [[1]])
        create = "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM orders"
        for dropper in range(3):
            is_released.clear()
            deleted.clear()
            trio.until(lambda: self.sql("gus", create)[0] == 200, lambda: self.sql("gus", create))
            wait_all(b"running")
            with concurrent.futures.ThreadPoolExecutor() as pool:
                drop = pool.submit(self.sql, "gus", "DROP MATERIALIZED VIEW total", dropper)
                trio.until(lambda: len(deleted) > 1)
                wait_all(b"dropping")
                release()
                self.assertEqual(drop.result()[0], 200)
        self.assertNotIn("is paused", "".join(line for node in self.cluster for line in node.lines))


class GrowthTest(unittest.TestCase):
    def test_the_topics_of_queries_gain_replicas_on_later_nodes(self):
        def sql(query):
            return StreamQueriesTest.sql(self, "gus", query)

        def own():
            return [each for (topic, _), each in cluster.partitions().items()
                    if topic.startswith("__queries")]
        cluster = self.cluster = trio.start(
            self, count=1, routes=False, jetstream=False, cores=1, config=CONFIG,
            settings=f"{SETTINGS}\ntransaction.state.log.replication.factor=1\n"
                     "transaction.state.log.min.isr=1")
        cluster.create_topic("orders", [[1]])
        create = "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM orders"
        trio.until(lambda: sql(create)[0] == 200, lambda: sql(create))
        self.assertEqual([each.replicas for each in own()], [[1], [1]])
        for count in 2, 3:
            cluster.add()
            trio.until(lambda count=count: all(len(each.isr) == count for each in own()), own)
        trio.until(lambda: all(cluster.controller.setting(each.topic, "min.insync.replicas") == "2"
                               for each in own()))
        cluster.wipe(1)
        trio.until(lambda: b"total" in sql("SELECT name FROM sys.queries")[1])


if __name__ == "__main__":
    unittest.main()

"""SQL, the console API and the system tables read the cluster's topics from any one node."""
# SPDX-License-Identifier: Apache-2.0
import json
import threading
import time
import unittest

from lib import api
from lib import batch
from lib import case
from lib import controller
from lib import leader
from lib import leatd
from lib import measure
from lib.cluster.queries import Case
from lib.cluster.queries import Controllers
from lib.cluster.queries import topic

READ, DESCRIBE = 3, 8  # ACL operations
NOT_LEADER = 6
OFFSETS = b"offsets".ljust(16, b"\2")


class TwoNodesTest(Case):
    """Two nodes, each leading one partition of a topic."""

    def setUp(self):
        self.controller = Controllers()
        self.addCleanup(self.controller.close)
        self.here, self.there = self.node(), self.node(node=8)
        for each in (self.here, self.there):
            each.start()
        self.wait_running(self.here, self.there)
        self.topic_id = b"\5" * 16
        self.controller.add(*topic("orders", self.topic_id, 7, 8))
        self.clients = [api.Client(each.port) for each in (self.here, self.there)]
        for each in self.clients:
            self.addCleanup(each.close)

    def write(self, partition, *values, at_ms=1000, **more):
        """Writes records with keys k0, k1, ..., one second apart."""
        records = [(b"k%d" % i, value, ()) for i, value in enumerate(values)]
        data = batch.build(records, at_ms, **more)

        def produce():
            wanted = {"topic_id": self.topic_id,
                      "partition_data": [{"index": partition, "records": data}]}
            answer = self.clients[partition].ask("Produce", 13, acks=-1, timeout_ms=10000,
                                                 topic_data=[wanted])
            part = answer["responses"][0]["partition_responses"][0]
            return None if part["error_code"] else (part["base_offset"],)
        done = case.eventually(produce, 20 * leatd.SLOWER)
        self.assertTrue(done)
        return done[0]

    def test_both_nodes_see_the_same(self):
        self.write(0, b'{"id":1,"name":"a"}', b'{"id":2,"name":"b"}')
        self.write(1, b'{"id":3,"name":"c"}', at_ms=2000)
        self.write(1, b'{"id":4,"name":"d"}', at_ms=3000)
        for node in (self.here, self.there):
            self.assertEqual(
                node.rows("SELECT _partition, _offset, id, name FROM orders ORDER BY id"),
                [(0, 0, 1, "a"), (0, 1, 2, "b"), (1, 0, 3, "c"), (1, 1, 4, "d")])
            self.assertEqual(node.rows("SELECT count(*) FROM orders"), [(4,)])
            self.assertEqual(node.rows("SELECT id FROM orders WHERE _timestamp >= 3000"), [(4,)])
            self.assertEqual(node.rows("SELECT id FROM orders WHERE _partition = 1 "
                                       "AND _offset > 0"), [(4,)])
            self.assertEqual(node.rows("SELECT id FROM orders ORDER BY _offset DESC, _partition "
                                       "LIMIT 2"), [(2,), (4,)])
            self.assertEqual(node.rows("SELECT id FROM orders ORDER BY _timestamp DESC LIMIT 2"),
                             [(4,), (3,)])
            self.assertEqual(node.rows(
                "SELECT partition, leader, start_offset, end_offset, replicas, isr "
                "FROM sys.partitions WHERE topic = 'orders'"),
                [(0, 7, 0, 2, "[7]", "[7]"), (1, 8, 0, 2, "[8]", "[8]")])
            self.assertEqual(node.rows("SELECT partitions, records, written, cluster "
                                       "FROM sys.topics WHERE name = 'orders'"), [(2, 4, 4, 1)])
        sizes = "SELECT partition, size FROM sys.partitions WHERE topic = 'orders'"
        self.assertEqual(self.here.rows(sizes), self.there.rows(sizes))
        self.assertTrue(all(size > 100 for _, size in self.here.rows(sizes)))
        self.assertEqual(
            self.here.rows("SELECT size FROM sys.topics WHERE name = 'orders'"),
            self.here.rows("SELECT sum(size) FROM sys.partitions WHERE topic = 'orders'"))

    def test_publishing_and_following(self):
        self.write(0, b"first")
        self.write(1, b"first")
        connection = self.here.connect()
        self.addCleanup(connection.close)
        connection.request("POST", "/api/v1/sql", json.dumps(
            {"sql": "SELECT _partition, _offset, _value, _headers FROM orders EMIT CHANGES",
             "stats": True}), {"Content-Type": "application/json"})
        changes = connection.getresponse()
        self.assertIn(b"@columns", changes.readline())
        places = set()
        for i in range(8):
            status, answer = self.here.post("/api/v1/publish", b"v%d" % i, topic="orders",
                                            key=f"key{i}", headers="a:b")
            self.assertEqual(status, 200, answer)
            found = json.loads(changes.readline())
            self.assertEqual(found, {"_partition": answer[0]["partition"],
                                     "_offset": answer[0]["offset"], "_value": f"v{i}",
                                     "_headers": '{"a":"b"}'})
            places.add(answer[0]["partition"])
        self.assertEqual(places, {0, 1})
        self.assertEqual(self.here.post("/api/v1/publish", b"x", topic="nothing")[0], 404)

    def test_topics_are_made(self):
        """Topics are created and deleted through the controllers."""
        self.assertEqual(self.here.post("/api/v1/topics/create", "", topic="made", partitions=2),
                         (200, [{}]))
        self.assertEqual(self.here.rows("SELECT partitions, cluster FROM sys.topics "
                                        "WHERE name = 'made'"), [(2, 1)])
        status, answer = self.here.post("/api/v1/topics/create", "", topic="made")
        self.assertEqual((status, answer[0]["error"]["message"]),
                         (409, "A topic with this name already exists."))
        self.assertEqual(self.here.post("/api/v1/topics/delete", "", topic="made"), (200, [{}]))
        self.assertEqual(self.here.rows("SELECT name FROM sys.topics WHERE name = 'made'"), [])
        self.assertEqual([name for name, _, _ in self.controller.envelopes],
                         ["CreateTopics", "DeleteTopics"])
        self.assertEqual(self.here.post("/api/v1/topics/delete", "", topic="made")[0], 404)

    def test_topics_are_not_deleted(self):
        """The controllers' refusal is passed on; requests for internal topics are not forwarded."""
        self.controller.add(*topic("__consumer_offsets", OFFSETS, 7), *topic("kept", b"k" * 16, 7))
        self.controller.on_deletetopics = lambda request: {"responses": [
            {"topic_id": each["topic_id"], "error_code": 73, "error_message": "Not here."}
            for each in request["topics"]]}
        self.assertTrue(case.eventually(lambda: self.here.rows(
            "SELECT count(*) FROM sys.topics WHERE name IN ('kept', '__consumer_offsets')") ==
            [(2,)], 10))
        for name, words in (("kept", "Not here."),
                            ("__consumer_offsets", "internal topics cannot be deleted")):
            status, answer = self.here.post("/api/v1/topics/delete", "", topic=name)
            self.assertEqual((status, answer[0]["error"]["message"]), (400, words))

    def test_groups(self):
        """Reports the lag of a locally coordinated group on partitions that other nodes lead."""
        self.controller.add(*topic("__consumer_offsets", OFFSETS, 7))
        self.write(0, b"a", b"b", b"c")
        self.write(1, b"a", b"b")

        def commit():
            answer = self.clients[0].ask(
                "OffsetCommit", 9, group_id="g", generation_id_or_member_epoch=-1, topics=[
                    {"name": "orders", "partitions": [{"partition_index": i, "committed_offset": 1}
                                                      for i in range(2)]}])
            return answer["topics"][0]["partitions"][0]["error_code"] == 0
        self.assertTrue(case.eventually(commit, 20 * leatd.SLOWER))
        self.assertEqual(self.here.rows("SELECT name, lag FROM sys.groups"), [("g", 3)])
        self.assertEqual(
            self.here.rows("SELECT partition, committed, end_offset, lag FROM sys.lag"),
            [(0, 1, 3, 2), (1, 1, 2, 1)])
        groups = "SELECT name, type, state, members, lag FROM sys.groups"
        lag = "SELECT group_name, topic, partition, committed, end_offset, lag FROM sys.lag"
        for query in (groups, lag):  # the other node queries the coordinator
            self.assertEqual(self.there.rows(query), self.here.rows(query))
        why = self.here.why("g")
        self.assertEqual((why["reason"], why["lag"]), ("no-members", 3), why)
        self.assertEqual(self.there.why("g"), why)
        self.assertEqual(self.here.post("/api/v1/groups/offsets", b"1 2", group="g",
                                        topic="orders")[0], 200)
        self.assertEqual(self.here.rows("SELECT lag FROM sys.lag"), [(2,), (0,)])
        self.assertEqual(self.there.post("/api/v1/groups/offsets", b"0 3", group="g",
                                         topic="orders")[0], 200)
        self.assertEqual(self.here.rows("SELECT lag FROM sys.lag"), [(0,), (0,)])
        beat = self.clients[0].ask(
            "ConsumerGroupHeartbeat", 1, group_id="new", member_id="m", rebalance_timeout_ms=60000,
            subscribed_topic_names=["orders"], topic_partitions=[])
        self.assertEqual(beat["error_code"], 0, beat)
        for node in (self.here, self.there):  # partitions without a commit have lag, too
            self.assertEqual(node.rows(f"{lag} WHERE group_name = 'new' ORDER BY partition"),
                             [("new", "orders", 0, None, 3, 3), ("new", "orders", 1, None, 2, 2)])
        self.here.kill()
        status, lines = self.there.post("/api/v1/sql", json.dumps(
            {"sql": "SELECT name FROM sys.groups", "stats": True}))
        self.assertEqual((status, len(lines)), (200, 2), lines)
        self.assertIn("Groups that broker 7 coordinates are missing", lines[-1]["@end"]["note"])

    def test_a_node_that_goes(self):
        self.write(0, b"a")
        self.write(1, b"b")
        self.assertEqual(self.here.rows("SELECT _value FROM orders"), [("a",), ("b",)])
        self.there.kill()
        self.assertIn("Partition 1 of the topic cannot be read: its leader, broker 8, does not "
                      "respond.", self.here.error("SELECT _value FROM orders"))
        self.assertEqual(self.here.rows("SELECT records, size FROM sys.topics "
                                        "WHERE name = 'orders'"), [(None, None)])


class PlayedLeaderTest(Case):
    """A mock broker leads the topic's only partition."""

    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(self.controller.close)
        self.leader = leader.Leader()
        self.addCleanup(self.leader.close)
        self.controller.add_broker(self.leader.port)
        self.controller.assign(1, 2)
        self.member = self.node()

    def start(self):
        self.member.start()
        self.wait_running(self.member)

    def values(self, more=""):
        return [value for value, in self.member.rows(f"SELECT _value FROM assigned {more}")]

    def write_in_transaction(self, producer, *values):
        offset = self.leader.end
        data = batch.build([(None, value, ()) for value in values], 1000, offset=offset,
                           epoch=0, attributes=0x10, producer_id=producer, producer_epoch=0,
                           sequence=0)
        self.leader.batches.append((offset, offset + len(values), 0, data))

    def end_transaction(self, producer, is_committed):
        offset = self.leader.end
        data = batch.build([(b"\0\0\0" + bytes([is_committed]), bytes(6), ())], 1000,
                           offset=offset, epoch=0, attributes=0x30, producer_id=producer,
                           producer_epoch=0)
        self.leader.batches.append((offset, offset + 1, 0, data))

    def test_what_is_committed(self):
        self.leader.write(b"a")
        self.write_in_transaction(5, b"lost")
        self.write_in_transaction(6, b"b")
        self.end_transaction(5, False)
        self.end_transaction(6, True)
        self.write_in_transaction(5, b"c")
        self.end_transaction(5, True)
        self.leader.write(b"d")
        self.leader.aborted = [{"producer_id": 5, "first_offset": 1}]
        self.leader.stable = self.leader.end
        self.write_in_transaction(7, b"open")
        self.start()
        self.assertEqual(self.values(), ["a", "b", "c", "d"])
        self.assertEqual(self.values("ORDER BY _offset DESC"), ["d", "c", "b", "a"])
        self.assertEqual(self.member.rows("SELECT count(*) FROM assigned"), [(4,)])

    def test_a_large_topic(self):
        """The read takes several fetches, and batches include records outside the range."""
        for first in range(0, 5000, 500):
            self.leader.write(*(b"%d %s" % (i, b"x" * 100) for i in range(first, first + 500)))
        self.start()
        self.assertEqual(self.member.rows("SELECT count(*), min(_offset), max(_offset), "
                                          "count(DISTINCT _value) FROM assigned"),
                         [(5000, 0, 4999, 5000)])
        self.assertEqual(self.member.rows(
            "SELECT _offset FROM assigned WHERE _offset > 4997 ORDER BY _offset"),
            [(4998,), (4999,)])
        self.leader.forget(9)
        self.assertEqual(self.member.rows("SELECT count(*) FROM assigned"), [(500,)])

    def test_a_new_leader_does_not_know_yet(self):
        """The other in-sync replica never fetches, so the high watermark is unknown."""
        self.leader.write(b"a")
        self.leader.write(b"b")
        self.leader.high = 1
        self.controller.assign(1, 7, isr=[1, 7])
        self.start()
        self.assertEqual(self.values(), ["a", "b"])
        self.assertTrue(case.eventually(lambda: (2, 0) in self.leader.asked, 10))
        self.controller.assign(7, 1, epoch=1, isr=[7, 1])
        self.assertTrue(case.eventually(lambda: self.member.rows(
            "SELECT leader, end_offset FROM sys.partitions WHERE topic = 'assigned'") ==
            [(7, -1)], 10))
        self.assertEqual(self.member.error("SELECT count(*) FROM assigned"),
                         "Partition 0 of the topic cannot be read: this node is its leader but "
                         "does not yet know which records are committed.")

    def test_leaders_change(self):
        self.leader.write(b"a")
        self.start()
        self.leader.fetch_errors = [NOT_LEADER] * 5
        self.assertEqual(self.values(), ["a"])
        self.controller.assign(-1, 1, 2, epoch=1)
        self.assertTrue(case.eventually(lambda: self.member.rows(
            "SELECT leader FROM sys.partitions WHERE topic = 'assigned'") == [(-1,)], 10))
        began = time.monotonic()
        self.assertEqual(self.member.error("SELECT * FROM assigned"),
                         "Partition 0 of the topic cannot be read: it has no leader.")
        measure.below(time.monotonic() - began, 10 * leatd.SLOWER, "seconds until the error")

    def test_a_query_without_an_answer_is_cancelled(self):
        """The leader accepts the request and never responds."""
        self.leader.write(b"a")
        self.start()
        self.assertEqual(self.values(), ["a"])
        asked = threading.Event()
        goes_on = threading.Event()
        self.addCleanup(goes_on.set)

        def silent(_):
            asked.set()
            self.leader.changed.release()
            goes_on.wait(30)
            self.leader.changed.acquire()
            raise OSError
        self.leader.on_listoffsets = silent
        connection = self.member.connect()
        connection.request("POST", "/api/v1/sql", json.dumps({"sql": "SELECT * FROM assigned"}),
                           {"Content-Type": "application/json"})
        self.assertTrue(asked.wait(10))
        connection.close()
        began = time.monotonic()
        self.assertEqual(self.member.stop(), 0, self.member.tail())
        measure.below(time.monotonic() - began, 3 * leatd.SLOWER, "seconds of the stop")

    def test_a_coordinator_that_has_restarted_is_not_waited_for(self):
        """A broker that loses power never responds and does not close the connection."""
        self.controller.add(*topic("__consumer_offsets", OFFSETS, 1))
        self.leader.VERSIONS = {**self.leader.VERSIONS, "ListGroups": (0, 5)}
        goes_on = threading.Event()
        self.addCleanup(goes_on.set)

        def silent(_):
            self.leader.changed.release()
            self.controller.add_broker(self.leader.port, epoch=2)
            goes_on.wait(30)
            self.leader.changed.acquire()
            raise OSError
        self.leader.on_listgroups = silent
        self.start()
        _, lines = self.member.post("/api/v1/sql", json.dumps(
            {"sql": "SELECT name FROM sys.groups", "stats": True}))
        self.assertIn("it has restarted", lines[-1]["@end"]["note"])

    def test_the_clusters_acls_hold(self):
        self.member.write(f"127.0.0.1:{self.controller.port}", "broker", 7, "authorizer.class.name="
                          "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        self.leader.write(b"a")
        self.start()
        self.assertEqual(self.member.sql("SELECT * FROM assigned")[0], 403)
        self.assertEqual(self.member.rows("SELECT name FROM sys.topics"), [])
        self.controller.add(controller.record(
            18, "access_control_entry", 0, id=bytes(16), resource_type=2, resource_name="assigned",
            pattern_type=3, principal="User:ANONYMOUS", host="*", operation=READ,
            permission_type=3))
        self.assertTrue(case.eventually(lambda: self.member.sql("SELECT 1 FROM assigned")[0] == 200,
                                        10))
        self.assertEqual(self.values(), ["a"])
        self.assertEqual(self.member.rows("SELECT name FROM sys.topics"), [("assigned",)])
        self.assertEqual(self.member.post("/api/v1/publish", b"x", topic="assigned")[0], 403)


if __name__ == "__main__":
    unittest.main()

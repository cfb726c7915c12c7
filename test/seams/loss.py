"""Every reader stops at damaged records until their loss is accepted, also in a cluster."""
# SPDX-License-Identifier: Apache-2.0
import json
import time
import unittest

from lib import batch
from lib import case
from lib import command
from lib import dead_letters
from lib.cluster import trio
from lib.seams import capabilities
from lib.seams import contexts

CORRUPT_MESSAGE = 2
PAY = "leat topic accept-loss pay 1-1 -p 0"
RIGHTS = "leat topic accept-loss KV_rights 1-1 -p 0"
START_MS = int(time.time() * 1000)
BOB = "$KV.rights.bob"


def spoil(server, mark=b"victim"):
    """Swaps the case of the mark in the records of a stopped server."""
    paths = [path for path in server.data.glob("logs/*/*.log") if mark in path.read_bytes()]
    assert paths
    for path in paths:
        path.write_bytes(path.read_bytes().replace(mark, mark.swapcase()))


class Readers:
    """self.owner has the only replica. The test reads and accepts through self.front."""

    def site(self, node):
        return self.enterContext(capabilities.Site(node.port, node.nats_port, node.http_port))

    def leat(self, line, code=command.OK):
        done = command.run(self.front.address, *line.removeprefix("leat ").split())
        self.assertEqual(done.code, code, done)
        return done.out + done.err

    def until(self, check):
        return case.eventually(check, capabilities.TIMEOUT_S)

    def sql(self, query):
        """Returns the rows or the error as text."""
        with self.site(self.front) as site:
            try:
                return str(site.sql(query))
            except AssertionError as error:
                return str(error)

    def test_a_topic(self):
        self.create("pay")
        site = self.site(self.owner)
        for number, value in enumerate((b'{"v":10}', b'{"v":2000,"m":"victim"}', b'{"v":30}'), 1):
            data = batch.build([(None, value, ())], START_MS + number)
            self.assertEqual(site.kafka.produce("pay", 0, data)[0], 0)
        self.restart(spoil)
        site = self.site(self.owner)
        self.until(lambda: site.kafka.fetch("pay", 0, 1)[0] == CORRUPT_MESSAGE)
        self.until(lambda: PAY in self.owner.tail())
        self.assertEqual(site.kafka.list_offset("pay", 0, START_MS + 2)[0], CORRUPT_MESSAGE)
        self.assertIn(PAY, self.sql("SELECT sum(v) FROM pay"))
        self.assertIn("topic accept-loss pay -p 0", self.leat("consume pay -e", command.FAILED))

        # Other records stay readable, and writes continue.
        site.produce("pay", (None, b'{"v":5}'))
        self.assertEqual(len(site.consume("pay", 2)), 2)
        self.assertEqual(self.sql("SELECT sum(v) FROM pay WHERE _offset > 1"), "[[35]]")
        self.assertNotIn("error", self.sql(
            "CREATE MATERIALIZED VIEW total AS SELECT sum(_value ->> '$.v') AS n FROM pay"))
        self.until(lambda: PAY in self.sql("SELECT reason FROM sys.queries"))

        self.leat("topic accept-loss pay 7-9 -p 0 --yes")
        self.assertIn("would lose", self.leat("topic accept-loss pay --dry-run"))
        self.assertEqual(site.kafka.fetch("pay", 0, 1)[0], CORRUPT_MESSAGE)
        self.leat(PAY + " --yes")
        for _ in range(2):
            self.until(lambda: self.sql("SELECT sum(v) FROM pay") == "[[45]]")
            self.until(lambda: self.sql("SELECT n FROM total") == "[[45]]")
            site = self.site(self.owner)
            self.assertEqual(len(site.consume("pay")), 3)
            self.assertEqual(site.kafka.list_offset("pay", 0, START_MS + 2)[0], 0)
            self.assertNotIn("damaged", site.http("GET", "/healthz"))
            self.leat("topic accept-loss --all --yes", command.NOT_FOUND)
            self.restart(lambda _: None)

    def test_a_bucket(self):
        nats = self.site(self.front).nats
        self.until(lambda: "error" not in nats.api("INFO"))
        nats.must("STREAM.CREATE.KV_rights", {"name": "KV_rights", "subjects": ["$KV.rights.>"],
                                              "max_msgs_per_subject": 5, "allow_direct": True})
        self.place("KV_rights")
        for subject, body in (BOB, "granted"), (BOB, "victim"), ("$KV.rights.eve", "later"):
            self.assertNotIn("error", nats.request(subject, body).json())
        self.restart(spoil)
        nats = self.site(self.front).nats

        def get(**wanted):
            return json.dumps(nats.api("STREAM.MSG.GET.KV_rights", wanted))

        def direct(subject):
            return nats.request(f"$JS.API.DIRECT.GET.KV_rights.{subject}")

        def consumer(name, policy):
            return nats.api(f"CONSUMER.CREATE.KV_rights.{name}", {
                "stream_name": "KV_rights", "config": {
                    "durable_name": name, "filter_subject": BOB, "deliver_policy": policy}})

        self.until(lambda: RIGHTS in get(last_by_subj=BOB))
        self.assertIn(RIGHTS, get(seq=2))
        self.assertIn(RIGHTS, get(seq=2, next_by_subj=BOB))
        self.assertIn(RIGHTS, direct(BOB).status)
        self.assertIn(RIGHTS, direct("$KV.rights.unknown").status)
        self.assertIn(RIGHTS, nats.request("$JS.API.DIRECT.GET.KV_rights",
                                           json.dumps({"multi_last": [BOB]})).status)
        self.assertIn(RIGHTS, consumer("watch", "last_per_subject")["error"]["description"])
        self.assertIn("error", nats.request(
            BOB, "stale", [("Nats-Expected-Last-Subject-Sequence", "1")]).json())
        self.assertIn("accept-loss KV_rights", self.sql("SELECT count(_value) FROM KV_rights"))

        self.assertEqual(direct("$KV.rights.eve").data, b"later")
        self.assertEqual(nats.request("$KV.rights.ann", "new").json()["seq"], 4)
        self.assertEqual(nats.request(BOB, "again").json()["seq"], 5)
        self.assertEqual(direct(BOB).data, b"again")

        self.assertEqual(consumer("history", "all")["num_pending"], 3)
        messages, _ = nats.pull("KV_rights", "history", 3, 0.2)
        self.assertEqual([each.data for each in messages], [b"granted"])
        self.assertIn(RIGHTS, json.dumps(nats.must("CONSUMER.WHY.KV_rights.history")))
        nats.must("STREAM.CREATE.COPY", {"name": "COPY", "mirror": {"name": "KV_rights"}})
        self.until(lambda: "accept-loss KV_rights" in json.dumps(nats.api("STREAM.INFO.COPY")))
        self.until(lambda: nats.must("STREAM.INFO.COPY")["state"]["last_seq"] == 1)

        self.leat("topic accept-loss KV_rights --yes")
        messages, _ = nats.pull("KV_rights", "history", 1, capabilities.TIMEOUT_S)
        self.assertEqual([each.data for each in messages], [b"again"])
        self.until(lambda: nats.must("STREAM.INFO.COPY")["state"]["messages"] == 4)
        self.restart(lambda _: None)
        nats = self.site(self.front).nats
        self.until(lambda: "no message found" in get(seq=2))
        self.assertNotIn("error", consumer("watch", "last_per_subject"))
        self.assertEqual(nats.must("STREAM.INFO.KV_rights")["state"]["messages"], 4)


class SingleTest(Readers, contexts.ContextCase):
    def setUp(self):
        self.owner = self.front = self.server().start()

    def create(self, topic):
        self.site(self.owner).create(topic)

    def place(self, topic):
        pass

    def restart(self, change):
        self.assertEqual(self.owner.stop(), 0)
        change(self.owner)
        self.owner.start()

    def test_limits_and_checkpoints_keep_the_damage_known(self):
        """The stream has no checkpoint at first, so the subjects of its messages are unknown."""
        site = self.site(self.owner)
        site.add_stream("S", max_msgs_per_subject=1)
        for subject in "S.a", "S.b":
            site.publish(subject, "victim")
        self.restart(spoil)
        nats = self.site(self.owner).nats
        nats.burst([(f"S.{number}", "", ()) for number in range(10_002)])
        nats.must("STREAM.PURGE.S", {"filter": "S.0"})
        self.restart(lambda _: None)
        nats = self.site(self.owner).nats
        for wanted in {"last_by_subj": "S.a"}, {"seq": 1}:
            self.assertIn("accept-loss S 0-1 -p 0", str(nats.api("STREAM.MSG.GET.S", wanted)))
        self.restart(lambda server: spoil(server, b"VICTIM"))
        answer = self.site(self.owner).nats.must("STREAM.MSG.GET.S", {"last_by_subj": "S.a"})
        self.assertEqual(answer["message"]["seq"], 1)

    def test_a_counter_does_not_continue_from_an_earlier_value(self):
        site = self.site(self.owner)
        site.add_stream("S", allow_msg_counter=True)
        site.publish("S.a", "", ("Nats-Incr", "+1"))
        site.publish("S.a", "", ("Nats-Incr", "+1"), ("Note", "victim"))
        self.restart(spoil)
        answer = self.site(self.owner).nats.request("S.a", "", [("Nats-Incr", "+1")])
        self.assertIn("accept-loss S 1-1 -p 0", str(answer.json()))

    def test_a_share_group(self):
        self.create("pay")
        for value in b"first", b"victim", b"last":
            self.site(self.owner).produce("pay", (None, value))
        self.restart(spoil)
        group = dead_letters.Group(self.site(self.owner).kafka, "g", "pay")
        self.assertEqual(group.take(), [(0, 0, 1)])
        parts = group.ask("ShareFetch", max_bytes=1000, max_records=9, batch_size=9)
        self.assertIn(PAY, parts[0]["error_message"])
        self.leat(PAY + " --yes")
        self.assertEqual(group.take(), [(2, 2, 1)])

    def test_bad_requests(self):
        self.create("pay")
        for line, code in (("", command.USAGE), ("pay --all", command.USAGE),
                           ("pay 1-1", command.USAGE), ("pay 2-1 -p 0", command.USAGE),
                           ("pay", command.NOT_FOUND), ("pay 1-1 -p 1", command.NOT_FOUND),
                           ("other 1-1 -p 0", command.NOT_FOUND)):
            self.leat(f"topic accept-loss {line} --yes", code)


class ClusterTest(Readers, unittest.TestCase):
    def setUp(self):
        self.cluster = trio.start(self)
        self.owner, self.front = self.cluster[1], self.cluster[2]

    def create(self, topic):
        self.cluster.create_topic(topic, [[1]])

    def place(self, topic):
        self.owner = self.cluster.leader(topic)
        self.front = self.cluster.others(self.owner)[0]

    def restart(self, change):
        self.cluster.stop(self.owner)
        change(self.owner)
        self.cluster.start_node(self.owner)

    def test_a_new_replica_does_not_hide_the_loss(self):
        self.create("pay")
        for value in b"first", b"victim", b"last":
            self.site(self.owner).produce("pay", (None, value))
        self.restart(spoil)
        self.cluster.ask("AlterPartitionReassignments", topics=[
            {"name": "pay", "partitions": [{"partition_index": 0, "replicas": [1, 2]}]}])
        self.until(lambda: PAY in self.owner.tail())
        self.assertEqual(list(self.cluster.partition("pay").isr), [1])
        self.leat(PAY + " --yes")
        self.until(lambda: len(self.cluster.partition("pay").isr) == 2)


if __name__ == "__main__":
    unittest.main()

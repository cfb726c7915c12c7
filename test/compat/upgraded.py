"""Founded clusters of the releases: their samples, and a rolling upgrade and downgrade."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_PREVIOUS names the leatd of release 0.3 or of a later one; the samples do not need it.
import base64
import contextlib
import http.client
import itertools
import json
import os
import shutil
import sys
import unittest
from unittest import mock

import founded
import mask_races
import placed
import roaming
import trio

from lib import barrier
from lib import browser
from lib import bucket
from lib import case
from lib import controllers
from lib import leatd
from lib import tiered
from nats import replies
from upgrade import interface
from upgrade import make
from upgrade import masks
from upgrade import secured
from upgrade import streams
from upgrade import three_nodes


def previous_program():
    return mock.patch.object(leatd, "BINARY", os.path.abspath(os.environ["LEAT_PREVIOUS"]))


def is_before_04():
    """The earlier releases all print the version 0.1.0."""
    with previous_program():
        return leatd.run(["--version"]) == (0, "leatd 0.1.0\n")


def is_before_05():
    with previous_program():
        return is_before_04() or leatd.run(["--version"]) == (0, "leatd 0.4.0\n")


class SamplesTest(unittest.TestCase):
    maxDiff = None

    def written_by(self, name):
        cluster = three_nodes.Cluster()
        self.addCleanup(cluster.close)
        self.addCleanup(lambda: case.has_failed(self) and print(cluster.tail(), file=sys.stderr))
        make.unpack(cluster, name)
        recorded = json.loads((make.HERE / f"{name}.json").read_text(encoding="utf-8"))
        for node in cluster.start().elect_preferred().nodes:
            self.assertEqual(three_nodes.see(node), recorded)
        three_nodes.feed(cluster.nodes[2], 2)
        with three_nodes.site_of(cluster.nodes[0]) as site:
            # The id is that of a deleted message, and the consumer has had the first five.
            repeated = site.nats.request("limits.0", "", [("Nats-Msg-Id", 18)]).json()
            self.assertEqual((repeated["seq"], repeated["duplicate"]), (19, True))
            messages, _ = site.nats.pull("queue", "half", 25, site.timeout_s)
            self.assertEqual([int(each.data) for each in messages], list(range(5, 30)))

    def ended(self, end):
        for commit in sorted({name[:8] for name in make.samples("founded")}):
            with self.subTest(commit):
                self.written_by(f"{commit}-founded-{end}")
            self.doCleanups()  # all samples have the same ports

    def test_after_a_stop(self):
        self.ended("stopped")

    def test_after_a_kill(self):
        self.ended("killed")


class MixedTest(placed.Case):
    """Runs under the mock controller."""

    def test_newer_settings_wait_for_the_last_node(self):
        def errors():
            origin = {"name": "S", "consumer": {"name": "c", "deliver_subject": "in"}}
            (topic,) = placed.kafka(self.cluster[1], "CreateTopics", validate_only=True, topics=[{
                "name": "t", "num_partitions": 1, "replication_factor": 1,
                "configs": [{"name": "nats.subjects", "value": "t.>"}]}])["topics"]
            stream = self.client(1).create("M", mirror=origin)
            return [topic["error_message"] or "", stream.get("error", {}).get("description", "")]
        self.start()
        self.cluster.lead(1, placed.REGISTRY)
        with previous_program():
            self.cluster.restart(3)
        if is_before_04():
            trio.until(lambda: all("node 3 runs an earlier release" in each for each in errors()),
                       errors)
            self.cluster.restart(3)
        else:  # the release has these settings, so they must not wait for its node
            self.cluster.barrier()
        trio.until(lambda: errors() == ["", ""], errors)


class MixedRepliesTest(placed.Case):
    """Node 3 runs the release. app and clerk have all rights, and eve and ana have none."""

    ACCOUNTS = (("app", "eve", "S"), ("clerk", "ana", "__stream.SHOP.S"))
    CONFIG = """
        authorization { users: [{ user: app, password: app }, { user: eve, password: eve }] }
        accounts { SHOP { jetstream: enabled, users: [{ user: boss, password: boss }
            { user: clerk, password: clerk }, { user: ana, password: ana }] } }
        kafka { anonymous: true }"""
    SETTINGS = """authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:boss"""

    def setUp(self):
        if is_before_04():
            self.skipTest("the test is about the upgrade from 0.4")
        self.start(config=self.CONFIG, settings=self.SETTINGS)
        acl = {"resource_type": 2, "resource_name": "*", "resource_pattern_type": 3, "host": "*",
               "operation": 2, "permission_type": 3}
        self.cluster.ask("CreateAcls", creations=[acl | {"principal": "User:app"}])
        created = browser.Client(self.cluster[1].http_port, "boss", "boss").kafka(
            "alter", "CreateAcls", creations=[acl | {"principal": "User:clerk"}])
        self.assertEqual(browser.error_codes(created), set())
        self.cluster.barrier()
        for user, _, _ in self.ACCOUNTS:
            client = self.client(1, user)
            client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "num_replicas": 3})
            client.must("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {
                "durable_name": "C", "ack_policy": "explicit"}})
        with previous_program():
            self.cluster.restart(3)
        self.cluster.wait_in_sync()

    def use_stream(self, client, secret):
        """Gets a PubAck, responses of the stream's leader and the meta leader, and a delivery."""
        sequence = client.store("s.k", secret)
        message = client.must("STREAM.MSG.GET.S", {"seq": sequence})["message"]
        self.assertEqual(base64.b64decode(message["data"]), secret)
        self.assertEqual(client.must("STREAM.NAMES")["streams"], ["S"])
        (delivery,) = trio.until(lambda: client.pull("S", "C", 1)[0])
        self.assertEqual(delivery.data, secret)
        self.assertEqual(client.request(delivery.reply, "+ACK")[3:], (b"", b""))

    def test_every_node_answers_and_the_new_nodes_keep_their_replies_private(self):
        for leader, (user, stranger, topic) in itertools.product((3, 1), self.ACCOUNTS):
            for each in placed.REGISTRY, topic:
                self.cluster.lead(leader, each)
            for node in self.cluster.nodes:
                client, speaker = self.client(node, user), self.client(leader, user)
                listeners = [replies.listen(self.client(each, stranger), "_INBOX.>")
                             for each in (1, 2) if 3 not in (leader, node)]
                for listener in listeners:
                    replies.heard(listener, speaker)
                self.use_stream(client, f"{leader} through {node}".encode())
                for listener in listeners:
                    self.assertEqual(replies.heard(listener, speaker), [])


class MixedMasksTest(mask_races.ClusterTest):
    """A released node leads the registry. The changes go through the two other nodes."""

    def race(self, admin):
        registry_node = self.cluster[3]
        self.post(self.nodes[0], admin, "masks/delete", name="none")  # creates the registry
        with previous_program():
            self.cluster.restart(registry_node)
        self.cluster.wait_in_sync()
        self.cluster.lead(registry_node, placed.REGISTRY)
        self.nodes = self.cluster.others(registry_node)
        super().race(admin)

    def barrier(self):
        self.cluster.settle()
        for node in self.nodes:
            trio.until(lambda node=node: barrier.is_synchronized(node))

    def assert_mask(self, admin, rules, users):
        super().assert_mask(admin, rules, users)
        case.eventually_equal(lambda: self.post(self.cluster[3], admin, "masks"),
                              self.post(self.nodes[0], admin, "masks"), trio.WAIT_S)

    def test_the_release_keeps_the_local_entries(self):
        for name in make.samples("registry"):
            server = secured.Server()
            self.addCleanup(server.close)
            make.unpack(server, name)
            seen = json.loads((make.HERE / f"{name}.json").read_text(encoding="utf-8"))
            with previous_program():
                self.assertEqual(masks.see(server.start()), seen)
                masks.create(server, "ann", "released", "id=null")
            masks.create(server.restart(), "ann", "again", "id=null")
            self.assertCountEqual(masks.rules(server, "ann"), ["orders", "released", "again"])


class RollingTest(founded.FoundedCase):

    def consume(self):
        """Reads and acknowledges the consumer's next messages, which must follow the last ones."""
        def pull(client):
            for message in client.pull("EVENTS", "reader", 1000)[0]:
                self.consumed.append(int(message.data))
                self.assertEqual(client.request(message.reply, "+ACK").status, "")
            return len(self.consumed) > before
        before = len(self.consumed)
        self.until(lambda: founded.attempt(self.nodes[0], pull))
        self.assertEqual(self.consumed, list(range(len(self.consumed))))

    def fields(self):
        return interface.fields_of(self.nodes[0].report("?topics=1"))

    def replace(self, node, program, kill):
        self.until(lambda: node.report()["stop"]["safe"], node.report)
        with mock.patch.object(leatd, "BINARY", program):
            node.restart(kill=kill)
        self.wait_whole()
        self.load_goes_on()
        self.consume()

    def explain_chain(self, **options):
        """Returns the plan or the refusal of a query that release 0.3 cannot run."""
        request = {"sql": "EXPLAIN CREATE MATERIALIZED VIEW keys AS SELECT _key AS k "
                          f"FROM LATEST({founded.TOPIC})", **options}
        connection = http.client.HTTPConnection("127.0.0.1", self.nodes[0].http_port, timeout=60)
        with contextlib.closing(connection):
            connection.request("POST", "/api/v1/sql", json.dumps(request),
                               {"Content-Type": "application/json"})
            return connection.getresponse().read().decode()

    def test_a_chain_waits_for_the_last_node(self):
        with previous_program():
            self.found()
        self.nodes[0].restart()
        if is_before_04():
            self.until(lambda: "Upgrade all nodes" in self.explain_chain(), self.explain_chain)
            for node in self.nodes[1:]:
                node.restart()
        else:  # the release has chains, so they must not wait for its nodes
            self.wait_whole()
        self.until(lambda: "operator: chain" in self.explain_chain(), self.explain_chain)

    def test_a_dialect_waits_for_the_last_node(self):
        def explain():
            return self.explain_chain(dialect="postgres")
        with previous_program():
            self.found()
        self.nodes[0].restart()
        if is_before_05():
            self.until(lambda: "uses a newer option" in explain(), explain)
            for node in self.nodes[1:]:
                node.restart()
        else:  # the release has dialects, so they must not wait for its nodes
            self.wait_whole()
        self.until(lambda: "operator: chain" in explain(), explain)

    def test_to_this_version_and_back_under_load(self):
        previous = os.path.abspath(os.environ["LEAT_PREVIOUS"])
        with mock.patch.object(leatd, "BINARY", previous):
            self.found()
        self.consumed = []
        self.until(lambda: founded.attempt(self.nodes[0], lambda client: streams.consume(
            client, "EVENTS", "reader", streams.CONSUMERS["half"]) or True))
        self.load_start()
        self.consume()
        self.wait_whole()
        self.until(lambda: self.nodes[0].report()["stop"]["safe"], self.nodes[0].report)
        fields = self.fields()
        for program in (leatd.BINARY, previous):
            for node in self.nodes:
                self.replace(node, program, kill=node is self.nodes[1])
            self.until(lambda: fields <= self.fields(), lambda: fields - self.fields())
        self.load_stop()
        self.judge()


class TieredTest(founded.FoundedCase):

    def setUp(self):
        if is_before_04():
            self.skipTest("the release has no tiered topics")
        self.bucket = self.enterContext(bucket.Bucket())
        self.nodes = [self.node(name) for name in ("n1", "n2", "n3")]
        for node in self.nodes:
            node.variables = controllers.variables() if shutil.which("javac") else {}
            node.configure(self.nodes, more=f"kafka {{\n{founded.KAFKA}{roaming.KAFKA}}}\n"
                           + self.bucket.config(trash=None))
            with previous_program():
                node.start()
        self.wait_whole()
        self.log = roaming.Log("orders", self.nodes)
        self.log.create()

    def replace(self, node):
        self.until(lambda: node.report()["stop"]["safe"], node.report)
        node.restart()
        self.wait_whole()

    def objects(self, suffix):
        with self.bucket.lock:
            return {key: data for key, data in self.bucket.objects.items() if key.endswith(suffix)}

    def formats(self):
        return {(node.data / "format").read_text().strip() for node in self.nodes}

    def tier_on_each_node(self):
        for node in self.nodes:
            self.log.lead(node)
            self.log.tier()
        self.log.check_everywhere()

    def test_both_versions_continue_one_ledger(self):
        if is_before_05():
            self.skipTest("the release has no ledger")
        self.log.tier()
        for program in contextlib.nullcontext, previous_program:
            for node in self.nodes:
                with program():
                    self.replace(node)
                self.tier_on_each_node()
        self.assertEqual(self.formats(), {"7"})
        self.until(lambda: not any(tiered.warning(node.http_port) for node in self.nodes))

    def test_the_ledger_begins_after_the_last_upgrade(self):
        if not is_before_05():
            self.skipTest("the release has a ledger")
        first, second, last = self.nodes
        self.log.tier()
        for node in first, second:
            self.replace(node)
        self.tier_on_each_node()
        with previous_program():
            self.replace(first)
        self.tier_on_each_node()
        self.replace(first)
        earlier, count = self.objects(".v1"), len(self.bucket.requests)
        self.assertEqual((self.objects((".v2", "/owner")), self.formats()), ({}, {"5"}))

        self.replace(last)
        self.tier_on_each_node()
        self.assertEqual(self.formats(), {"7"})
        self.assertTrue(earlier and self.objects(".v2"))
        self.assertEqual(self.objects(".v1").keys(), earlier.keys())
        self.assertEqual([(method, key) for method, key in self.bucket.requests[count:]
                          if method in ("PUT", "DELETE") and key in earlier], [])
        self.until(lambda: not any(tiered.warning(node.http_port) for node in self.nodes))
        with previous_program(), self.assertRaisesRegex(leatd.ServerError, "has data format 7"):
            last.restart()

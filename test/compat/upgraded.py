"""Founded clusters of the releases: their samples, and the rolling upgrade."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_PREVIOUS names the leatd of the previous release; the samples do not need it.
import base64
import contextlib
import http.client
import itertools
import json
import shutil
import sys
import unittest

import mask_races

from lib import api
from lib import barrier
from lib import browser
from lib import bucket
from lib import case
from lib import command
from lib import controllers
from lib import jetstream
from lib import leatd
from lib import raw
from lib import rights
from lib import tiered
from lib.cluster import placed
from lib.cluster import trio
from lib.compat import founded
from lib.compat import roaming
from lib.nats_cases import replies
from lib.upgrade import interface
from lib.upgrade import make
from lib.upgrade import streams
from lib.upgrade import three_nodes
from lib.upgrade.make import previous_program


class SamplesTest(unittest.TestCase):
    maxDiff = None

    def written_by(self, name):
        cluster = three_nodes.Cluster()
        self.addCleanup(cluster.close)
        self.addCleanup(lambda: case.has_failed(self) and print(cluster.tail(), file=sys.stderr))
        make.unpack(cluster, name)
        recorded = json.loads((make.FOLDER / f"{name}.json").read_text(encoding="utf-8"))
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

    def test_the_settings_of_the_release_do_not_wait_for_its_nodes(self):
        def errors():
            origin = {"name": "S", "consumer": {"name": "c", "deliver_subject": "in"}}
            (topic,) = placed.kafka(self.cluster[1], "CreateTopics", validate_only=True, topics=[{
                "name": "t", "num_partitions": 1, "replication_factor": 1,
                "configs": [{"name": "nats.subjects", "value": "t.>"}]}])["topics"]
            stream = self.client(1).create("M", mirror=origin)
            return [topic["error_message"] or "", stream.get("error", {}).get("description", "")]
        with previous_program():
            self.start()
        self.cluster.restart(1)
        self.cluster.wait_in_sync()
        self.cluster.lead(1, placed.REGISTRY)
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
        with previous_program():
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
        for node in 1, 2:
            self.cluster.restart(node)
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

    def test_every_node_answers_and_keeps_its_replies_private(self):
        for leader, (user, stranger, topic) in itertools.product((3, 1), self.ACCOUNTS):
            for each in placed.REGISTRY, topic:
                self.cluster.lead(leader, each)
            for node in self.cluster.nodes:
                client, speaker = self.client(node, user), self.client(leader, user)
                listeners = [replies.listen(self.client(each, stranger), "_INBOX.>")
                             for each in self.cluster.nodes]
                for listener in listeners:
                    replies.heard(listener, speaker)
                self.use_stream(client, f"{leader} through {node}".encode())
                for listener in listeners:
                    self.assertEqual(replies.heard(listener, speaker), [])


class OpenAccountTest(placed.Case):
    """The account SHOP has no ACLs under the release."""

    def may_read(self, node):
        client = self.client(node, "ana")
        client.publish("$JS.API.STREAM.MSG.GET.S")
        return b"Permissions Violation" not in client.flush()

    def test_the_first_upgraded_node_keeps_it_open_until_its_first_acl(self):
        with previous_program():
            self.start(config=MixedRepliesTest.CONFIG, settings=MixedRepliesTest.SETTINGS)
        self.client(1, "ana").must("STREAM.CREATE.S",
                                   {"name": "S", "subjects": ["in.>"], "num_replicas": 3})
        self.cluster.restart(1)
        self.cluster.wait_in_sync()
        console = browser.Client(self.cluster[1].http_port, "boss", "boss")
        every = rights.any_acl(None)
        trio.until(lambda: any("had no ACLs" in line for line in self.cluster[1].lines))
        for node in self.cluster.nodes:
            self.assertEqual(self.client(node, "ana").store("in.a", b"x"), node)
        self.client(1, "ana").must("STREAM.CREATE.T", {"name": "T", "subjects": ["other.>"]})
        self.cluster.restart(2)
        self.cluster.wait_in_sync()
        self.cluster.barrier()
        self.assertEqual([self.may_read(node) for node in self.cluster.nodes], 3 * [True])
        # The release does not take the account off the list, so the removal has to.
        browser.Client(self.cluster[3].http_port, "boss", "boss").kafka(
            "alter", "CreateAcls", creations=[{
                "resource_type": 2, "resource_name": "S", "resource_pattern_type": 3, "host": "*",
                "principal": "User:clerk", "operation": 2, "permission_type": 3}])
        self.cluster.barrier()
        self.assertEqual([self.may_read(node) for node in self.cluster.nodes], 3 * [False])
        console.kafka("alter", "DeleteAcls", filters=[every])
        self.cluster.restart(3)
        self.cluster.wait_in_sync()
        self.cluster.barrier()
        self.assertEqual([self.may_read(node) for node in self.cluster.nodes], 3 * [False])


class MixedMasksTest(mask_races.ClusterTest):
    """A released node leads the registry. The changes go through the two other nodes."""

    @classmethod
    def setUpClass(cls):
        with previous_program():
            super().setUpClass()
        for node in 1, 2:
            cls.cluster.restart(node)

    def race(self, admin):
        registry_node = self.cluster[3]
        self.post(self.nodes[0], admin, "masks/delete", name="none")  # creates the registry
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

    def replace(self, node, kill):
        self.until(lambda: node.report()["stop"]["safe"], node.report)
        node.restart(kill=kill)
        self.wait_whole()
        self.load_goes_on()
        self.consume()

    def explain_chain(self, **options):
        """Returns the plan of a query that needs a chain, or its refusal."""
        request = {"sql": "EXPLAIN CREATE MATERIALIZED VIEW keys AS SELECT _key AS k "
                          f"FROM LATEST({founded.TOPIC})", **options}
        connection = http.client.HTTPConnection("127.0.0.1", self.nodes[0].http_port, timeout=60)
        with contextlib.closing(connection):
            connection.request("POST", "/api/v1/sql", json.dumps(request),
                               {"Content-Type": "application/json"})
            return connection.getresponse().read().decode()

    def test_to_this_version_under_load(self):
        def explain():
            return self.explain_chain(dialect="postgres")
        with previous_program():
            self.found()
        self.consumed = []
        self.until(lambda: founded.attempt(self.nodes[0], lambda client: streams.consume(
            client, "EVENTS", "reader", streams.CONSUMERS["half"]) or True))
        self.load_start()
        self.consume()
        self.wait_whole()
        self.until(lambda: self.nodes[0].report()["stop"]["safe"], self.nodes[0].report)
        fields = self.fields()
        for node in self.nodes:
            self.replace(node, kill=node is self.nodes[1])
            # The release has chains and dialects, so they must not wait for its nodes.
            self.until(lambda: "operator: chain" in explain(), explain)
        self.until(lambda: fields <= self.fields(), lambda: fields - self.fields())
        self.load_stop()
        self.judge()


class SecuredTest(founded.FoundedCase):
    """Clients must log in. Each cluster takes the way that leat upgrade check names."""

    USERS = "authorization { users: [{ user: ann, password: a }] }"
    ROUTES = "authorization { user: route, password: r }"
    SASL = 'listen: "SASL_PLAINTEXT://KAFKA_ADDRESS", nats_users: true'
    ACLS = ('authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer\n'
            'super.users: "User:ann", leat.schemas.acls: subjects')

    def configure(self, routes, kafka):
        for node in self.nodes:
            node.configure(self.nodes, routes, f"{self.USERS}\nkafka {{\n{kafka}\n"
                           "broker.session.timeout.ms: 6000 }")

    def ask(self, node, action):
        def attempt():
            with contextlib.suppress(AssertionError, KeyError), jetstream.Client(
                    node.nats_port, timeout_s=10, user="ann", **{"pass": "a"}) as client:
                return action(client)
            return None
        return self.until(attempt)

    def store(self):
        """Stores a message through each node, and expects no earlier one to be missing."""
        for node in self.nodes:
            self.count += 1
            self.assertEqual(self.count, self.ask(node, lambda client: client.request(
                "events", str(self.count), [("Nats-Msg-Id", self.count)]).json()["seq"]))

    def start_release(self, routes, kafka):
        """Returns whether the check asks for a full stop."""
        self.nodes, self.count = [self.node(name) for name in ("n1", "n2", "n3")], 0
        self.configure(routes, kafka)
        with previous_program():
            for node in self.nodes:
                node.variables = controllers.variables() if shutil.which("javac") else {}
                node.start()
        self.wait_whole()
        self.ask(self.nodes[0], lambda client: client.must("STREAM.CREATE.EVENTS", founded.STREAM))
        self.store()
        done = command.run("127.0.0.1:1", "upgrade", "check", "--format", "json", "--http",
                           ",".join(f"ann:a@127.0.0.1:{node.http_port}" for node in self.nodes))
        self.assertEqual(done.code, command.OK, done)
        results = [step["result"] for step in json.loads(done.out)
                   if "one stop of all nodes" in step["action"]]
        self.assertIn(results, ([], ["applies"]))
        return bool(results)

    def open_ports(self):
        def is_served(port):
            with contextlib.suppress(raw.Closed, ConnectionResetError), api.Client(port) as client:
                return bool(client.ask("DescribeCluster", 1))
            return False
        return sum(is_served(node.route_port + step) for node in self.nodes for step in (1, 2))

    def stop_all(self):
        self.assertEqual(self.open_ports(), 6)
        for node in self.nodes:
            self.assertEqual(node.stop(), 0)

    def assert_upgraded(self):
        self.wait_whole()
        self.store()
        self.assertEqual(self.open_ports(), 0)
        for number in range(1, self.count + 1):
            found = self.ask(self.nodes[0], lambda client, number=number: client.must(
                "STREAM.MSG.GET.EVENTS", {"seq": number}))
            self.assertEqual(int(base64.b64decode(found["message"]["data"])), number)

    def test_unedited_files_of_nats_server_need_one_stop(self):
        self.assertTrue(self.start_release("", ""))
        self.stop_all()
        for node in self.nodes:
            node.start()
        self.assert_upgraded()

    def test_kafkas_logins_need_one_stop_and_a_password(self):
        self.assertTrue(self.start_release("", self.SASL))
        self.stop_all()
        self.assertRaisesRegex(leatd.ServerError, "add authorization { user: route",
                               self.nodes[0].start)
        self.configure(self.ROUTES, self.SASL)
        for node in self.nodes:
            node.start()
        self.assert_upgraded()

    def test_routes_with_a_password_need_no_stop(self):
        self.assertFalse(self.start_release(self.ROUTES, f"{self.SASL}\n{self.ACLS}"))
        for node in self.nodes:
            self.until(lambda node=node: node.report()["stop"]["safe"], node.report)
            node.restart()
            self.wait_whole()
            self.store()
        self.assert_upgraded()


class TieredTest(founded.FoundedCase):

    def setUp(self):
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

    def formats(self):
        return {(node.data / "format").read_text().strip() for node in self.nodes}

    def tier_on_each_node(self):
        for node in self.nodes:
            self.log.lead(node)
            self.log.tier()
        self.log.check_everywhere()

    def test_both_versions_continue_one_ledger(self):
        self.log.tier()
        for node in self.nodes:
            self.replace(node)
            self.tier_on_each_node()
        self.assertEqual(self.formats(), {"9"})
        self.until(lambda: not any(tiered.warning(node.http_port) for node in self.nodes))

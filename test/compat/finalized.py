"""Clusters of Kafka 4.3 and of release 0.4 are upgraded, and get the levels of 4.4 under load."""
# SPDX-License-Identifier: Apache-2.0
#
# KAFKA_JARS has Kafka 4.3, and KAFKA_NEXT_JARS has 4.4. LEAT_04 is the leatd of release 0.4,
# and LEAT_04_JARS has the jars of its controller.
import contextlib
import os
import pathlib
import subprocess
import tempfile
import unittest
from unittest import mock

from lib import api
from lib import case
from lib import command
from lib import leatd
from lib import raw
from lib.compat import founded
from lib.compat import nodes
from lib.compat.cluster import JAVA
from lib.compat.cluster import START_S

CONTROLLER_BASE = 1_000_000
UNSUPPORTED_VERSION, NOT_REGISTERED = 35, 136
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


def ask(port, name, version=None, **fields):
    with contextlib.closing(api.Client(port, timeout_s=START_S)) as client:
        return client.ask(name, version, **fields)


def levels(port):
    """Returns the finalized levels, and the node's highest supported levels."""
    answer = ask(port, "ApiVersions", 3, client_software_name="x", client_software_version="1")
    return ({each["name"]: each["max_version_level"] for each in answer["finalized_features"]},
            {each["name"]: each["max_version"] for each in answer["supported_features"]})


def leat(port, *arguments):
    return command.run(f"127.0.0.1:{port}", "--timeout", f"{START_S}s", *arguments)


def upgrade(port):
    return leat(port, "cluster", "upgrade", "--yes")


def is_finalized(port):
    finalized, supported = levels(port)
    return finalized["metadata.version"] == 33 and all(
        supported[name] == level for name, level in finalized.items())


class Joined(nodes.Cluster):
    """The Java nodes in `upgraded` start with Kafka 4.4."""

    def __init__(self, folder):
        self.upgraded = set()
        super().__init__(folder, leat_count=1)

    def start(self, name):
        jars = os.environ["KAFKA_NEXT_JARS" if name in self.upgraded else "KAFKA_JARS"]
        with open(self.folder / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(
                [*JAVA[:-1], f"{jars}/*", "kafka.Kafka", str(self.folder / f"{name}.properties")],
                stdout=log, stderr=log)


class JoinedTest(unittest.TestCase):

    def goes_on(self):
        self.cluster.wait_in_sync()
        self.assertTrue(self.cluster.load.goes_on(START_S), self.cluster.load.errors)

    def test_java_brokers_and_a_leat_node_go_from_43_to_44(self):
        self.cluster = cluster = Joined(
            self.enterContext(tempfile.TemporaryDirectory(prefix="leat-finalized-")))
        self.addCleanup(cluster.close)
        self.addCleanup(lambda: case.has_failed(self) and cluster.keep_words(
            pathlib.Path.cwd() / f"failed-{self.id()}"))
        cluster.start_all()
        own = cluster.brokers[1]
        self.assertEqual(ask(own.port, "UnregisterController", controller_id=101)["error_code"],
                         UNSUPPORTED_VERSION)
        for node in cluster.controller, cluster.brokers[2], cluster.brokers[3]:
            self.goes_on()
            # Records are acknowledged without a controller too, so it may still be starting.
            case.eventually(lambda: "only supports versions" in upgrade(own.port).err, START_S, 0.5,
                            lambda: upgrade(own.port).err)
            self.assertEqual(levels(own.port)[0]["metadata.version"], 30)
            node.stop()
            cluster.upgraded.add(node.name)
            node.start()
        case.eventually(lambda: upgrade(own.port).code == command.OK, START_S, 0.5,
                        lambda: upgrade(own.port).err)
        case.eventually(lambda: is_finalized(own.port), START_S, 0.1, lambda: levels(own.port))
        self.goes_on()
        self.assertEqual(levels(cluster.brokers[2].port)[0], levels(own.port)[0])
        answers = [ask(cluster.brokers[node].port, "UnregisterController", controller_id=101)
                   for node in (1, 2)]
        self.assertEqual(answers[0], answers[1])
        self.assertEqual(answers[0]["error_code"], NOT_REGISTERED)
        own.restart(kill=True)
        self.goes_on()
        self.assertEqual(cluster.judge(), [])
        print(f"{cluster.load.acknowledged} records were acknowledged")


class FoundedCase(founded.FoundedCase):
    """Begins with three nodes of release 0.4, under load."""

    KAFKA = f'authorizer.class.name: "{AUTHORIZER}"\nsuper.users: "User:ANONYMOUS"'
    ROUTES = {"url": "nats://route:s3cret@127.0.0.1",
              "cluster": "authorization { user: route, password: s3cret }"}

    @staticmethod
    @contextlib.contextmanager
    def release(is_previous):
        with contextlib.ExitStack() as stack:
            if is_previous:
                stack.enter_context(mock.patch.object(
                    leatd, "BINARY", os.path.abspath(os.environ["LEAT_04"])))
                stack.enter_context(mock.patch.dict(
                    os.environ, LEAT_KAFKA_JARS=os.environ["LEAT_04_JARS"]))
            yield

    def setUp(self):
        with self.release(True):
            self.found(self.KAFKA, **self.ROUTES)
        self.load_start()

    def restart(self, *stopped):
        """Starts this version on these nodes, after all of them have stopped."""
        for node in stopped:
            self.assertEqual(node.stop(), 0)
        for node in stopped:
            node.start()
        for node in stopped:
            self.assertEqual(self.until(lambda node=node: self.controller_level(node)), 33)
        self.wait_whole()
        self.load_goes_on()

    def ask_controller(self, node, name, version, **fields):
        with contextlib.closing(api.Client(node.route_port + 1, timeout_s=START_S)) as client:
            node.log_in_as_node(client)
            return client.ask(name, version, **fields)

    def controller_level(self, node):
        """Returns the highest metadata.version of the controller, or None until it has started."""
        try:
            answer = self.ask_controller(node, "ApiVersions", 3, client_software_name="x",
                                         client_software_version="1")
        except (OSError, raw.Closed):
            return None
        return next(each["max_version"] for each in answer["supported_features"]
                    if each["name"] == "metadata.version")

    def registered(self):
        """Returns the ids of the nodes whose controllers are registered."""
        answer = self.ask_controller(self.nodes[0], "DescribeCluster", 1, endpoint_type=2)
        return {each["broker_id"] - CONTROLLER_BASE for each in answer["brokers"]}

    def finish(self):
        self.load_stop()
        self.wait_whole()
        self.judge()
        print(f"{self.load.acknowledged} records and {self.publisher.count} messages were "
              "acknowledged")


class RaiseTest(FoundedCase):

    def replace_voter(self, name, is_previous):
        """Adds a node, and removes the last one by the steps of the manual. Returns its id."""
        new, old = self.node(name), self.nodes[-1]
        new.configure(self.nodes, more=f"kafka {{\n{founded.KAFKA}{self.KAFKA}\n}}", **self.ROUTES)
        with self.release(is_previous):
            new.start()
        self.until(lambda: new.report()["state"] == "running", new.report)
        old_id, port = old.report()["node_id"], self.nodes[0].port
        self.until(lambda: leat(port, "cluster", "leave", str(old_id), "--yes").code == command.OK)
        self.until(lambda: old.report()["replicas_here"] == 0, old.report)
        self.assertEqual(old.stop(), 0)
        self.nodes[-1] = new
        self.until(lambda: leat(port, "cluster", "unregister", str(old_id), "--yes").code
                   == command.OK)
        wanted = sorted(CONTROLLER_BASE + node.report()["node_id"] for node in self.nodes)
        for node in self.nodes:
            self.until(lambda node=node: [each["id"] for each in node.report()["voters"]] == wanted,
                       node.report)
        self.wait_whole()
        self.load_goes_on()
        return old_id

    def test_the_levels_are_raised_after_a_voter_was_replaced(self):
        def allow_network():
            return leat(port, "acl", "allow", "ann", "read", "t", "--host", "10.0.0.0/8")
        former = self.replace_voter("n4", is_previous=True)
        port = self.nodes[0].port
        self.assertIn("does not support the levels", upgrade(port).err)
        self.restart(*self.nodes)  # an older release than the previous one needs a full stop
        self.assertIn(former, self.registered())
        self.assertEqual(levels(port)[0]["metadata.version"], 30)
        self.assertIn("leat cluster upgrade", allow_network().err)

        done = upgrade(port)
        self.assertEqual(done.code, command.OK, done.err)
        for node in self.nodes:
            self.until(lambda node=node: is_finalized(node.port))
        self.assertEqual(allow_network().code, command.OK)
        self.load_goes_on()
        self.replace_voter("n5", is_previous=False)
        ids = {node.report()["node_id"] for node in self.nodes}
        self.until(lambda: self.registered() == ids, self.registered)
        self.until(lambda: self.nodes[0].report()["stop"]["safe"], self.nodes[0].report)
        self.restart(self.nodes[0])  # it reads the new records again
        self.finish()

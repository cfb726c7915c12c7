"""Three nats-server.conf files with real controllers, which leatd configures and runs itself."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import pathlib
import shutil
import subprocess
import tempfile
import threading

import load
from confluent_kafka import admin

from lib import api
from lib import case
from lib import founders
from lib import jetstream
from lib import pki
from lib import raw

TOPIC, PARTITIONS = "orders", 3
STREAM = {"name": "EVENTS", "subjects": ["events"], "num_replicas": 3}
# Three JVMs that start at once on a small machine can delay a heartbeat for seconds.
KAFKA = 'listen: "KAFKA_ADDRESS"\nbroker.session.timeout.ms: 6000\n'
LOGINS = """
authorization { users: [ { user: guest, password: g }, { user: ann, password: a } ] }
no_auth_user: guest
"""


def attempt(node, action):
    """Returns action(client) for a new connection to the node, or None if it gets no response."""
    try:
        with jetstream.Client(node.nats_port, timeout_s=10) as client:
            return action(client)
    except (OSError, AssertionError, ValueError, TypeError, AttributeError):
        return None


class Publisher(threading.Thread):
    """Publishes numbered messages, and repeats each at another node until it is acknowledged."""

    def __init__(self, nodes):
        super().__init__(daemon=True)
        self.nodes, self.count, self.is_over = nodes, 0, threading.Event()

    def publish(self, client):
        while not self.is_over.wait(0.02) and "error" not in client.request(
                "events", str(self.count), [("Nats-Msg-Id", self.count)]).json():
            self.count += 1

    def run(self):
        turn = 0
        while not self.is_over.wait(0.1):
            turn += 1
            attempt(self.nodes[turn % len(self.nodes)], self.publish)


class FoundedCase(founders.Case):
    timeout_s = 240 * case.SLOWER

    def found(self, kafka="", **options):
        self.nodes = [self.node(name) for name in ("n1", "n2", "n3")]
        for node in self.nodes:
            node.configure(self.nodes, more=f"kafka {{\n{KAFKA}{kafka}\n}}", **options)
        for index in (2, 0, 1):
            self.nodes[index].start()
        self.servers = ",".join(node.address for node in self.nodes)
        self.wait_whole()
        self.cluster = self.nodes[0].confirmed()
        client = admin.AdminClient({**load.CLIENT, "bootstrap.servers": self.servers})
        client.create_topics([admin.NewTopic(TOPIC, PARTITIONS, -1)])[TOPIC].result()
        self.until(lambda: attempt(self.nodes[1], lambda c: c.must("STREAM.CREATE.EVENTS", STREAM)))

    def wait_whole(self):
        """Waits until all voters are current and all replicas are in sync, as each node sees it."""
        def is_whole(report):
            return (report["state"] == "running"
                    and [each["current"] for each in report["voters"]] == [True] * 3
                    and [each["fenced"] for each in report["brokers"]] == [False] * 3
                    and all(len(each["isr"]) == len(each["replicas"])
                            for each in report["partitions"]))
        for node in self.nodes:
            self.until(lambda node=node: is_whole(node.report("?topics=1")), node.report)
        self.assertEqual(len({node.report()["cluster_id"] for node in self.nodes}), 1)

    def load_start(self):
        self.load = load.Load(self.servers, TOPIC, PARTITIONS, 100)
        self.reader = load.Reader(self.servers, TOPIC, PARTITIONS)
        self.publisher = Publisher(self.nodes)
        self.publisher.start()
        for each in (self.load, self.reader, self.publisher):
            self.addCleanup(each.is_over.set)
        self.load_goes_on()

    def load_goes_on(self):
        before = self.publisher.count
        self.assertTrue(self.load.goes_on(self.timeout_s), self.load.errors)
        self.until(lambda: self.publisher.count > before + 10)

    def load_stop(self):
        self.publisher.is_over.set()
        self.publisher.join()
        self.load.stop()
        self.reader.stop()

    def judge(self):
        """Checks that both protocols have every acknowledged record once, and in order."""
        def read(client):
            return [int(base64.b64decode(
                client.must("STREAM.MSG.GET.EVENTS", {"seq": number + 1})["message"]["data"]))
                for number in range(self.publisher.count)]
        self.assertEqual(
            load.judge(self.load, self.reader, load.scan(self.servers, TOPIC, PARTITIONS)), [])
        self.assertEqual(self.until(lambda: attempt(self.nodes[0], read)),
                         list(range(self.publisher.count)))
        self.assertEqual({node.report()["cluster_id"] for node in self.nodes}, {self.cluster})

    def folder(self):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-founded-"))
        self.addCleanup(shutil.rmtree, folder)
        return folder


class SampleTest(FoundedCase):

    def test_three_files_give_a_cluster_for_both_protocols(self):
        self.found()
        self.load_start()
        self.load_stop()
        self.judge()


class ProceduresTest(FoundedCase):

    def test_rolling_restart_and_an_emptied_disk_with_tls_and_authorization(self):
        folder = self.folder()
        authority = pki.Authority(folder)
        authority.sign("node")
        self.found(
            kafka='authorizer.class.name: "org.apache.kafka.metadata.authorizer.StandardAuthorizer"'
                  '\nsuper.users: "User:ANONYMOUS"', url="nats://route:s3cret@127.0.0.1",
            cluster=f'authorization {{ user: route, password: s3cret }}\n'
                    f'tls {{ cert_file: "{folder}/node.crt", key_file: "{folder}/node.key", '
                    f'ca_file: "{authority.certificate}" }}')
        self.load_start()
        for node in self.nodes:
            self.until(lambda node=node: node.report()["stop"]["safe"], node.report)
            node.restart()
            self.wait_whole()
            self.load_goes_on()
        before = self.nodes[0].stored()["voters"]
        self.nodes[0].wipe()
        self.load_goes_on()
        self.nodes[0].start()
        self.until(lambda: self.nodes[1].stored()["voters"] != before)
        self.wait_whole()
        self.nodes[1].kill()  # the new controller is now needed for a majority
        self.load_goes_on()
        self.load_stop()
        self.nodes[1].start()
        self.wait_whole()
        self.judge()

    def test_logins_close_the_controller_and_replication_ports(self):
        def is_served(port):
            with contextlib.suppress(raw.Closed, ConnectionResetError), api.Client(port) as client:
                return bool(client.ask("DescribeCluster", 1))
            return False

        self.found()
        ports = [node.route_port + step for node in self.nodes for step in (1, 2)]
        self.assertEqual([is_served(port) for port in ports], [True] * 6)
        self.load_start()
        for node in self.nodes:
            node.stop()
        for node in self.nodes:
            node.config = node.config.replace("kafka {", "kafka { anonymous: true") + LOGINS
            node.start()
        self.wait_whole()
        self.load_goes_on()
        self.nodes[0].wipe()
        self.nodes[0].start()
        self.wait_whole()
        self.assertEqual([is_served(port) for port in ports], [False] * 6)
        self.load_stop()
        self.judge()

    def test_two_lost_disks_are_restored_from_the_survivor(self):
        self.found()
        self.load_start()
        self.load_stop()
        self.wait_whole()
        *lost, survivor = self.nodes
        for node in lost:
            node.wipe()
        archive = self.folder() / "metadata.tar"
        self.until(lambda: survivor.report()["controller"] == -1, survivor.report)
        subprocess.run(["tar", "-cf", archive, "-C", survivor.data, "cluster.setup",
                        "controller/metadata"], check=True)
        for node in lost:
            node.data.mkdir()
            subprocess.run(["tar", "-xf", archive, "-C", node.data], check=True)
            node.args = ["--recover", "controller"]
            node.start()
        self.wait_whole()
        self.judge()

    def test_a_fourth_node_replaces_a_removed_voter(self):
        self.found()
        fourth = self.node("n4")
        fourth.configure(self.nodes, more=f"kafka {{\n{KAFKA}\n}}")
        fourth.start()
        self.until(lambda: fourth.report()["state"] == "running", fourth.report)
        self.assertEqual(fourth.children(), [])
        removed = self.nodes.pop()
        removed_id = removed.report()["node_id"]
        removed.kill()
        self.until(lambda: any(each["fenced"] for each in fourth.report()["brokers"]))
        with contextlib.closing(api.Client(fourth.port, timeout_s=self.timeout_s)) as client:
            self.assertEqual(client.ask("UnregisterBroker", broker_id=removed_id)["error_code"], 0)
        wanted = sorted(1_000_000 + node.report()["node_id"] for node in (*self.nodes, fourth))
        self.until(lambda: [each["id"] for each in fourth.report()["voters"]
                            if each["current"]] == wanted, fourth.report)

"""An MQTT message that any node has acknowledged is in its replicated stream or topic."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import unittest

from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib.cluster import trio
from lib.mqtt import client
from lib.mqtt import device


class ClusterTest(unittest.TestCase):
    def setUp(self):
        self.ports = {node: leatd.free_port() for node in (1, 2, 3)}
        self.cluster = trio.start(self, cores=2, config=lambda node: (
            f"mqtt {{ listen: 127.0.0.1:{self.ports[node]} }}"))
        first = self.cluster.running()[0]
        self.assertEqual(command.run(first.address, "topic", "create", "t", "--replicas", "3",
                                     "-c", "nats.subjects=t.>").code, command.OK)
        with jetstream.Client(first.nats_port) as nats:
            nats.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"], "num_replicas": 3})
        self.cluster.barrier()

    def connect(self, node):
        """Connects as soon as the node admits clients."""
        def attempt():
            sender = self.enterContext(contextlib.closing(client.Client(self.ports[node.id])))
            return sender.log_in().reason == 0 and sender
        return case.eventually(attempt, trio.WAIT_S)

    def test_an_acknowledged_message_outlives_its_leader(self):
        cluster, acknowledged = self.cluster, {"t": [], "S": []}

        def publish(node, qos):
            sender = self.connect(node)
            for name, payloads in acknowledged.items():
                def attempt(name=name, payloads=payloads):
                    payload = f"{node}-{next(case.names)}"
                    reason = sender.publish(f"{name}/a", payload.encode(), qos)
                    self.assertNotEqual(reason, client.NO_SUBSCRIBERS)
                    payloads.extend([payload] * (reason == 0))
                    return reason == 0
                case.eventually(attempt, trio.WAIT_S)

        for qos, name in enumerate(acknowledged, 1):
            for node in cluster.running():
                publish(node, qos)
            leader = cluster.leader(name)
            cluster.kill(leader)
            publish(cluster.running()[0], qos)
            cluster.start_node(leader)
            publish(leader, qos)
            for each in (*acknowledged, "__mqtt"):
                cluster.wait_in_sync(each)
        for name, payloads in acknowledged.items():
            stored = command.run(leader.address, "consume", name, "-e", "-f", "%v\\n").out.split()
            self.assertEqual([each for each in stored if each in payloads], payloads)

    def test_an_old_device_gets_no_acknowledgement_of_an_oversized_message(self):
        with jetstream.Client(self.cluster[1].nats_port) as nats:
            nats.must("STREAM.UPDATE.S", {"name": "S", "subjects": ["S.>"], "num_replicas": 3,
                                          "max_msg_size": 200})
        self.cluster.barrier()
        for node in self.cluster.running():
            self.connect(node)
            with contextlib.closing(device.Device(self.ports[node.id], "old", 4)) as old:
                self.assertRaises(ConnectionError, old.publish, "S/a", bytes(300))


class WillTest(unittest.TestCase):
    def test_a_will_waits_until_its_node_knows_the_streams(self):
        ports = {node: leatd.free_port() for node in (1, 2, 3)}
        cluster = trio.start(self, config=lambda node: (
            f"mqtt {{ listen: 127.0.0.1:{ports[node]}, stream_replicas: 1, js_api_timeout: 3s }}"))

        def log_in(node, **options):
            with contextlib.closing(device.Device(ports[node.id], "d", **options)) as one:
                return one.connack.reason

        def create_stream_on(node):
            name = f"W{next(case.names)}"
            with jetstream.Client(node.nats_port) as nats:
                nats.must(f"STREAM.CREATE.{name}", {"name": name})
            return cluster.leader(name) is node and name

        def stored_count():
            with contextlib.suppress(jetstream.NoAnswer, ValueError), \
                    jetstream.Client(host.nats_port) as nats:
                return nats.api(f"STREAM.INFO.{stream}").get("state", {}).get("messages")
            return None

        case.eventually(lambda: log_in(cluster[1]) == 0, trio.WAIT_S)
        host = cluster.leader("__mqtt")
        stream = case.eventually(lambda: create_stream_on(host), trio.WAIT_S)
        cluster.wait_in_sync()
        cluster.barrier()
        self.assertEqual(log_in(host, will=(stream, b"gone", 2)), 0)
        case.eventually(lambda: not any(each["connected"] for each in host.get(
            "/api/v1/mqtt/sessions")["sessions"]), trio.WAIT_S)
        others = cluster.others(host)
        for node in host, *others:
            cluster.kill(node)
        cluster.start_node(host, wait=False)  # It leads the sessions, but not the directory.
        case.eventually(lambda: trio.is_listening(ports[host.id]), trio.WAIT_S)
        self.assertNotEqual(log_in(host), 0)
        for node in others:
            cluster.start_node(node, wait=False)
        case.eventually_equal(stored_count, 1, trio.WAIT_S)


class LocalTopicTest(unittest.TestCase):
    def test_a_message_is_stored_once_if_the_peers_bind_its_subject_too(self):
        ports = {node: leatd.free_port() for node in (1, 2, 3)}
        cluster = self.enterContext(contextlib.closing(trio.Trio(
            config=lambda node: f"mqtt {{ listen: 127.0.0.1:{ports[node]} }}")))
        cluster.start_with_local_topics('t { nats.subjects: ["t.>"] }')
        for words in ("create", "t"), ("config", "t", "nats.subjects=t.>"):
            self.assertEqual(command.run(cluster[1].address, "topic", *words).code, command.OK)
        cluster.barrier()
        sender = self.enterContext(contextlib.closing(client.Client(ports[1])))
        self.assertEqual(sender.log_in().reason, 0)
        for qos in 1, 2, 1:
            self.assertEqual(sender.publish("t/a", b"%d" % qos, qos), 0)
        self.assertEqual(command.run(cluster[1].address, "consume", "t", "-e", "-f", "%v").out,
                         "121")


if __name__ == "__main__":
    unittest.main()

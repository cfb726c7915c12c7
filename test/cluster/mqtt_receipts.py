"""An MQTT message that any node has acknowledged is in its replicated stream or topic."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import unittest

import trio

from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from mqtt import client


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

"""A standalone leatd's topics join a real Kafka cluster, and a Java broker then leads them."""
# SPDX-License-Identifier: Apache-2.0
import time
import unittest

from lib import api
from lib import batch
from lib import case
from lib import command
from lib.cluster import loner
from lib.compat.cluster import CONFIG_TOOL
from lib.compat.cluster import WithCluster


class JoinedTest(WithCluster):
    def topic_id(self, client):
        return client.ask("Metadata", 12, topics=[{"name": "orders"}])["topics"][0]["topic_id"]

    def produce(self, client, value, producer_id):
        records = batch.build([(None, value, ())], int(time.time() * 1000), producer_id=producer_id,
                              producer_epoch=0, sequence=0)
        self.assertEqual(loner.produce(client, records), 0)

    def test_topics_join(self):
        member = loner.Loner(f"127.0.0.1:{self.kafka.ports['controller']}", member="broker")
        self.addCleanup(member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(member.tail()))
        member.start_alone()
        self.assertEqual(member.stop(), 0)
        member.start()
        self.wait_state(member, "running")
        out = self.kafka.tool("TopicCommand", "--create", "--topic", "taken",
                              "--replica-assignment", "1")
        self.assertIn("Created topic", out)
        done = command.run(f"127.0.0.1:{self.kafka.ports['broker']}", "cluster", "join", "--yes",
                           "--http", f"127.0.0.1:{member.http_port}", "--replicas", "2",
                           "--timeout", "60s")
        self.assertEqual(done.code, 8, done)

        # Both brokers have the topic; its records, offsets and settings are unchanged.
        self.wait_partition("orders", "7", ["1", "7"])
        ours, java = api.Client(member.port), api.Client(self.kafka.ports["broker"])
        self.addCleanup(ours.close)
        self.addCleanup(java.close)
        orders = self.topic_id(java)
        self.assertEqual(loner.read(ours, orders), member.before)
        found = java.ask("FindCoordinator", 4, key_type=0, coordinator_keys=["g"])
        coordinator = {1: java, 7: ours}[found["coordinators"][0]["node_id"]]
        self.assertEqual(loner.committed(coordinator), (3, "so far"))
        out = self.kafka.tool(CONFIG_TOOL, "--describe", "--topic", "orders")
        self.assertIn(f"retention.ms={loner.RETENTION_MS}", out)

        # Kafka's broker has loaded the replicated batches and accepts the cluster's producers.
        claim = java.ask("InitProducerId", 4, transactional_id=None, transaction_timeout_ms=0)
        self.produce(ours, b"to leatd", claim["producer_id"])
        self.assertEqual(member.stop(), 0)
        self.wait_partition("orders", "1", ["1"])
        self.produce(java, b"to Java", loner.OWN)
        batches, aborted = loner.read(java, orders)
        self.assertEqual((batches[:-2], aborted), member.before)
        self.assertEqual([each[2][0][2] for each in batches[-2:]], [b"to leatd", b"to Java"])
        member.start()
        self.wait_partition("orders", "1", ["1", "7"])


if __name__ == "__main__":
    unittest.main()

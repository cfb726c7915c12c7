"""Three brokers (two or three of them leatd) with three replicas are each stopped and killed."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import tempfile
import unittest

from lib import case
from lib.compat import nodes


class ReplicasTest(unittest.TestCase):
    def cluster(self, leat_count):
        work = tempfile.TemporaryDirectory(prefix="leat-replicas-")
        self.addCleanup(work.cleanup)
        cluster = nodes.Cluster(work.name, leat_count)
        self.addCleanup(cluster.close)
        self.addCleanup(lambda: case.has_failed(self) and cluster.keep_words(
            pathlib.Path.cwd() / f"failed-{self.id()}"))
        cluster.start_all()
        self.assertTrue(cluster.load.goes_on())
        return cluster

    def replace_all(self, leat_count):
        """Stops and restarts each broker in turn; clients keep working."""
        cluster = self.cluster(leat_count)
        for end in ("stop", "kill"):
            for node, broker in cluster.brokers.items():
                getattr(broker, end)()
                self.assertTrue(cluster.load.goes_on(), f"{end} {node}: {cluster.state()}")
                broker.start()
                cluster.wait_in_sync()
                self.assertTrue(cluster.load.goes_on(), f"{end} {node}: {cluster.state()}")
        self.assertEqual(cluster.judge(), [])

    def test_three_leat(self):
        self.replace_all(3)

    def test_two_leat_and_a_java_broker(self):
        self.replace_all(2)


if __name__ == "__main__":
    unittest.main()

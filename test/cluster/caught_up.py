"""/healthz?caught-up=true holds a rolling upgrade back until a node's replicas are in sync."""
# SPDX-License-Identifier: Apache-2.0
import unittest

import trio

PROBE = "/healthz?js-server-only=true&caught-up=true"


class CaughtUpTest(unittest.TestCase):

    def test_a_replica_that_cannot_fetch(self):
        cluster = trio.start(self, routes=False, jetstream=False)
        cluster.create_topic("orders", [[1, 3]])
        cluster.stop(3)
        cluster.freeze(1, fence=False)
        node = cluster.start_node(3, wait=False)
        trio.until(lambda: b"not in sync" in node.fetch(PROBE)[1], cluster.logs)
        self.assertEqual(node.fetch(PROBE)[0], 503)
        self.assertEqual(node.fetch("/healthz")[0], 200)
        cluster.thaw(1)
        trio.until(lambda: node.fetch(PROBE)[0] == 200, cluster.logs)
        self.assertIn(3, cluster.partition("orders").isr)


if __name__ == "__main__":
    unittest.main()

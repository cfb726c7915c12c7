"""/healthz?caught-up=true holds an upgrade back until a node's replicas and voter are in sync."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib.cluster import founding
from lib.cluster import trio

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


class VoterTest(founding.FakeJavaCase):
    members = founding.QuorumCase.members

    def test_a_controller_that_replaces_a_lost_one(self):
        def probe():
            return trio.Node.fetch(node, PROBE)[1]

        def describe_with_time(request):
            response = describe(request)
            for voter in response["topics"][0]["partitions"][0]["current_voters"]:
                voter["last_caught_up_timestamp"] += quorum.reports
            return response

        quorum, (*_, node) = self.members(3)
        self.assertEqual(node.stop(), 0)
        quorum.fence(3)
        quorum.release(3)
        node.config = node.config.replace(founding.QUICK, "")  # An idle fetch outlasts its session.
        node.start()
        self.until(lambda: node.report()["state"] == "running" and node.report()["has_quorum"])
        # The mock's times stand still, like that of a lost voter.
        self.until(lambda: b"controller is not current" in probe(), probe)
        describe, quorum.on_describequorum = quorum.on_describequorum, describe_with_time
        self.until(lambda: b'"ok"' in probe(), probe)
        voters, quorum.voters = quorum.voters, quorum.voters[:2]
        self.until(lambda: len(node.report()["voters"]) == 2)
        self.until(lambda: b"controller is not current" in probe(), probe)
        quorum.voters = voters
        self.until(lambda: b'"ok"' in probe(), probe)


if __name__ == "__main__":
    unittest.main()

"""A node does not run beside nodes that are older than the previous release."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
import tempfile
import unittest
from unittest import mock

from lib import leatd
from lib.cluster import placed
from lib.cluster import trio

ADVICE = re.compile(r"node \d runs a release before 0\.6; stop all nodes .* release by release")
HALT = "refuses all clients"


class ReleasesTest(placed.Case):

    def release(self, version):
        """Returns a context in which nodes start from a copy of leatd that reports this version."""
        # Like those releases, the copy accepts every peer.
        program = pathlib.Path(leatd.BINARY).read_bytes().replace(b"leat 0.6\0", b"leat 0.0\0")
        own = re.search(r"\d+\.\d+\.\d+", leatd.run(["--version"])[1])[0]
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "leatd"
        path.write_bytes(program.replace(f"leat {own}\0".encode(), f"leat {version}\0".encode()))
        path.chmod(0o700)
        return mock.patch.object(leatd, "BINARY", str(path))

    def advice(self, node):
        return [line for line in self.cluster[node].lines if ADVICE.search(line)]

    def test_a_single_upgraded_node_halts_until_the_full_stop(self):
        with self.release("0.5.0"):
            self.start()
        self.client(2).must("STREAM.CREATE.S", {"name": "S", "num_replicas": 3})
        self.cluster.stop(1)
        self.cluster.start_node(1, wait=False)
        self.assertIn(HALT, trio.until(lambda: self.advice(1))[0])
        trio.until(lambda: self.cluster[1].report()["state"] == "fenced", self.cluster[1].report)
        self.assertEqual(self.client(2).store("S"), 1)
        for node in self.cluster:
            self.cluster.kill(node)
            node.lines.clear()
        self.cluster.start()
        self.assertEqual(self.client(1).store("S"), 2)
        self.assertEqual([self.advice(node) for node in self.cluster.nodes], 3 * [[]])

    def test_a_single_outdated_node_is_reported_and_halts_no_other(self):
        self.start()
        with self.release("0.6.0"):
            self.cluster.restart(2)
        with self.release("0.5.0"):
            self.cluster.restart(3)
        (line,) = trio.until(lambda: self.advice(1))
        self.assertIn("node 3 runs", line)
        self.assertNotIn(HALT, line)
        self.client(1).must("STREAM.CREATE.S", {"name": "S"})


if __name__ == "__main__":
    unittest.main()

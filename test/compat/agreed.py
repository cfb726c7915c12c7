"""The check of cluster/agreement.py on a founded cluster, whose dead node takes a voter with it."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import sys
import unittest

from lib import case
from lib import founders
from lib.cluster import settled
from lib.compat import founded

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parent.parent / "cluster"))

import agreement


class FoundedTest(agreement.Agreement, unittest.TestCase):
    voters = 3

    @classmethod
    def start(cls):
        settings = "".join(f"{name}: {value}\n" for name, value in settled.SETTINGS.items())
        nodes = [founders.Node(name) for name in ("n1", "n2", "n3")]
        for node in nodes:
            cls.addClassCleanup(node.close)
            node.configure(nodes, more=f"kafka {{\n{founded.KAFKA}{settings}}}")
            node.start()
        for node in nodes:
            case.eventually(lambda node=node: node.report()["state"] == "running",
                            founded.FoundedCase.timeout_s, 0.1, node.report)
        settled.wait_settled(nodes)
        return nodes

    @classmethod
    def kill(cls, node):
        node.kill()


if __name__ == "__main__":
    unittest.main()

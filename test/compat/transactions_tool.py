"""Kafka's kafka-transactions.sh finds and aborts a hanging transaction."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import subprocess
import unittest

from lib import leatd
from lib.cluster import hanging
from lib.compat import cluster


def tool(server, line):
    return subprocess.run(
        [*cluster.JAVA, "org.apache.kafka.tools.TransactionsCommand", "--bootstrap-server",
         server.address, *line.split()],
        stdout=subprocess.PIPE, text=True, timeout=cluster.TOOL_S, check=True).stdout


class ToolTest(unittest.TestCase):

    def test_find_and_abort(self):
        find = "find-hanging --topic orders --max-transaction-timeout 0"
        server = self.enterContext(contextlib.closing(leatd.Server())).start()
        hanging.lose_coordinator(server, "orders")
        self.assertIn("orders", tool(server, find))
        tool(server, "abort --topic orders --partition 0 --start-offset 0")
        self.assertNotIn("orders", tool(server, find))


if __name__ == "__main__":
    unittest.main()

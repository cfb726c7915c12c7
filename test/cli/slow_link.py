"""leat over a slow link: records that are still queued do not time out."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
import unittest

from lib import command
from lib import leatd

RATE, SIZE, TIMEOUT = "20mbit", 20000000, "3s"  # the transfer takes 8 s


class SlowLinkTest(command.CommandCase):

    def test_a_large_file_arrives(self):
        name = self.make_topic()
        lines = b"%0999d\n" * (SIZE // 1000) % tuple(range(SIZE // 1000))
        done = command.run(self.server.address, "--timeout", TIMEOUT, "produce", name, stdin=lines)
        self.assertEqual((done.code, done.err), (command.OK, ""))
        (found,) = self.leat_json("topic", "describe", name)
        self.assertEqual(sum(part["end"] for part in found["partitions"]), SIZE // 1000)


if __name__ == "__main__":
    if "LEAT_INSIDE" not in os.environ:
        os.environ["LEAT_INSIDE"] = "yes"
        os.execvp("unshare", [*leatd.UNSHARE, "--net", sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["tc", "qdisc", "add", "dev", "lo", "root", "tbf", "rate", RATE, "burst", "128k",
                    "latency", "100ms"], check=True)
    unittest.main()

"""The manual's procedure for full disks, which the nodes share with their controllers."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
import time
import unittest

import confluent_kafka

from lib import disk
from lib.compat import manual
from lib.compat import recovery

MIB = 1 << 20
DISK_BYTES = 256 * MIB
RECORD_BYTES = 200_000


class FullTest(recovery.Case):
    def install(self, count):
        super().install(count)
        for node in self.nodes:
            node.data.mkdir(exist_ok=True)
            disk.mount(node.data, DISK_BYTES)
            self.addCleanup(subprocess.run, ["umount", "--lazy", node.data], check=True)
            self.addCleanup(node.crash)

    def fill(self):
        """Writes old records as fast as possible, until a majority of the disks is full."""
        producer = confluent_kafka.Producer({**self.work.settings(), "log_level": 0})
        two_days_ago_ms = int(time.time() - 2 * 86400) * 1000
        for _ in range(DISK_BYTES // RECORD_BYTES):
            producer.produce("orders", bytes(RECORD_BYTES), timestamp=two_days_ago_ms)
        self.until(lambda: sum(node.report()["disk_full"] for node in self.nodes) > 1)
        producer.purge()

    def wait_content(self, node):
        """A server that is a minute old has a forecast, and these disks have just filled up."""
        def is_content():
            lines = self.doctor(node).splitlines()
            return lines and lines[-1].startswith(("No problems found.", "0 problems")) and all(
                "at the present rate" in line for line in lines if line.startswith("warning"))
        self.until(is_content, lambda: self.doctor(node))

    def test_full_disks(self):
        if not disk.is_inside():  # The other procedures need no mount namespace.
            subprocess.run([sys.executable, __file__], check=True, env={
                **os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "LEAT_CONTROLLER_HOST": ""})
            return
        self.found()
        first = self.nodes[0]
        first.run("leat topic create orders old -p 3 -c segment.bytes=4194304")
        controllers = [node.service.process for node in self.nodes]
        self.fill()
        for node in self.nodes:
            self.assertGreater(disk.free_bytes(node.data), 24 * MIB)
            disk.fill(node.data)  # The journals release some space, so keep the disks full.
        self.until(lambda: all(node.report()["disk_full"] for node in self.nodes))
        first.run("leat consume payments -g late -n 1 -o start",
                  "leat group seek late payments --to start",
                  *manual.blocks("operation.md", "Full disk")[0])
        self.finish()
        self.assertEqual([each.poll() for each in controllers], [None] * len(controllers))


if __name__ == "__main__":
    if not disk.is_inside():
        found = disk.enter()
        sys.exit(f"FAILED: this test {found}" if isinstance(found, str) else found)
    unittest.main()

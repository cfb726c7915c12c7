"""The probes of the Helm chart keep a node with a full disk in service. Needs a mount namespace."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from lib import browser
from lib import disk
from lib.cluster import trio

TEMPLATE = pathlib.Path(__file__).resolve().parents[2] / "etc/helm/leat/templates/statefulset.yaml"
PROBES = dict(re.findall(r'(\w+)Probe:\s+httpGet: \{path: "?([^",]+)', TEMPLATE.read_text()))
DISK_BYTES = 1 << 30


def resize(node, size_bytes):
    subprocess.run(["mount", "-o", f"remount,size={size_bytes}", node.data.parent], check=True)


class FullDiskTest(unittest.TestCase):

    def setUp(self):
        folders = [pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) for _ in "123"]
        for folder in folders:
            disk.mount(folder, DISK_BYTES)
            self.addCleanup(disk.unmount, folder)
        self.cluster = trio.Trio(cores=1, routes=False, jetstream=False)
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        for node, folder in zip(self.cluster, folders, strict=True):
            node.data = folder / "data"
        self.cluster.start().create_topic("orders", [[1, 2, 3]])

    def fill(self, node):
        """Shrinks the disk, starts a write, and waits until the node reports the lack of space."""
        resize(node, shutil.disk_usage(node.data).used + disk.MARGIN_BYTES)
        writer = http.client.HTTPConnection("127.0.0.1", self.cluster[1].http_port)
        self.addCleanup(writer.close)
        writer.request("POST", "/api/v1/publish?topic=orders", "late")
        self.wait_until_full(node)

    def wait_until_full(self, node):
        trio.until(lambda: b"disk is full" in node.fetch("/healthz")[1], self.cluster.logs)

    def test_probes(self):
        second, third = self.cluster[2], self.cluster[3]
        console = browser.Client(self.cluster[1].http_port)
        self.assertEqual(console.post("publish?topic=orders", "paid")[0], 200)
        self.fill(third)
        status, body = third.fetch(PROBES["readiness"])
        self.assertEqual((status, json.loads(body).get("warning")),
                         (200, "the disk is full, so writes are refused"))
        self.assertEqual(third.fetch(PROBES["liveness"])[0], 200)
        self.assertEqual(third.fetch("/healthz?js-server-only=true")[0], 503)
        query = json.dumps({"sql": "select _value from orders"})
        _, body = browser.Client(third.http_port).post(
            "sql", query, **{"Content-Type": "application/json"})
        self.assertIn(b"paid", body)

        # An upgrade must not go on to one of the two nodes that still take the writes.
        self.cluster.stop(third)
        self.cluster.freeze(1, fence=False)  # so that the node cannot return to the ISR
        self.wait_until_full(self.cluster.start_node(third, wait=False))
        trio.until(lambda: b"not in sync" in third.fetch(PROBES["startup"])[1], self.cluster.logs)
        self.assertEqual(third.fetch(PROBES["startup"])[0], 503)
        self.cluster.kill(second)
        trio.until(lambda: third.fetch(PROBES["startup"])[0] == 200, self.cluster.logs)

        resize(third, DISK_BYTES)
        trio.until(lambda: third.fetch("/healthz?js-server-only=true")[0] == 200, self.cluster.logs)


if __name__ == "__main__":
    if not disk.is_inside():
        found = disk.enter()
        sys.exit(f"FAILED: this test {found}" if isinstance(found, str) else found)
    unittest.main()

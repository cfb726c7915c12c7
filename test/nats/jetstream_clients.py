#!/usr/bin/env python3
"""Runs typical JetStream application code with the Node.js clients and nats.c."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import subprocess
import unittest

from lib import case
from lib import jetstream
from lib import websocket

NODE = pathlib.Path(__file__).resolve().parent / "js"


class Clients(jetstream.StreamCase):
    config = jetstream.StreamCase.config + websocket.BLOCK
    cores = 2

    def run_client(self, *command):
        done = subprocess.run(
            command, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            timeout=100 * case.SLOWER,
            env={**os.environ, "LEAT_NATS": f"127.0.0.1:{self.server.nats_port}",
                 "LEAT_WEBSOCKET": websocket.address_of(self.server)})
        self.assertEqual(done.returncode, 0, done.stdout.decode(errors="replace")[-12000:])

    def test_node(self):
        self.assertTrue((NODE / "node_modules" / "@nats-io" / "obj").is_dir(),
                        f"the clients are not installed: cd {NODE} && npm ci --ignore-scripts")
        self.run_client("node", "--test", str(NODE / "jetstream.test.js"))

    def test_libnats(self):
        self.run_client(os.environ["LEAT_LIBNATS"], f"nats://127.0.0.1:{self.server.nats_port}")


if __name__ == "__main__":
    unittest.main()

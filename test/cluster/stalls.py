"""A disk that does not respond is reported, and holds up neither a partition nor the truth."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import os
import pathlib
import re
import signal
import unittest
import urllib.error
import urllib.request
from unittest import mock

from lib import api
from lib import command
from lib import dead_letters
from lib import jetstream
from lib import leatd
from lib import raw
from lib.cluster import placed
from lib.cluster import trio
from lib.mqtt import device

SETTINGS = "replica.lag.time.max.ms=600000"  # so that only the node itself can leave the ISR
LOGIN = {"user": "hashed", "pass": "U*U"}  # a worker thread checks this password
USERS = """authorization { users [
    { user: guest, password: g }
    { user: hashed, password: "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW" }
] }
no_auth_user: guest
kafka { anonymous: true }
"""


def page(port, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=trio.WAIT_S) as got:
            return got.read().decode()
    except urllib.error.HTTPError as error:
        return error.read().decode()


class StallTest(placed.Case):
    def switch(self, server, start):
        """Starts the server, and returns the file whose presence makes its syncs wait."""
        path = pathlib.Path(server.folder, "stalled")
        with mock.patch.dict(os.environ, LD_PRELOAD=os.environ["LEAT_STALLED_LIBRARY"],
                             LEAT_STALLED=str(path)):
            start()
        self.addCleanup(path.unlink, missing_ok=True)
        return path

    def assert_reported(self, server, port):
        trio.until(lambda: "the disk does not respond" in page(port, "/healthz"))
        for _ in range(2):  # the first scrape asks for the free space, which blocks another thread
            seconds = re.search(r"^leat_disk_stalled_seconds (\d+)", page(port, "/metrics"), re.M)
            self.assertGreaterEqual(int(seconds[1]), 5)
        done = command.run(server.address, "doctor")
        self.assertRegex(done.out, r"problem +broker .* has not responded for \d+ s")
        with jetstream.Client(server.nats_port, timeout_s=trio.WAIT_S, **LOGIN) as client:
            self.assertEqual(client.settle(), [])

    def test_a_single_server(self):
        port = leatd.free_port()
        server = jetstream.server(config=f'http: "127.0.0.1:{port}"\n{USERS}')
        self.addCleanup(server.close)
        stall = self.switch(server, server.start)
        client = self.enterContext(jetstream.Client(server.nats_port, timeout_s=trio.WAIT_S))
        client.must("STREAM.CREATE.S", {"name": "S"})
        stall.touch()
        sid = client.ask("S")
        self.assert_reported(server, port)
        self.assertEqual(client.settle(), [])
        stall.unlink()
        self.assertEqual(client.next(sid).json()["seq"], 1)
        trio.until(lambda: json.loads(page(port, "/healthz")) == {"status": "ok"})

    def test_a_leader_hands_over_and_returns(self):
        self.start(cores=2, settings=SETTINGS, config=USERS)
        self.cluster.controller.report_no_authorizer()  # for leat doctor
        node = self.cluster[3]
        stall = self.switch(node, lambda: self.cluster.restart(node))
        client = self.client(1)
        self.assertNotIn("error", client.create("S", num_replicas=3))
        self.cluster.create_topic("idle", [[3, 1, 2]])
        self.cluster.create_topic("busy", [[3, 1, 2]])
        self.cluster.wait_in_sync()
        self.cluster.lead(node, "S")
        self.assertEqual(client.store("S", b"before"), 1)
        stall.touch()
        client.publish("S", b"in doubt", reply="nobody")
        with api.Client(node.port, trio.WAIT_S) as producer, self.assertRaises(raw.Closed):
            dead_letters.produce(producer, "busy", [b"in doubt"])
        self.assert_reported(node, node.http_port)
        trio.until(lambda: all(self.cluster.partition(name).leader in (1, 2)
                               for name in ("S", "idle")), self.cluster.logs)
        numbers = [self.client(each).store("S", b"during") for each in self.cluster]
        stall.unlink()
        self.cluster.wait_in_sync()
        self.cluster.lead(node, "S")
        for number in numbers:
            found = client.must("STREAM.MSG.GET.S", {"seq": number})
            self.assertEqual(found["message"]["data"], "ZHVyaW5n")

    def test_a_node_that_has_left_does_not_deny_its_topics(self):
        """The stall keeps the node between its departure and the end of its connections."""
        port = leatd.free_port()
        self.start(cores=2, config=lambda node: (
            f"mqtt {{ listen: 127.0.0.1:{port} }}" if node == 3 else ""))
        node = self.cluster[3]
        stall = self.switch(node, lambda: self.cluster.restart(node))
        self.assertEqual(command.run(node.address, "topic", "create", "t", "-r", "3", "-c",
                                     "nats.subjects=t").code, command.OK)
        self.cluster.wait_in_sync()
        self.cluster.lead(2, "t")
        client, sender = self.client(node), device.Device(port, "sender")
        self.addCleanup(sender.close)
        self.assertEqual(sender.publish("t", b"x"), 0)
        self.cluster.freeze(2, fence=False)
        self.addCleanup(self.cluster.thaw, 2, wait=False)
        sid = client.ask("t")
        self.assertEqual(client.settle(), [])
        stall.touch()
        node.process.send_signal(signal.SIGTERM)
        error = client.next(sid).json()["error"]
        self.assertEqual((error["code"], error["err_code"]), (503, 10077))
        self.assertIn("may have been written", error["description"])
        sender.send_message("t", b"y")
        trio.until(lambda: "message not stored" in "".join(node.lines), node.tail)
        stall.unlink()
        with contextlib.suppress(ConnectionError):
            self.assertGreaterEqual(sender.expect(device.PUBACK).reason, 0x80)


if __name__ == "__main__":
    unittest.main()

"""leat cluster backup and restore under a mock controller; see also compat/recovery_backup.py."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import os
import shutil
import socket
import stat
import threading
import unittest
from unittest import mock

from lib import command
from lib import controller
from lib import leatd
from lib.cluster import founding

LOG = "controller/metadata/__cluster_metadata-0"


@unittest.skipUnless(command.BINARY, "this build has no leat")
class WholeTest(founding.QuorumCase):

    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.object(controller, "NODE_ID", founding.ID_BASE + 2))
        self.file = self.home / "whole.leat"
        self.quorum, self.all = self.members(4, kafka="listen: KAFKA_ADDRESS")
        for node in self.all[:3]:
            self.until(lambda node=node: founding.calls(node, "kafka.Kafka"))
            (node.data / LOG / "0.log").write_text(node.name)
            (node.data / LOG / "quorum-state").write_text("a vote")
        self.places = [str(node.data) for node in self.all]
        self.leat("topic", "create", "t", "--replicas", "3")

    def leat(self, *args, code=command.OK):
        done = command.run(self.all[0].address, *map(str, args))
        self.assertEqual(done.code, code, done)
        return done

    def refuses(self, code, message, *args):
        self.assertIn(message, self.leat("cluster", *args, code=code).err)

    @contextlib.contextmanager
    def without_controller(self):
        self.quorum.shutdown()
        self.quorum.socket.close()
        try:
            yield
        finally:
            self.quorum.socket = socket.create_server(("127.0.0.1", self.quorum.port))
            threading.Thread(target=self.quorum.serve_forever, args=(0.05,), daemon=True).start()

    def test_a_round_trip_through_other_hosts(self):
        (self.home / "leat").symlink_to(command.BINARY)
        via = "--via", f"env HOST={{}} PATH={self.home}"
        self.leat("produce", "t", "before")
        # cli/backup.py tests that a server with a resolver writes this file.
        (self.home / "A.jwt").write_text("token")
        (self.all[1].data / "resolver.path").write_text(str(self.home))
        done = self.leat("cluster", "backup", self.file, "--format", "json", *via,
                         *(f"{node.name}:{node.data}" for node in self.all))
        self.assertEqual(json.loads(done.out)["restore"], f"leat cluster restore {self.file}")
        self.assertEqual(stat.S_IMODE(self.file.stat().st_mode), 0o600)
        self.leat("produce", "t", "after")
        self.refuses(command.USAGE, "exists", "backup", self.file, *self.places)

        identities = [(node.data / "cluster.properties").read_text() for node in self.all]
        for node in self.all:
            node.kill()
        for node in self.all[:3]:
            shutil.rmtree(node.data)
        self.refuses(command.USAGE, "restore the nodes into", "restore", self.file, *via)
        via = (*via, "--yes")
        self.refuses(command.FAILED, "is not empty", "restore", self.file, *via)
        self.assertEqual([node.data.exists() for node in self.all], [False, False, False, True])

        shutil.rmtree(self.all[3].data)
        good, damaged = self.file.read_bytes(), self.home / "damaged"
        flipped = good[:-10] + bytes([good[-10] ^ 1]) + good[-9:]
        for content, message in (good[:-9], "ends early"), (flipped, "is damaged"):
            damaged.write_bytes(content)
            self.refuses(command.FAILED, message, "restore", damaged, "--dry-run")
            self.refuses(command.FAILED, message, "restore", damaged, *via)
            self.assertFalse(any(node.data.exists() for node in self.all))
        self.refuses(command.USAGE, "are n1, n2, n3, n4", "restore", self.file, "n5=/a")

        self.refuses(command.FAILED, "the original cluster seems to be running", "restore",
                     self.file, *via)
        self.assertFalse(any(node.data.exists() for node in self.all))

        with self.without_controller():
            self.leat("cluster", "restore", self.file, f"n1={self.places[0]}", *via)
        self.assertEqual([(node.data / "cluster.properties").read_text() for node in self.all],
                         identities)
        self.assertEqual([(node.data / LOG / "0.log").read_text() for node in self.all[:3]],
                         ["n2"] * 3)
        self.assertEqual(os.listdir(self.all[0].data / LOG), ["0.log"])
        self.assertFalse(self.all[3].controller.exists())
        self.assertEqual([(each.name, each.read_text())
                          for each in (self.all[1].data / "resolver.copy").iterdir()],
                         [("A.jwt", "token")])
        for number in range(1, len(self.all) + 1):
            self.quorum.fence(number)
        for node in self.all:
            node.start()
        self.until(lambda: command.run(self.all[0].address, "produce", "t", "new").code == 0)
        self.assertEqual(self.leat("consume", "t", "-e", "-f", "%v ").out, "before new ")

    def test_an_incomplete_backup_is_refused(self):
        first, *others = self.places
        self.refuses(command.USAGE, "would lack node 1", "backup", self.file, *others)
        self.refuses(command.USAGE, "listed twice", "backup", self.file, first, *self.places)
        self.refuses(command.FAILED, "leat has failed at n1:", "backup", self.file, "n1", *others,
                     "--via", "false")
        with contextlib.closing(leatd.Server()) as single:
            self.refuses(command.FAILED, "use leat backup", "backup", self.file,
                         single.start().data)
        self.all[3].kill()
        self.refuses(command.FAILED, "no server is running", "backup", self.file, *self.places)
        self.assertEqual(list(self.home.glob("whole*")), [])
        out = self.leat("backup", self.home / "one", "--data", first).out
        self.assertIn("only this node", out)
        self.assertNotIn("leatd --data", out)

    def test_writes_resume_if_the_command_hangs(self):
        with socket.socket(socket.AF_UNIX) as peer, peer.makefile() as lines:
            peer.settimeout(self.timeout_s)
            peer.connect(f"{self.places[0]}/leatd.socket")
            peer.sendall(b"hold\n")
            self.assertEqual([lines.readline().split()[0] for _ in range(3)],
                             ["links", "held", "error"])
        self.leat("produce", "t", "x")
        self.leat("cluster", "backup", self.file, *self.places)


if __name__ == "__main__":
    unittest.main()

"""MQTT sessions on a full or damaged disk, in a backup, encrypted, and from a stored sample."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from lib import case
from lib import command
from lib import disk
from lib import leatd
from lib.mqtt import device
from lib.mqtt.sessions import MARKER
from lib.mqtt.sessions import StateCase

SAMPLE = pathlib.Path(__file__).parents[1] / "upgrade/mqtt-sessions-killed.tar.xz"
QUOTA_EXCEEDED = 0x97


class ContextsTest(StateCase):
    def files_with(self, data):
        return [path for path in self.server.data.rglob("*")
                if path.is_file() and data in path.read_bytes()]

    def test_the_stored_sample(self):
        self.serve(start=False)
        subprocess.run(["tar", "-C", self.server.folder, "-xJf", SAMPLE], check=True)
        self.server.start()
        self.check()

    def test_an_encrypted_backup(self):
        self.serve(start=False)
        self.server.encryption = leatd.ENCRYPTION
        self.server.start()
        self.write()
        copy = self.server.folder / "backup"
        done = command.run(self.server.address, "backup", copy, "--data", self.server.data)
        self.assertEqual(done.code, 0, done)
        self.server.kill()
        self.assertEqual(self.files_with(MARKER), [])
        shutil.rmtree(self.server.data)
        copy.rename(self.server.data)
        self.server.start()
        self.check()

    def test_damage_costs_one_write(self):
        self.serve()
        self.write()
        self.connect("other").publish("ü/2", b"this one is damaged")
        self.connect("last").leave()
        self.assertEqual(self.server.stop(), 0)
        for path in self.files_with(b"this one"):
            path.write_bytes(path.read_bytes().replace(b"this one", b"that one"))
        self.server.start()
        self.check()
        case.eventually(lambda: "skipped damaged" in self.server.tail(), device.TIMEOUT_S)

    def test_a_full_disk_refuses_messages_and_delivers_the_queues(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-full-")))
        disk.mount(folder, disk.DISK_BYTES)
        self.addCleanup(disk.unmount, folder)
        self.serve(start=False)
        self.server.data = folder / "data"
        self.server.start()
        self.write()
        sender, numbers = self.connect("filler"), itertools.count()
        disk.fill_up(folder)

        def store():
            return sender.publish(f"z/{next(numbers)}", bytes(100_000), retain=True)
        case.eventually(lambda: store() == QUOTA_EXCEEDED, device.TIMEOUT_S)
        self.assertEqual(self.connect("gerät").receive().payload, MARKER)
        disk.free(folder)
        case.eventually(lambda: store() < 0x80, device.TIMEOUT_S)
        self.server.restart(kill=True)
        self.assertEqual(self.connect("gerät").receive().payload, MARKER)


if __name__ == "__main__":
    if not disk.is_inside():
        found = disk.enter()
        sys.exit(f"FAILED: this test {found}" if isinstance(found, str) else found)
    unittest.main()

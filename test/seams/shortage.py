"""Runs every workload without disk space or descriptors, in a mount namespace."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import resource
import sys
import tempfile
import time
import unittest

from lib import batch
from lib import case
from lib import command
from lib import disk
from lib import leatd
from lib.disk import DISK_BYTES
from lib.disk import fill_up
from lib.seams import capabilities
from lib.seams import contexts
from lib.upgrade import make

STORAGE_ERROR = 56


def succeeds(server, capability, **options):
    try:
        with server.site(**options) as site:
            capability.use(site)
    except (AssertionError, TimeoutError):
        return False
    return True


class ShortageTest(contexts.ContextCase):
    def small_disk(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-full-")))
        disk.mount(folder, DISK_BYTES)
        self.addCleanup(disk.unmount, folder)
        return folder

    def test_a_backup_to_a_full_disk(self):
        folder, server, restored = self.small_disk(), self.server().start(), self.server()
        restored.data = folder / "data"
        self.each(server, "write", of=capabilities.ALL[:1])
        fill_up(folder)
        backup = (server.address, "backup", restored.data, "--data", server.data)
        done = command.run(*backup)
        self.assertNotEqual(done.code, 0)
        self.assertRegex(done.err, "not enough space in .*: 0 B free")
        disk.free(folder)
        self.assertEqual(command.run(*backup).code, 0)
        self.each(restored.start(), "check", of=capabilities.ALL[:1])

    def test_an_import_to_a_full_disk(self):
        folder, server = self.small_disk(), self.server()
        server.data = folder / "data"
        source = make.unpack_kafka(server)
        fill_up(folder)
        code, printed = leatd.run(["import", source, "--data", server.data])
        self.assertEqual(code, 1, printed)
        self.assertRegex(printed, "free|space")
        disk.free(folder)
        code, printed = leatd.run(["import", source, "--data", server.data])
        self.assertEqual(code, 0, printed)
        with server.start().site() as site:
            self.assertEqual(len(site.consume("plain")), 50)

    def test_no_descriptors(self):
        """A server that has opened no log yet cannot open any file for a while."""
        server = self.server()
        self.each(server.start(), "write")
        server.restart()
        sites = [self.enterContext(server.site()) for _ in capabilities.ALL]
        limits = resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (0, limits[1]))
        failures = 0
        for capability, site in zip(capabilities.ALL, sites, strict=True):
            site.set_timeout(0.3)
            try:
                capability.use(site)
            except (AssertionError, OSError):
                failures += 1
        self.assertGreater(failures, 0)
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, limits)
        for capability in capabilities.ALL:
            case.eventually(lambda each=capability: succeeds(server, each), capabilities.TIMEOUT_S,
                            what=capability)
        self.each(server, "check")
        server.restart(kill=True)
        self.each(server, "check")

    def test_a_full_disk(self):
        """Reads continue, nothing acknowledged is lost, and writes resume without a restart."""
        folder = self.small_disk()
        server = self.server()
        server.data = folder / "data"
        self.each(server.start(), "write")
        with server.site() as site:
            site.create("refused")
        fill_up(folder)
        records = capabilities.ALL[0]
        data = batch.build([(None, bytes(100_000), ())], int(time.time() * 1000))
        with server.site() as site:
            code = case.eventually(lambda: site.kafka.produce("refused", 0, data)[0],
                                   capabilities.TIMEOUT_S)
        self.assertEqual(code, STORAGE_ERROR, "clients retry after this error")
        for capability in capabilities.ALL:
            succeeds(server, capability, timeout_s=0.5)
        self.each(server, "check")
        disk.free(folder)
        self.assertTrue(case.eventually(lambda: succeeds(server, records), capabilities.TIMEOUT_S))
        self.each(server, "use", "check")
        server.restart(kill=True)
        self.each(server, "check")


if __name__ == "__main__":
    if not disk.is_inside():
        found = disk.enter()
        sys.exit(f"FAILED: this test {found}" if isinstance(found, str) else found)
    unittest.main()

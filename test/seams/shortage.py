"""Runs the workload of every capability through a full disk, in a mount namespace of its own."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import pathlib
import sys
import tempfile
import unittest

from lib import case
from lib import disk
from seams import capabilities
from seams import contexts

DISK_BYTES = 256 << 20


def succeeds(server, capability, **options):
    try:
        with server.site(**options) as site:
            capability.use(site)
    except (AssertionError, TimeoutError):
        return False
    return True


class ShortageTest(contexts.ContextCase):
    def test_a_full_disk(self):
        """Reads go on, nothing that was answered is lost, and writes resume without a restart."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-full-")))
        disk.mount(folder, DISK_BYTES)
        self.addCleanup(disk.unmount, folder)
        server = self.server()
        server.data = folder / "data"
        self.each(server.start(), "write")
        with open(folder / disk.BALLAST, "wb", 0) as file, contextlib.suppress(OSError):
            while True:
                file.write(bytes(1 << 20))
        records = capabilities.ALL[0]
        self.assertTrue(case.eventually(lambda: not succeeds(server, records, timeout_s=1),
                                        capabilities.TIMEOUT_S))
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

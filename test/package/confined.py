"""Test servers run under the service's system call filter, and the filter is effective."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import signal
import subprocess
import unittest

from lib import leatd
from lib import sql


class ConfinedTest(sql.SqlCase):
    def test_a_query_runs_under_the_filter(self):
        status = pathlib.Path(f"/proc/{self.server.process.pid}/status").read_text()
        self.assertIn("NoNewPrivs:\t1", status)
        self.assertIn("Seccomp:\t2", status)
        self.assertEqual(self.rows("SELECT 1"), [{"1": 1}])

    def test_a_forbidden_call_ends_the_process(self):
        for command, code in ((["/bin/true"], 0), (["/usr/sbin/chroot", "/", "true"],
                                                   -signal.SIGSYS)):
            done = subprocess.run([*leatd.CONFINE, *command], check=False, cwd=self.server.folder)
            self.assertEqual(done.returncode, code, command)


if __name__ == "__main__":
    unittest.main()

"""Runs the workload of every capability in the contexts of test/SEAMS.md that need one server."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib.seams import capabilities
from lib.seams.contexts import ContextCase


class ContextsTest(ContextCase):
    def test_restart(self):
        for is_killed in (True, False):
            server = self.server().start()
            self.each(server, "write")
            for _ in range(2):
                server.restart(kill=is_killed)
                self.each(server, "check", "use", "check")

    def test_backup(self):
        server = self.server().start()
        self.each(server, "write")
        self.restore(server)
        self.each(server.start(), "check", "use", "check")

    def test_accounts(self):
        """The same names in $G and in an account are different objects, also in a backup."""
        server = self.server(has_accounts=True).start()
        server.intruders.enter("SHOP", server.port, "ann", "ann")
        own = [each for each in capabilities.ALL if not isinstance(each, capabilities.Subjects)]
        self.each(server, "write", user="admin")
        self.each(server, "write", user="ann", of=own)
        self.restore(server)
        server.start()
        self.each(server, "check", "use", "check", user="admin")
        self.each(server, "check", "use", "check", user="ann", of=own)


if __name__ == "__main__":
    unittest.main()

"""leat tries each address of a list, for Kafka, HTTP and NATS."""
# SPDX-License-Identifier: Apache-2.0
#
# The default ports are needed, so the test runs in a network namespace of its own.
import os
import subprocess
import sys
import unittest

from lib import command
from lib import leatd

DEAD, LIVE = "127.0.0.3", "127.0.0.1"


class AddressesTest(unittest.TestCase):

    def test_the_first_address_is_dead(self):
        server = leatd.Server(cores=1, nats=True, config=f"http: {LIVE}:8222\njetstream {{}}")
        server.nats_port = 4222
        self.addCleanup(server.close)
        server.start()
        both = f"{DEAD}:{server.port},{server.address}"
        for address, options in (both, ()), (server.address, ("--http", f"{DEAD},{LIVE}:8222")):
            done = command.run(address, "sql", "select 41 + 1 as n", "--format", "csv", *options)
            self.assertEqual((done.code, done.out.split()), (command.OK, ["n", "42"]), done)
        self.assertEqual(command.run(DEAD, "sql", "select 1").code, command.UNREACHABLE)
        for address, options in (both, ()), (server.address, ("--nats", f"{DEAD},{LIVE}")):
            done = command.run(address, "stream", "why", "ORDERS", *options)
            self.assertEqual(done.code, command.NOT_FOUND, done)


if __name__ == "__main__":
    if "LEAT_INSIDE" not in os.environ:
        os.environ["LEAT_INSIDE"] = "yes"
        os.execvp("unshare", [*leatd.UNSHARE, "--net", sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    unittest.main()

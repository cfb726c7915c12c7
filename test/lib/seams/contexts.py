"""A server with every capability, and a test case that runs their workloads on it."""
# SPDX-License-Identifier: Apache-2.0
import shutil
import unittest

from lib import case
from lib import command
from lib import leatd
from lib.seams import capabilities

ACCOUNTS = """
authorization { users: [{ user: admin, password: admin }, { user: bob, password: bob }] }
accounts { SHOP { jetstream: enabled, users: [{ user: ann, password: ann }] } }
"""
KAFKA_USERS = "sasl.enabled.mechanisms: PLAIN, users { admin: admin, bob: bob }"


class Server(leatd.Server):
    def __init__(self, has_accounts=False, settings="", **options):
        super().__init__(listens=False, nats=True, **options)
        self.http_port = leatd.free_port()
        protocol = "SASL_PLAINTEXT" if has_accounts else "PLAINTEXT"
        self.config = f"""
            listen: "127.0.0.1:{self.nats_port}"
            http: "127.0.0.1:{self.http_port}"
            jetstream: enabled
            {ACCOUNTS if has_accounts else ""}
            kafka {{
                listeners: "{protocol}://{self.address}"
                {KAFKA_USERS if has_accounts else ""}
                {capabilities.SETTINGS}
                {settings}
            }}"""

    def site(self, user=None, **options):
        return capabilities.Site(self.port, self.nats_port, self.http_port, user, **options)


class ContextCase(unittest.TestCase):
    server_kind = Server

    def server(self, **options):
        server = self.server_kind(**options)
        self.addCleanup(server.close)
        self.addCleanup(lambda: case.has_failed(self) and print(server.tail()))
        return server

    def each(self, server, *steps, user=None, of=capabilities.ALL):
        for capability in of:
            for step in steps:
                with self.subTest(type(capability).__name__, step=step), server.site(user) as site:
                    getattr(capability, step)(site)

    def restore(self, server):
        """Kills the running server and replaces its data directory with a backup taken just
        before."""
        copy = server.folder / "backup"
        done = command.run(server.address, "backup", copy, "--data", server.data)
        self.assertEqual(done.code, 0, done)
        server.kill()
        shutil.rmtree(server.data)
        copy.rename(server.data)

"""leat profile: the file, the precedence, and where credentials are sent."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import re
import socket
import subprocess
import tempfile
import unittest

import confluent_kafka

from lib import case
from lib import command
from lib import cutter
from lib import leatd
from lib import sql


class StrictNonces(cutter.Cutter):
    """Lets a SCRAM login fail if it has the client's nonce twice, as Kafka 4 does."""

    def _pass_on(self, source):
        try:
            data = source.recv(cutter.PIECE_BYTES, socket.MSG_PEEK)
            if found := re.search(rb"c=biws,r=(.{16,})\1.*,p=(.)", data):
                source.recv(len(data))
                other = b"B" if found[2] == b"A" else b"A"
                self.peers[source].sendall(data[:found.start(2)] + other + data[found.end(2):])
            elif data:
                self.peers[source].sendall(source.recv(len(data)))
        except OSError:
            data = b""
        if not data:
            self._drop(source)


class ScramTest(unittest.TestCase):
    @unittest.skipIf(confluent_kafka.libversion()[1] >= 0x020601ff, "librdkafka's nonce is correct")
    def test_a_refused_nonce_is_not_reported_as_a_wrong_password(self):
        server = leatd.Server(listens=False)
        self.addCleanup(server.close)
        server.config = (f'listen: "127.0.0.1:{leatd.free_port()}"\n'
                         'authorization { users: [{ user: "ann", password: "secret" }] }\n'
                         f'kafka {{ listen: "SASL_PLAINTEXT://{server.address}"\n'
                         "nats_users: true }")
        proxy = StrictNonces(server.start().port)
        self.addCleanup(proxy.close)
        login = ("-Xsecurity.protocol=sasl_plaintext", "-Xsasl.mechanism=SCRAM-SHA-512",
                 "-Xsasl.username=ann", "-Xsasl.password=secret")
        self.assertEqual(command.run(server.address, "produce", "t", "x", *login).code, command.OK)
        for words in ("consume", "t"), ("produce", "t", "y"), ("produce", "t", "--txn=a", "y"):
            done = command.run(f"127.0.0.1:{proxy.port}", *words, *login,
                               "--timeout", f"{5 * case.SLOWER}s")
            self.assertEqual(done.code, command.DENIED, done.err)
            self.assertIn("the password is correct", done.err)


class ProfilesTest(sql.SqlCase):
    kafka = "anonymous: true"
    settings = 'authorization { users: [{ user: "ann", password: "top secret" }] }'

    def leat(self, *args, stdin="", code=command.OK, **variables):
        kept = {name: value for name, value in os.environ.items()
                if not name.startswith(("LEAT_", "NATS_"))}
        done = subprocess.run([command.BINARY, *args], input=stdin, text=True, check=False,
                              capture_output=True, timeout=command.TIMEOUT_S,
                              env={**kept, "XDG_CONFIG_HOME": self.home, **variables})
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertNotIn("top secret", done.stdout + done.stderr)
        return done.stdout + done.stderr

    def setUp(self):
        super().setUp()
        self.home = self.enterContext(tempfile.TemporaryDirectory())
        self.file = pathlib.Path(self.home, "leat", "profiles.json")
        self.leat("profile", "create", "p", "-b", self.server.address, "--http",
                  f"127.0.0.1:{self.http_port}", "sasl.username=ann", "sasl.password=-",
                  "nats=nats://ann:top secret@127.0.0.1:1", stdin="top secret\n")
        self.leat("profile", "use", "p")

    def test_the_encoding_of_csv_does_not_apply_to_the_file(self):
        self.leat("produce", "t", "-f", "csv", "--encoding", "utf-16", stdin="")

    def test_the_file(self):
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        self.assertIn("nats://(hidden)@127.0.0.1:1", self.leat("profile", "show", "--json"))
        self.assertIn("ann", self.leat("profile", "list"))
        before = self.file.read_bytes()
        self.leat("profile", "set", "p", "sasl.username=bob", "sasl.pasword=top secret", code=2)
        self.leat("profile", "set", "p", "top secret", code=command.USAGE)
        self.leat("profile", "create", "p", "-b", "x", code=command.FAILED)
        self.assertEqual(self.file.read_bytes(), before)
        self.file.chmod(0o640)
        self.assertIn("chmod 600", self.leat("topic", "list", code=command.FAILED))
        self.file.chmod(0o600)
        self.file.write_bytes(before[:-5])
        self.leat("profile", "create", "q", "-b", "x", code=command.FAILED)
        self.file.write_bytes(before)
        self.leat("profile", "delete", "p", "--yes")
        self.leat("topic", "list", "--profile", "p", code=command.NOT_FOUND)

    def test_precedence(self):
        nowhere = "127.0.0.1:1"
        self.leat("topic", "list")
        self.leat("topic", "list", LEAT_BOOTSTRAP=nowhere, code=command.UNREACHABLE)
        self.leat("topic", "list", "--profile", "p", LEAT_BOOTSTRAP=nowhere)
        self.leat("topic", "list", "--profile", "p", "-b", nowhere, code=command.UNREACHABLE)
        self.leat("sql", "SELECT 1", "-X", "sasl.password=no", code=command.DENIED)
        self.leat("sql", "SELECT 1", LEAT_PROPERTIES="sasl.password=no", code=command.DENIED)
        self.leat("sql", "SELECT 1", "--profile", "p", LEAT_PROPERTIES="sasl.password=no")

    def test_credentials_go_only_to_named_addresses(self):
        other = f"http://127.0.0.1:{self.http_port}"
        # The server needs no login here, but rejects a wrong password that reaches it.
        self.leat("profile", "set", "p", "sasl.password=wrong")
        self.leat("sql", "SELECT 1", code=command.DENIED)
        self.leat("schema", "list", code=command.DENIED)
        self.leat("sql", "SELECT 1", "--http", other, "--profile", "p", code=command.DENIED)
        self.assertIn("credentials are not sent", self.leat("sql", "SELECT 1", "--http", other))
        self.leat("schema", "list", LEAT_REGISTRY=other)
        self.leat("sql", "SELECT 1", "--http", other[7:], "-b", "127.0.0.1:1")
        self.leat("sql", "SELECT 1", "--http", other[7:], "-X", "bootstrap.servers=127.0.0.1:1")


class DeniedTest(case.ServerCase):
    config = """kafka {
        authorizer.class.name: "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
        allow.everyone.if.no.acl.found: true
    }"""

    def test_a_denied_producer_has_the_exit_code_for_access(self):
        """The denial may arrive before, between or after the calls that queue the records."""
        def leat(*args, stdin=None):
            return command.run(self.server.address, *args, stdin=stdin)

        leat("topic", "create", "t")
        leat("acl", "allow", "*", "describe", "t")
        leat("acl", "deny", "*", "write", "*")
        leat("acl", "allow", "*", "describe", "cluster:")
        for count in (1, 1000, 300000):
            done = leat("produce", "t", stdin="x\n" * count)
            self.assertEqual(done.code, command.DENIED, done.err)
            self.assertIn("not authorized to write to t", done.err)


if __name__ == "__main__":
    unittest.main()

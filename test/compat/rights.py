"""Kafka's tools and nsc manage users and permissions on a secured leatd."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

from lib import case
from lib import leatd
from lib import nats
from lib import nkey
from lib.compat.cluster import CONFIG_TOOL
from lib.compat.cluster import JAVA
from lib.compat.cluster import TOOL_S
from lib.nats_cases.program import Program

NSC = os.environ.get("NSC", "")
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


class KafkaTools(unittest.TestCase):
    """kafka-configs creates a user, and kafka-acls sets the user's permissions."""

    def setUp(self):
        self.port = leatd.free_port()
        self.server = leatd.Server(listens=False, args=("--nats-listen", "none"), config=f"""
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{self.port}"
                users {{ admin: adminsecret }}
                authorizer.class.name: {AUTHORIZER}
                super.users: "User:admin"
            }}""")
        self.addCleanup(self.server.close)
        self.server.start()
        for name in "admin", "carol":
            (self.server.folder / name).write_text(
                "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n"
                "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
                f'username="{name}" password="{name}secret";\n', encoding="ascii")

    def tool(self, name, *arguments, user="admin", text=None):
        """Runs a tool and returns its stdout and stderr."""
        name = name if name.startswith("kafka.") else "org.apache.kafka.tools." + name
        done = subprocess.run(
            [*JAVA, name, "--bootstrap-server", f"127.0.0.1:{self.port}",
             "--command-config", str(self.server.folder / user), *arguments],
            input=text, capture_output=True, text=True, timeout=TOOL_S, check=False)
        return done.stdout + done.stderr

    def produce(self):
        return self.tool("ConsoleProducer", "--topic", "orders", "--sync", user="carol",
                         text="hello\n")

    def test_users_and_acls(self):
        users = ("--entity-type", "users", "--entity-name", "carol")
        self.assertIn("Created topic orders.", self.tool("TopicCommand", "--create", "--topic",
                                                         "orders"))
        said = self.tool(CONFIG_TOOL, "--alter", *users, "--add-config",
                         "SCRAM-SHA-256=[iterations=8192,password=carolsecret]")
        self.assertIn("Completed updating config for user carol.", said)
        said = self.tool(CONFIG_TOOL, "--describe", *users)
        self.assertIn("SCRAM-SHA-256=iterations=8192", said)
        self.assertNotIn("orders", self.tool("TopicCommand", "--list", user="carol"))
        self.assertIn("TopicAuthorizationException", self.produce())
        rule = ("--allow-principal", "User:carol", "--operation", "Write", "--topic", "ord",
                "--resource-pattern-type", "prefixed")
        self.assertIn("operation=WRITE, permissionType=ALLOW", self.tool("AclCommand", "--add",
                                                                         *rule))
        self.assertNotIn("Exception", self.produce())
        said = self.tool("AclCommand", "--list", "--topic", "orders", "--resource-pattern-type",
                         "match")
        self.assertIn("principal=User:carol", said)
        self.assertIn("ClusterAuthorizationException", self.tool("AclCommand", "--list",
                                                                 user="carol"))
        self.tool("AclCommand", "--remove", "--force", *rule)
        self.assertIn("TopicAuthorizationException", self.produce())
        self.tool("AclCommand", "--add", "--producer", "--allow-principal", "User:carol",
                  "--topic", "orders")
        self.assertNotIn("Exception", self.produce())
        self.tool(CONFIG_TOOL, "--alter", *users, "--delete-config", "SCRAM-SHA-256")
        self.assertIn("SaslAuthenticationException", self.produce())


@unittest.skipUnless(NSC, "go is not installed, which builds nsc")
class Nsc(unittest.TestCase):
    """nsc creates the operator, accounts and users, and generates the server's configuration."""

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-nsc-"))
        self.addCleanup(shutil.rmtree, self.folder)

    def nsc(self, *arguments):
        if arguments[0] == "add":  # The default is ML-DSA, which nats-server 2.15 lacks too.
            arguments += "--alg", "ed25519"
        done = subprocess.run(
            [NSC, *arguments, "--config-dir", "config", "--data-dir", "data", "--keystore-dir",
             "keys"], cwd=self.folder, capture_output=True, text=True, timeout=TOOL_S, check=False,
            env={**os.environ, "HOME": str(self.folder), "NSC_NO_GIT_IGNORE": "true"})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def configuration(self):
        self.nsc("generate", "config", "--mem-resolver", "--config-file", "resolver.conf",
                 "--force")
        return (self.folder / "resolver.conf").read_text(encoding="utf-8")

    def log_in(self, port, name):
        self.nsc("generate", "creds", "--account", "SHOP", "--name", name, "--output-file",
                 f"{name}.creds")
        lines = (self.folder / f"{name}.creds").read_text(encoding="ascii").splitlines()
        key = nkey.Key.of_seed(next(line for line in lines if line.startswith("SU")))
        client = nats.Client(port, 10 * case.SLOWER, connect=False)
        self.addCleanup(client.close)
        client.connect(jwt=next(line for line in lines if line.startswith("ey")),
                       sig=key.sign(client.info["nonce"]))
        return client

    def test_users_come_and_go(self):
        self.nsc("add", "operator", "--name", "LEAT", "--sys", "--generate-signing-key")
        self.nsc("add", "account", "--name", "SHOP")
        self.nsc("add", "user", "--account", "SHOP", "--name", "ann", "--allow-pub", "orders.>",
                 "--allow-sub", "_INBOX.>")
        self.nsc("add", "user", "--account", "SHOP", "--name", "bob")
        program = Program(config=self.configuration())
        self.addCleanup(program.close)
        ann, bob = self.log_in(program.port, "ann"), self.log_in(program.port, "bob")
        ann.send(b"PUB orders.new 0\r\n\r\nPUB bills.new 0\r\n\r\n")
        said = ann.flush()
        self.assertIn(b"Publish to \"bills.new\"", said)
        self.assertNotIn(b"orders.new", said)
        self.nsc("revocations", "add-user", "--account", "SHOP", "--name", "ann")
        program.configure(self.configuration())
        program.signal(signal.SIGHUP)
        self.assertIn(b"Revoked", ann.until_closed())
        self.assertEqual(bob.flush(), b"")

    def test_push_and_pull(self):
        self.nsc("add", "operator", "--name", "LEAT", "--sys", "--generate-signing-key")
        self.nsc("generate", "config", "--nats-resolver", "--config-file", "resolver.conf")
        config = (self.folder / "resolver.conf").read_text(encoding="utf-8")
        program = Program(config=config.replace("./jwt", str(self.folder / "jwt"))
                          .replace("allow_delete: false", "allow_delete: true"))
        self.addCleanup(program.close)
        self.nsc("edit", "operator", "--account-jwt-server-url", f"nats://127.0.0.1:{program.port}")
        self.nsc("add", "account", "--name", "SHOP")
        self.nsc("add", "user", "--account", "SHOP", "--name", "ann")
        self.nsc("push", "--all", "--timeout", "5")
        ann = self.log_in(program.port, "ann")
        self.assertEqual(ann.flush(), b"")
        (stored,) = self.folder.glob("data/**/SHOP.jwt")
        pushed = stored.read_text(encoding="ascii")
        self.nsc("edit", "account", "--name", "SHOP", "--conns", "7")
        self.nsc("pull", "--all", "--overwrite-newer")
        self.assertEqual(stored.read_text(encoding="ascii"), pushed)
        self.nsc("push", "--account-removal", "SHOP", "--timeout", "5")
        self.assertIn(b"Account Authentication Expired", ann.until_closed())


if __name__ == "__main__":
    unittest.main()

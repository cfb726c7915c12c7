"""The certificates and passwords between the nodes of a founded cluster, with real controllers."""
# SPDX-License-Identifier: Apache-2.0
import base64
import hashlib
import subprocess

from lib import leatd
from lib import pki
from lib.compat import founded


class CredentialsTest(founded.FoundedCase):

    def configure(self, node, cluster):
        node.configure(self.nodes[:3], cluster, f"kafka {{\n{founded.KAFKA}\n}}")

    def test_a_new_node_is_accepted_and_a_client_is_not(self):
        authority = pki.Authority(self.folder())
        authority.sign("alice", names="DNS:alice")
        self.nodes = [self.node(f"n{number}") for number in (1, 2, 3, 4)]
        for node in self.nodes:
            authority.sign(node.name, f"/O=Zoë, Inc. (a\\/b)/CN={node.name}.example.org")
            self.configure(node, authority.block(node.name))
        fourth = self.nodes.pop()
        for node in self.nodes:
            node.start()
        self.wait_whole()
        fourth.start()
        self.until(lambda: fourth.report()["state"] == "running", fourth.report)
        for node in self.nodes:
            for port in node.route_port + 1, node.route_port + 2:
                self.until(lambda port=port: authority.kafka_admits("n4", port))
                self.assertFalse(authority.kafka_admits("alice", port))

    def test_the_service_of_an_encrypted_node_gets_its_credentials(self):
        authority = pki.Authority(self.folder())
        authority.sign("node")
        self.nodes = [self.node(f"n{number}") for number in (1, 2, 3)]
        encrypted = self.nodes[0]
        encrypted.encryption = f"key: {'k' * 32}"
        encrypted.variables = {"LEAT_CONTROLLER": "external"}
        service = subprocess.Popen([leatd.BINARY, "controller", "--data", encrypted.data])
        self.addCleanup(service.wait)
        self.addCleanup(service.kill)
        for node in self.nodes:
            self.configure(node, authority.block("node") + "authorization { user: r, password: s }")
            node.config = node.config.replace("kafka {", "kafka { delegation.token.secret.key: "
                                              "tokens-4711")
            node.start()
        self.wait_whole()
        digest = base64.urlsafe_b64encode(hashlib.sha256(b"s").digest())[:43]
        for secret in b"PRIVATE KEY", digest, b"tokens-4711":
            self.assertEqual([path for path in encrypted.controller.rglob("*")
                              if path.is_file() and secret in path.read_bytes()], [])

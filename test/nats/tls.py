"""The ways in which NATS clients negotiate TLS, and monitoring over HTTPS."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import json
import shutil
import socket
import ssl
import subprocess
import tempfile
import unittest
import urllib.request

from lib import case
from lib import leatd
from lib import pki


class TlsTest(unittest.TestCase):
    """One server for each TLS mode; the certificates are shared."""

    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.mkdtemp(prefix="leat-tls-")
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        cls.authority = pki.Authority(cls.folder)
        cls.authority.sign("server")
        cls.authority.sign("alice")
        cls.authority.sign("bob")
        cls.authority.sign("carol", "/C=SE/O=Leat/OU=Dev/CN=carol", "email:carol@leat.example")
        cls.authority.sign("dave", "/C=SE/O=Leat/OU=Dev/CN=dave")

    def serve(self, fields="", top=""):
        config = (f'tls {{ cert_file: "{self.folder}/server.crt"\n'
                  f'key_file: "{self.folder}/server.key"\n{fields} }}\n{top}\n'
                  'kafka { anonymous: true }')
        server = leatd.Server(config=config, nats=True, args=("--log-level", "debug"))
        self.addCleanup(server.close)
        return server.start()

    def dial(self, server):
        wire = socket.create_connection(("127.0.0.1", server.nats_port), timeout=20 * case.SLOWER)
        self.addCleanup(wire.close)
        return wire

    def secure(self, wire, who=None):
        context = ssl.create_default_context(cafile=self.authority.certificate)
        if who:
            context.load_cert_chain(f"{self.folder}/{who}.pem")
        client = context.wrap_socket(wire, server_hostname="localhost")
        self.addCleanup(client.close)
        return client

    @staticmethod
    def info(client):
        line = client.recv(4096)
        return json.loads(line[5:]) if line.startswith(b"INFO ") else line

    def assert_served(self, client):
        client.sendall(b'CONNECT {"verbose":false}\r\nPING\r\n')
        self.assertEqual(client.recv(6), b"PONG\r\n")

    def assert_refused(self, client):
        with self.assertRaises((ssl.SSLError, ConnectionError, AssertionError)):
            self.assert_served(client)

    def test_info_then_tls(self):
        server = self.serve()
        wire = self.dial(server)
        info = self.info(wire)
        self.assertTrue(info["tls_required"])
        self.assertNotIn("tls_verify", info)
        self.assert_served(self.secure(wire))
        plain = self.dial(server)
        self.info(plain)
        plain.sendall(b"CONNECT {}\r\nPING\r\n")
        self.assertEqual(plain.recv(100), b"")

    def test_silence_ends(self):
        server = self.serve('timeout: "300ms"')
        wire = self.dial(server)
        self.info(wire)
        wire.settimeout(10 * case.SLOWER)
        self.assertEqual(wire.recv(100), b"")
        half = self.dial(server)
        self.info(half)
        half.sendall(b"\x16\x03\x01\x02\x00\x01")
        half.settimeout(10 * case.SLOWER)
        self.assertEqual(half.recv(100), b"")

    def test_client_certificates(self):
        server = self.serve(f'ca_file: "{self.folder}/ca.crt", verify: true')
        wire = self.dial(server)
        self.assertTrue(self.info(wire)["tls_verify"])
        self.assert_served(self.secure(wire, "alice"))
        wire = self.dial(server)
        self.info(wire)
        with self.assertRaises((ssl.SSLError, ConnectionError, AssertionError)):
            self.assert_served(self.secure(wire))

    def test_connz_shows_certificates_after_a_login(self):
        port = leatd.free_port()
        server = self.serve(f'ca_file: "{self.folder}/ca.crt", verify: true',
                            top=f"http: 127.0.0.1:{port}\n"
                                "accounts { $SYS { users: [{user: s, password: s}] } }")
        wire = self.dial(server)
        node = self.info(wire)["server_id"].encode()
        client = self.secure(wire, "carol")
        client.sendall(b'CONNECT {"verbose":false,"user":"s","pass":"s"}\r\nSUB r 1\r\n'
                       b'PUB $SYS.REQ.SERVER.%s.CONNZ r 13\r\n{"auth":true}\r\n' % node)
        with client.makefile("rb") as lines:
            answer = json.loads(next(line for line in lines if line.startswith(b"{")))
        with open(f"{self.folder}/carol.crt", encoding="ascii") as file:
            digest = hashlib.sha256(ssl.PEM_cert_to_DER_cert(file.read())).hexdigest()
        self.assertEqual(answer["data"]["connections"][0]["tls_peer_certs"][0],
                         {"subject": "CN=carol,OU=Dev,O=Leat,C=SE", "cert_sha256": digest,
                          "spki_sha256": self.authority.pin("carol")})
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/connz?auth=1", timeout=60) as page:
            self.assertNotIn("tls_peer_certs", json.load(page)["connections"][0])

    def test_optional_client_certificates(self):
        other = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        other.sign("eve")
        shutil.copy(other.folder / "eve.pem", self.folder)
        server = self.serve(f'ca_file: "{self.folder}/ca.crt", verify: optional')
        for who in "alice", None, "eve":
            wire = self.dial(server)
            self.assertNotIn("tls_verify", self.info(wire))
            (self.assert_refused if who == "eve" else self.assert_served)(self.secure(wire, who))

    def test_pinned_keys(self):
        key = subprocess.run(["openssl", "pkey", "-in", f"{self.folder}/alice.key", "-pubout",
                              "-outform", "DER"], check=True, capture_output=True).stdout
        pin = hashlib.sha256(key).hexdigest()
        server = self.serve(f'ca_file: "{self.folder}/ca.crt", verify: true\n'
                            f'pinned_certs: ["{pin}"]')
        for who, is_known in (("alice", True), ("bob", False)):
            with self.subTest(who=who):
                wire = self.dial(server)
                self.info(wire)
                client = self.secure(wire, who)
                (self.assert_served if is_known else self.assert_refused)(client)

    def test_a_certificate_names_its_user(self):
        server = self.serve(
            f'ca_file: "{self.folder}/ca.crt", verify_and_map: true',
            """authorization { users: [
                { user: "carol@leat.example", permissions { publish: "c.>" } }
                { user: "O=Leat,CN=dave,C=SE,OU=Dev" }
                { user: "CN=alice,OU=Dev,O=Leat,C=SE" }
            ] }""")
        for who, is_known in (("carol", True), ("dave", True), ("alice", False)):
            with self.subTest(who=who):
                wire = self.dial(server)
                self.info(wire)
                client = self.secure(wire, who)
                (self.assert_served if is_known else self.assert_refused)(client)
                if who == "carol":
                    client.sendall(b"PUB d.x 0\r\n\r\nPING\r\n")
                    self.assertIn(b"Permissions Violation", client.recv(1000))
        wire = self.dial(server)
        self.info(wire)
        client = self.secure(wire, "dave")
        client.sendall(b'CONNECT {"user":"carol@leat.example","pass":"x"}\r\nPING\r\n')
        self.assertIn(b"Authorization Violation", client.recv(1000))

    def test_the_user_of_a_certificate_needs_it_on_every_listener(self):
        tls = (f'tls {{ cert_file: "{self.folder}/server.crt", key_file: "{self.folder}/server.key"'
               f', ca_file: "{self.folder}/ca.crt", verify_and_map: true }}')
        users = ('authorization { users: [{ user: "carol@leat.example" },'
                 '{ user: plain, allowed_connection_types: [STANDARD] }] }')
        for block in ("websocket", "mqtt", "leafnodes"):
            server = leatd.Server(nats=True, config=(
                f'{block} {{ listen: "127.0.0.1:{leatd.free_port()}", {tls} }}\n{users}\n'
                "kafka { anonymous: true }"))
            self.addCleanup(server.close)
            server.start()
            for user, answer in (("carol@leat.example", b"Authorization"), ("plain", b"PONG")):
                with self.subTest(block, user=user):
                    wire = self.dial(server)
                    self.info(wire)
                    wire.sendall(b'CONNECT {"verbose":false,"user":"%s"}\r\nPING\r\n' %
                                 user.encode())
                    self.assertIn(answer, wire.recv(1000))

    def test_both_on_one_port(self):
        server = self.serve(top="allow_non_tls: true")
        for is_secure in (True, False):
            with self.subTest(is_secure=is_secure):
                client = self.dial(server)
                info = self.info(client)
                self.assertTrue(info["tls_available"])
                self.assertNotIn("tls_required", info)
                self.assert_served(self.secure(client) if is_secure else client)

    def test_tls_first(self):
        server = self.serve("handshake_first: true")
        client = self.secure(self.dial(server))
        self.assertTrue(self.info(client)["tls_required"])
        self.assert_served(client)

    def test_allow_non_tls_admits_plain_clients_beside_tls_first(self):
        port = leatd.free_port()
        server = self.serve('first: "on"', f"allow_non_tls: true, http: 127.0.0.1:{port}")
        plain = self.dial(server)
        plain.sendall(b"PING\r\n")
        self.assertIn(b"INFO", plain.recv(100))
        client = self.secure(self.dial(server))
        self.info(client)
        self.assert_served(client)
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/connz", timeout=20) as page:
            self.assertTrue(json.load(page)["connections"][-1]["tls_first"])

    def test_tls_first_or_info(self):
        client = self.secure(self.dial(self.serve('handshake_first: "60s"')))
        self.assertTrue(self.info(client)["tls_required"])
        self.assert_served(client)
        wire = self.dial(self.serve('handshake_first: "300ms"'))
        self.assertTrue(self.info(wire)["tls_required"])
        self.assert_served(self.secure(wire))

    def test_https(self):
        port = leatd.free_port()
        server = self.serve(f'ca_file: "{self.folder}/ca.crt", verify: true',
                            top=f"https: 127.0.0.1:{port}")
        done = subprocess.run(["curl", "-sS", "--cacert", str(self.authority.certificate),
                               f"https://localhost:{port}/healthz"], check=False,
                              capture_output=True, timeout=20 * case.SLOWER)
        self.assertIn(b"ok", done.stdout, done.stderr)
        wire = self.dial(server)
        self.info(wire)
        self.assert_served(self.secure(wire, "alice"))
        with urllib.request.urlopen(
                f"https://localhost:{port}/connz", timeout=20,
                context=ssl.create_default_context(cafile=self.authority.certificate)) as page:
            shown = json.load(page)["connections"][0]
        self.assertEqual(shown["tls_version"], "1.3")
        self.assertTrue(shown["tls_cipher_suite"].startswith("TLS_"))
        self.assertTrue(server.is_alive())


if __name__ == "__main__":
    unittest.main()

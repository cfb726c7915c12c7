"""Kafka clients over TLS: kcat and raw requests, with valid and invalid certificates."""
# SPDX-License-Identifier: Apache-2.0
import json
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import time
import unittest

import confluent_kafka
import confluent_kafka.admin

from lib import api
from lib import case
from lib import leatd
from lib import pki
from lib import quotas
from lib import raw

HELLO = bytes.fromhex("0000000b0012000300000001ffff0000")  # ApiVersions; not valid TLS


class TlsTest(case.ServerCase):
    """One listener is open to all; the other requires a client certificate."""

    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.mkdtemp(prefix="leat-tls-")
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.authority = pki.Authority(cls.folder)
        cls.authority.sign("server")
        cls.authority.sign("alice", "/C=SE/O=Leat/CN=alice")
        cls.authority.sign("bob", "/C=SE/O=Other/CN=bob")
        pki.Authority(cls.folder, "other").sign("mallory")
        cls.plain_port, cls.open_port, cls.closed_port, cls.login_port = (
            leatd.free_port() for _ in range(4))
        cls.config = f"""kafka {{
            listeners: "PLAIN://127.0.0.1:{cls.plain_port},OPEN://127.0.0.1:{cls.open_port},\
CLOSED://127.0.0.1:{cls.closed_port},LOGIN://127.0.0.1:{cls.login_port}"
            listener.security.protocol.map: "PLAIN:PLAINTEXT,OPEN:SSL,CLOSED:SSL,LOGIN:SASL_SSL"
            anonymous: true
            users {{ carol: "secret" }}
            ssl.keystore.type: PEM
            ssl.keystore.location: "{cls.folder}/server.pem"
            ssl.truststore.location: "{cls.folder}/ca.crt"
            listener.name.closed.ssl.client.auth: required
            listener.name.open.ssl.allow.dn.changes: true
            listener.name.open.ssl.allow.san.changes: true
            ssl.principal.mapping.rules: "RULE:^CN=([a-z]+),O=Leat.*$/$1/L"
        }}"""
        cls.serve(args=("--nats-listen", "none"), listens=False)

    def kcat(self, port, *arguments, who=None, authority="ca", data=b""):
        options = ["-X", "security.protocol=ssl",
                   "-X", f"ssl.ca.location={self.folder}/{authority}.crt"]
        if who:
            options += ["-X", f"ssl.certificate.location={self.folder}/{who}.crt",
                        "-X", f"ssl.key.location={self.folder}/{who}.key"]
        return subprocess.run(
            [*case.KCAT, "-b", f"localhost:{port}", *options, *arguments], input=data, check=False,
            capture_output=True, timeout=60 * case.SLOWER)

    def context(self, who=None, version=None):
        context = ssl.create_default_context(cafile=f"{self.folder}/ca.crt")
        if who:
            context.load_cert_chain(f"{self.folder}/{who}.pem")
        if version:
            context.minimum_version = context.maximum_version = version
        return context

    def dial(self, port, **options):
        """Returns a client that has completed its side of the handshake."""
        plain = socket.create_connection(("127.0.0.1", port), timeout=20 * case.SLOWER)
        self.addCleanup(plain.close)
        client = self.context(**options).wrap_socket(plain, server_hostname="localhost")
        self.addCleanup(client.close)
        return client

    def ask(self, client):
        """Sends ApiVersions and returns the size of the response."""
        client.sendall(bytes.fromhex("0000000a00120000000000010000"))
        return int.from_bytes(client.recv(4), "big")

    def test_records_come_back(self):
        topic = self.topic_name("tls")
        lines = b"".join(b"%d %s\n" % (i, b"x" * (i % 2000)) for i in range(5000))
        done = self.kcat(self.open_port, "-P", "-t", topic, data=lines)
        self.assertEqual(done.returncode, 0, done.stderr)
        done = self.kcat(self.open_port, "-C", "-t", topic, "-e", "-q")
        self.assertEqual(done.stdout, lines, done.stderr)

    def test_a_login_over_tls(self):
        topic = self.topic_name("login")
        for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
            login = ("-X", "security.protocol=sasl_ssl", "-X", f"sasl.mechanisms={mechanism}",
                     "-X", "sasl.username=carol", "-X")
            with self.subTest(mechanism=mechanism):
                done = self.kcat(self.login_port, *login, "sasl.password=secret", "-P", "-t", topic,
                                 data=b"x")
                self.assertEqual(done.returncode, 0, done.stderr)
                done = self.kcat(self.login_port, *login, "sasl.password=wrong", "-L", "-m", "3")
                self.assertIn(b"Authentication failed", done.stderr)
        done = self.kcat(self.open_port, "-C", "-t", topic, "-e", "-q")
        self.assertEqual(done.stdout, b"x\n" * 3, done.stderr)

    def test_the_configuration_names_the_protocols(self):
        client = confluent_kafka.admin.AdminClient(case.connect(f"127.0.0.1:{self.plain_port}"))
        node = confluent_kafka.admin.ConfigResource("broker", "1")
        found = client.describe_configs([node])[node].result(20 * case.SLOWER)
        self.assertEqual(found["listener.security.protocol.map"].value,
                         "PLAIN:PLAINTEXT,OPEN:SSL,CLOSED:SSL,LOGIN:SASL_SSL")

    def test_both_versions(self):
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            with self.subTest(version=version):
                self.assertGreater(self.ask(self.dial(self.open_port, version=version)), 100)

    def test_client_certificates(self):
        done = self.kcat(self.closed_port, "-L", who="alice")
        self.assertEqual(done.returncode, 0, done.stderr)
        for who in (None, "mallory", "bob"):  # no mapping rule matches bob
            with self.subTest(who=who):
                try:
                    self.assertEqual(self.ask(self.dial(self.closed_port, who=who)), 0)
                except (ssl.SSLError, ConnectionError):
                    pass
        self.assertIsNotNone(case.eventually(
            lambda: "peer did not return a certificate" in self.server.tail(), 10))

    def test_a_certificate_names_a_user(self):
        """A quota for User:alice throttles only her."""
        topic = self.topic_name("quota")
        wire = {"bootstrap.servers": f"localhost:{self.closed_port}", "security.protocol": "ssl",
                "ssl.ca.location": f"{self.folder}/ca.crt", "log_level": 0,
                "ssl.certificate.location": f"{self.folder}/alice.crt",
                "ssl.key.location": f"{self.folder}/alice.key"}
        with raw.Client(self.plain_port) as client:
            code, words = quotas.alter(client, {"user": "alice"}, {"producer_byte_rate": 1000.0})
        self.assertEqual(code, 0, words)
        throttled = []
        producer = confluent_kafka.Producer(
            {**wire, "statistics.interval.ms": 200, "stats_cb": lambda text: throttled.append(
                max(each["throttle"]["max"] for each in json.loads(text)["brokers"].values()))})
        deadline = time.monotonic() + 30 * case.SLOWER
        while not any(throttled) and time.monotonic() < deadline:
            producer.produce(topic, b"x" * 1000)
            producer.poll(0.05)
        self.assertTrue(any(throttled))
        producer.purge()

    def test_the_client_checks_the_server(self):
        done = self.kcat(self.open_port, "-L", "-m", "2", authority="other")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(b"certificate verify failed", done.stderr)

    def test_plain_bytes_get_no_answer(self):
        with socket.create_connection(("127.0.0.1", self.open_port), timeout=20) as client:
            client.sendall(HELLO)
            self.assertEqual(client.recv(100), b"")

    def test_tls_in_small_pieces(self):
        """A handshake and records that arrive byte by byte."""
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        client = self.context().wrap_bio(incoming, outgoing, server_hostname="localhost")
        with socket.create_connection(("127.0.0.1", self.open_port), timeout=20) as wire:
            wire.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

            def talk(step):
                while True:
                    try:
                        result = step()
                    except ssl.SSLWantReadError:
                        result = None
                    for byte in outgoing.read():
                        wire.sendall(bytes([byte]))
                    if result is not None:
                        return result
                    incoming.write(wire.recv(4096))

            talk(lambda: client.do_handshake() or True)
            talk(lambda: client.write(bytes.fromhex("0000000a00120000000000010000")))
            self.assertEqual(len(talk(lambda: client.read(4))), 4)

    def test_the_end_is_said(self):
        """The server sends close_notify before closing, so the client can rule out truncation."""
        client = self.dial(self.open_port)
        client.sendall(b"\x7f\xff\xff\xff")  # invalid request size
        client.suppress_ragged_eofs = False
        self.assertEqual(client.recv(100), b"")

    def test_certificates_change(self):
        """SIGHUP reloads the files; an invalid file leaves the old certificate in use."""
        def serial():
            return self.dial(self.open_port).getpeercert()["serialNumber"]

        first = serial()
        good = (self.authority.folder / "server.pem").read_bytes()
        self.addCleanup((self.authority.folder / "server.pem").write_bytes, good)
        (self.authority.folder / "server.pem").write_bytes(good[:300])
        self.server.process.send_signal(signal.SIGHUP)
        self.assertIsNotNone(case.eventually(
            lambda: "the previous certificate stays in use" in self.server.tail(), 20))
        self.assertEqual(serial(), first)
        (self.authority.folder / "server.pem").write_bytes(
            self.authority.sign("renewed").read_bytes())
        self.assertIsNotNone(case.eventually(lambda: serial() != first, 30, 0.2))

    def alter(self, settings, **more):
        """Alters settings over the plaintext listener; None deletes. Returns the error code and
        message."""
        with api.Client(self.plain_port, timeout_s=60 * case.SLOWER) as client:
            answer = client.ask("IncrementalAlterConfigs", resources=[
                {"resource_type": 4, "resource_name": "1", "configs": [
                    {"name": name, "config_operation": int(value is None), "value": value}
                    for name, value in settings.items()]}], **more)["responses"][0]
        return answer["error_code"], answer["error_message"]

    def described(self):
        with api.Client(self.plain_port, timeout_s=60 * case.SLOWER) as client:
            answer = client.ask("DescribeConfigs", resources=[
                {"resource_type": 4, "resource_name": "1", "configuration_keys": None}])
        return {each["name"]: each["value"] for each in answer["results"][0]["configs"]
                if each["name"].startswith("listener.name")}

    def test_clients_change_certificates(self):
        def subject(port=self.open_port):
            return self.dial(port, who="alice").getpeercert()["subject"][-1][0][1]

        def becomes(name):
            return case.eventually(lambda: subject() == name, 60 * case.SLOWER, 0.05)

        place = "listener.name.open.ssl.keystore."
        other = self.authority.sign("other-server")
        self.assertEqual(self.alter({place + "location": str(other)}, validate_only=True)[0], 0)
        self.assertEqual(self.described(), {})
        self.assertEqual(self.alter({place + "location": str(other)})[0], 0)
        self.assertTrue(becomes("other-server"))
        self.assertNotEqual(subject(self.closed_port), "other-server")
        self.assertEqual(self.described(), {place + "location": str(other)})
        self.server.process.send_signal(signal.SIGHUP)
        self.server.restart()
        self.assertEqual(subject(), "other-server")
        text = self.authority.sign("text-server")
        self.assertEqual(self.alter({
            place + "location": None, place + "key": text.with_suffix(".key").read_text("ascii"),
            place + "certificate.chain": text.with_suffix(".crt").read_text("ascii")})[0], 0)
        self.assertTrue(becomes("text-server"))
        self.assertEqual(self.described(), {place + "key": None, place + "certificate.chain": None})
        self.assertEqual(self.alter({place + "key": None, place + "certificate.chain": None})[0], 0)
        self.assertTrue(becomes("server"))

    def test_the_names_of_a_certificate_go_on(self):
        """A new certificate must keep the old names, unless configured otherwise (listener
        `open`)."""
        place = "listener.name.login.ssl.keystore.location"
        for name, more, words in (
                ("renamed", {}, "DistinguishedName does not match: CN=renamed was CN=server"),
                ("fewer", {"names": "DNS:localhost"}, "SubjectAltNames do not match"),
                ("more", {"names": "DNS:more,IP:127.0.0.1,DNS:localhost"}, None)):
            subject = None if name == "renamed" else "/CN=server"
            code, said = self.alter({place: str(self.authority.sign(name, subject, **more))},
                                    validate_only=True)
            self.assertEqual(code, 42 if words else 0, said)
            self.assertIn(words or "", said or "")

    def test_what_clients_cannot_change(self):
        place = "listener.name.open.ssl.keystore.location"
        pem = str(self.authority.folder / "server.pem")
        for settings, words in (
                ({place: "/nowhere/a.pem"}, "/nowhere/a.pem"),
                ({place: str(self.authority.certificate)}, "ca.crt"),
                ({"ssl.keystore.location": pem}, "single listeners only"),
                ({place.replace("open", "plain"): pem}, "not name a TLS listener"),
                ({place.replace("open", "none"): pem}, "not name a TLS listener"),
                ({"listener.name.closed.ssl.client.auth": "none"}, "while the server is running"),
                ({place: pem, "num.partitions": "3"}, "in separate requests")):
            with self.subTest(words=words):
                code, said = self.alter(settings)
                self.assertEqual(code, 42)
                self.assertIn(words, said)
        self.assertEqual(self.described(), {})


if __name__ == "__main__":
    unittest.main()

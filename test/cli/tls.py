"""leat over TLS: every command accepts librdkafka's settings."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest

from lib import case
from lib import leatd
from lib import pki


class TlsTest(case.ServerCase):
    tls = True

    def leat(self, *arguments, data=b"", code=0, port=None, properties=None):
        given = f"security.protocol=ssl  ssl.ca.location={self.authority}"
        done = subprocess.run(
            [os.environ["LEAT"], *arguments, "-b", f"localhost:{port or self.server.port}"],
            input=data, check=False, capture_output=True, timeout=60 * case.SLOWER,
            env={**os.environ, "LEAT_PROPERTIES": given if properties is None else properties})
        self.assertEqual(done.returncode, code, done.stderr.decode())
        return (done.stdout if code == 0 else done.stderr).decode()

    def test_every_kind_of_command(self):
        topic = self.topic_name("tls")
        self.leat("topic", "create", topic, "-p", "2")
        self.leat("produce", topic, data=b"one\ntwo\n")
        self.assertEqual(sorted(self.leat("consume", topic, "-e").split()), ["one", "two"])
        self.assertIn(topic, self.leat("topic", "list"))
        # Test certificates last two days.
        self.assertRegex(self.leat("doctor"), "the certificate of .* expires in less than 2 days"
                         f"(?s:.*)0 problems, {3 if leatd.IS_FOUNDED else 1} warning")

    def test_a_failed_handshake_affects_no_other_connection(self):
        folder = pathlib.Path(self.authority).parent
        pki.Authority(folder, "unknown").sign("stranger", names="DNS:localhost")
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(folder / "stranger.pem")

        def serve_once(listener):
            with listener:
                self.shake_hands(listener, context)
        listener = socket.create_server(("127.0.0.1", 0))
        address = f"localhost:{listener.getsockname()[1]}"
        threading.Thread(target=serve_once, args=(listener,), daemon=True).start()
        self.assertRegex(self.leat("doctor", "--http", address),
                         "the HTTP port failed(?s:.*)0 problems")

    def test_flags_replace_the_environment(self):
        self.leat("topic", "list", "-X", "security.protocol=ssl", "-X",
                  f"ssl.ca.location={self.authority}", properties="ssl.ca.location=/none")

    def test_what_is_wrong_is_said(self):
        self.assertIn("add -X security.protocol=ssl",
                      self.leat("topic", "list", properties="", code=5))
        self.assertIn("the server's certificate is signed by an unknown authority",
                      self.leat("topic", "list", properties="security.protocol=ssl", code=5))

    def test_the_certificate_names_the_host(self):
        """A server with a valid certificate for another host name is rejected."""
        folder = pathlib.Path(self.authority).parent
        authority = pki.Authority(folder, "again")
        authority.sign("elsewhere", names="DNS:elsewhere.example")
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(folder / "elsewhere.pem")
        with socket.create_server(("127.0.0.1", 0)) as listener:
            threading.Thread(target=self.shake_hands, args=(listener, context), daemon=True).start()
            given = f"security.protocol=ssl ssl.ca.location={authority.certificate}"
            self.assertIn("TLS handshake failed: hostname mismatch",
                          self.leat("topic", "list", port=listener.getsockname()[1],
                                    properties=given, code=5))

    def test_certificates_are_made(self):
        with tempfile.TemporaryDirectory() as folder:
            def run(*arguments, code=0):
                done = subprocess.run(arguments, cwd=folder, check=False, capture_output=True,
                                      text=True, timeout=60 * case.SLOWER)
                self.assertEqual(done.returncode, code, done.stderr)
                return done.stdout or done.stderr

            leat = os.environ["LEAT"]
            verify = ("openssl", "verify", "-x509_strict", "-CAfile", "ca.crt")
            run(leat, "cert", "create", "localhost", "192.0.2.7", "*.example.org")
            self.assertNotIn("authority", run(leat, "cert", "create", "alice"))
            for names in (("-verify_hostname", "localhost"), ("-verify_ip", "192.0.2.7"),
                          ("-verify_hostname", "a.example.org")):
                run(*verify, "-purpose", "sslserver", *names, "localhost.crt")
            run(*verify, "-verify_hostname", "other", "localhost.crt", code=2)
            run(*verify, "-purpose", "sslclient", "alice.crt")
            self.assertEqual(os.stat(f"{folder}/alice.key").st_mode & 0o777, 0o600)
            ssl.create_default_context(ssl.Purpose.CLIENT_AUTH).load_cert_chain(
                f"{folder}/localhost.crt", f"{folder}/localhost.key")
            shown = run(leat, "cert", "show", "alice.crt", "ca.crt", "--format", "json")
            alice, authority = json.loads(shown)
            self.assertEqual((alice["subject"], alice["names"]), ("CN=alice", "DNS:alice"))
            self.assertIn(alice["days_left"], (396, 397))
            self.assertEqual(alice["issuer"], authority["subject"])
            self.assertIn("alice.key: File exists", run(leat, "cert", "create", "alice", code=1))
            self.assertIn("not a valid name", run(leat, "cert", "create", "../alice", code=2))
            self.assertIn("no certificate", run(leat, "cert", "show", "ca.key", code=2))
            self.assertEqual(len(os.listdir(folder)), 6)
            run(leat, "cert", "create", "--client", "bob")
            run(*verify, "-purpose", "sslclient", "bob.crt")
            run(*verify, "-purpose", "sslserver", "bob.crt", code=2)
            run(leat, "cert", "create", "--node", "n1")
            run(*verify, "n1.crt", code=2)
            run(*verify[:-1], "cluster-ca.crt", "-purpose", "sslserver", "n1.crt")

    @staticmethod
    def shake_hands(listener, context):
        client, _ = listener.accept()
        try:
            context.wrap_socket(client, server_side=True).close()
        except (ssl.SSLError, ConnectionError):
            client.close()


if __name__ == "__main__":
    unittest.main()

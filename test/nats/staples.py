#!/usr/bin/env python3
"""OCSP stapling, tested with a local openssl responder."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import json
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import unittest
import urllib.request

from lib import case
from lib import leatd
from lib import ocsp
from lib import pki

TIMEOUT_S = 60 * case.SLOWER
GOOD = "OCSP Response Status: successful"
NONE = "OCSP response: no response sent"


class StapleTest(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="leat-ocsp-")
        self.addCleanup(shutil.rmtree, self.folder)
        self.authority = pki.Authority(self.folder)
        self.port = leatd.free_port()
        self.responders = []

    def sign(self, *extensions):
        """Creates the server certificate and returns its serial number."""
        self.authority.sign("server", extensions=extensions)
        done = subprocess.run(["openssl", "x509", "-in", "server.crt", "-noout", "-serial"],
                              cwd=self.folder, check=True, capture_output=True, text=True)
        chain = self.authority.folder / "server.crt"
        chain.write_bytes(chain.read_bytes() + self.authority.certificate.read_bytes())
        return done.stdout.strip().split("=")[1]

    def answer(self, serial, state="V", port=None):
        """Starts an openssl responder for the certificate and returns its URL."""
        port = port or leatd.free_port()
        revoked = "260101000000Z" if state == "R" else ""
        (self.authority.folder / "index.txt").write_text(
            f"{state}\t991231000000Z\t{revoked}\t{serial}\tunknown\t/CN=server\n", "ascii")
        responder = subprocess.Popen(
            ["openssl", "ocsp", "-index", "index.txt", "-port", str(port), "-CA", "ca.crt",
             "-rsigner", "ca.crt", "-rkey", "ca.key", "-nmin", "60"],
            cwd=self.folder, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self.responders.append(responder)
        self.addCleanup(responder.stderr.close)
        self.addCleanup(responder.wait)
        self.addCleanup(responder.kill)
        responder.stderr.readline()  # wait until it reports that it is listening
        return f"http://127.0.0.1:{port}/"

    def respond(self, name, port=0):
        """Starts a responder whose status for the certificate can be changed at run time."""
        responder = ocsp.Responder(self.authority.folder, port)
        self.addCleanup(responder.close)
        responder.add(name)
        return responder

    def server(self, block, more=""):
        server = leatd.Server(listens=False, config=f"""
            kafka {{ listen: none }}\nlisten: "127.0.0.1:{self.port}"\n{block}
            tls {{ cert_file: "{self.folder}/server.crt", key_file: "{self.folder}/server.key"
                   handshake_first: true, {more} }}""")
        self.addCleanup(server.close)
        return server

    def status(self):
        """Returns the output of a TLS client that requests the certificate status."""
        done = subprocess.run(
            ["openssl", "s_client", "-connect", f"127.0.0.1:{self.port}", "-status", "-CAfile",
             "ca.crt"], cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True, text=True,
            check=False, timeout=TIMEOUT_S)
        return done.stdout

    def test_always(self):
        """Even the first client gets a staple; without a good status the server does not start."""
        url = self.answer(self.sign())
        server = self.server(f'ocsp {{ mode: always, url: "{url}" }}')
        server.start()
        self.assertIn(GOOD, self.status())
        server.stop()
        self.assertTrue((server.data / "ocsp" / "0").exists())
        for responder in self.responders:
            responder.kill()
            responder.wait()
        server.start()  # the cached status is still valid
        self.assertIn(GOOD, self.status())
        server.stop()
        url = self.answer(self.sign(), "R")
        with self.assertRaisesRegex(leatd.ServerError, "certificate of tls is revoked"):
            self.server(f'ocsp {{ mode: always, url: "{url}" }}').start()
        nobody = f"http://127.0.0.1:{leatd.free_port()}"
        with self.assertRaisesRegex(leatd.ServerError, "cannot be fetched"):
            self.server(f'ocsp {{ mode: always, url: "{nobody}" }}').start()

    def test_certificates_that_demand_it(self):
        """Must-Staple certificates contain the responder's URL."""
        self.sign()
        server = self.server("")
        server.start()
        self.assertIn(NONE, self.status())
        server.stop()
        port = leatd.free_port()
        serial = self.sign("tlsfeature=status_request",
                           f"authorityInfoAccess=OCSP;URI:http://127.0.0.1:{port}")
        self.answer(serial, port=port)
        server.start()
        self.assertIn(GOOD, self.status())
        server.stop()
        self.sign("tlsfeature=status_request",
                  f"authorityInfoAccess=OCSP;URI:http://127.0.0.1:{leatd.free_port()}")
        shutil.rmtree(server.data / "ocsp")
        server.start()  # unlike `must`, the default mode starts without a status
        self.assertIn(NONE, self.status())
        server.stop()
        self.server("ocsp: false").start()
        self.assertIn(NONE, self.status())

    def test_a_reload_changes_the_mode(self):
        """The issuer is only in ca_file, although no client is verified. GET is refused."""
        self.authority.sign("server")
        responder = self.respond("server")
        responder.method = "POST"
        url = f"http://127.0.0.1:{responder.server_port}"
        server = self.server(f'ocsp {{ mode: never, url: "{url}" }}',
                             f'ca_file: "{self.authority.certificate}"')
        server.start()
        for old, new, expected in (("never", "always", GOOD), ("always", "auto", NONE)):
            file = server.folder / "leat.conf"
            file.write_text(file.read_text().replace(f"mode: {old}", f"mode: {new}"))
            server.process.send_signal(signal.SIGHUP)
            case.eventually(lambda expected=expected: expected in self.status(), TIMEOUT_S, 0.05)
        self.assertNotIn("restart", server.tail())

    def test_must(self):
        """The status is refreshed before it expires; if it is revoked, the server stops."""
        self.sign("tlsfeature=status_request")
        responder = self.respond("server")
        responder.life = datetime.timedelta(seconds=4)
        server = self.server(
            f'ocsp {{ mode: must, url: "http://127.0.0.1:{responder.server_port}" }}')
        server.start()
        self.assertIn(GOOD, self.status())
        self.assertTrue(case.eventually(lambda: responder.asked > 1, TIMEOUT_S))
        self.assertIn("Cert Status: good", self.status())
        responder.statuses["server"] = ocsp.REVOKED
        self.assertEqual(server.process.wait(TIMEOUT_S), 1)
        self.assertIn("certificate of tls is revoked", server.tail())
        self.sign()  # without Must-Staple
        self.server("ocsp { mode: must }").start()
        self.assertIn(NONE, self.status())

    def greeting(self):
        """Returns the first bytes that a client with a certificate receives; empty if rejected."""
        context = ssl.create_default_context(cafile=self.authority.certificate)
        context.load_cert_chain(f"{self.folder}/client.crt", f"{self.folder}/client.key")
        with socket.create_connection(("127.0.0.1", self.port), TIMEOUT_S) as plain, \
                context.wrap_socket(plain, server_hostname="localhost") as client:
            try:
                return client.recv(4)
            except ssl.SSLError as error:
                self.assertEqual(error.reason, "SSLV3_ALERT_BAD_CERTIFICATE")
                return b""

    def test_the_cache_can_be_turned_off(self):
        port, http = leatd.free_port(), f"127.0.0.1:{leatd.free_port()}"
        self.authority.sign("server")
        self.authority.sign("client", extensions=(
            f"authorityInfoAccess=OCSP;URI:http://127.0.0.1:{port}",))
        responder = self.respond("client", port)
        responder.method = "POST"
        server = self.server(f'ocsp_cache {{ type: local }}, http: "{http}"\n'
                             "monitoring { login: false }",
                             "ocsp_peer { verify: true, allowed_clockskew: 0 }, "
                             f'ca_file: "{self.authority.certificate}", verify: true')

        def cache():
            with urllib.request.urlopen(f"http://{http}/varz", timeout=TIMEOUT_S) as page:
                return json.load(page).get("ocsp_peer_cache")

        server.start()
        self.assertEqual([self.greeting() for _ in range(3)], [b"INFO"] * 3)
        self.assertEqual(cache(), {"cache_type": "local", "cache_hits": 2, "cache_misses": 1,
                                   "cached_responses": 1, "cached_good_responses": 1})
        responder.statuses["client"] = ocsp.REVOKED
        file = server.folder / "leat.conf"
        file.write_text(file.read_text().replace("type: local", "type: none"))
        server.process.send_signal(signal.SIGHUP)
        case.eventually(lambda: cache() is None, TIMEOUT_S)
        self.assertEqual(self.greeting(), b"")
        responder.statuses["client"] = ocsp.GOOD
        self.assertEqual(self.greeting(), b"INFO")
        responder.close()
        self.assertEqual(self.greeting(), b"INFO", "the last status is still valid")

    def test_clients(self):
        """A client certificate is accepted only while its issuer reports it as good."""
        port = leatd.free_port()
        self.authority.sign("server")
        self.authority.sign("client", extensions=(
            f"authorityInfoAccess=OCSP;URI:http://127.0.0.1:{port}",))
        ca = f'ca_file: "{self.authority.certificate}", verify: true'
        server = self.server("ocsp_cache: true", f"{ca}, ocsp_peer: true")
        server.start()
        self.assertEqual(self.greeting(), b"", "nobody answers")
        responder = self.respond("client", port)
        self.assertEqual([self.greeting() for _ in range(3)], [b"INFO"] * 3)
        self.assertEqual(responder.asked, 1)
        server.stop()
        responder.statuses["client"] = ocsp.REVOKED
        server.start()
        self.assertEqual([self.greeting() for _ in range(2)], [b"", b""])
        self.assertIn("refused (OCSP): revoked subject=/CN=client", server.tail())
        server.stop()
        for option, expected in (("warn_only", b"INFO"), ("unknown_is_good", b"")):
            server = self.server("", f"{ca}, ocsp_peer {{ verify: true, {option}: true }}")
            server.start()
            self.assertEqual(self.greeting(), expected, option)
            server.stop()
        responder.close()
        server = self.server("", f"{ca}, ocsp_peer {{ verify: true, ca_timeout: 0.5, "
                                 "allow_when_ca_unreachable: true }")
        server.start()
        self.assertEqual(self.greeting(), b"INFO")


if __name__ == "__main__":
    unittest.main()

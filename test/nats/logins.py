#!/usr/bin/env python3
"""NKey authentication: a client signs the server's nonce and is identified by its key."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from lib import case
from lib import leatd
from lib import nats
from lib import nkey
from lib import pki

SLOWER = case.SLOWER
VIOLATION = b"-ERR 'Authorization Violation'\r\n"
ANN, BOB, WEB, STRANGER = (nkey.Key("U", number) for number in range(1, 5))


class LoginCase(case.ServerCase):
    nats = True

    def dial(self, **fields):
        """Opens a connection; sends CONNECT only if fields are given."""
        client = nats.Client(self.server.nats_port, 10 * SLOWER, connect=bool(fields), **fields)
        self.addCleanup(client.close)
        return client

    def signed(self, key, **fields):
        client = self.dial()
        client.connect(**{"nkey": key.public, "sig": key.sign(client.info["nonce"]), **fields})
        return client

    def assert_refused(self, client):
        self.assertEqual(client.until_closed(), VIOLATION)

    def libnats(self, *arguments):
        """Logs in with the nats.c client and returns its output."""
        done = subprocess.run(
            [os.environ["LEAT_LIBNATS_LOGIN"], f"nats://127.0.0.1:{self.server.nats_port}",
             *arguments], check=False, stdout=subprocess.PIPE, timeout=60 * SLOWER)
        return done.stdout.decode().strip()


class Keys(LoginCase):
    config = f"""
        authorization {{ users: [
            {{ nkey: {ANN.public}, permissions: {{ publish: "a.>", subscribe: "a.>" }} }}
            {{ nkey: {BOB.public} }}
            {{ nkey: {WEB.public}, allowed_connection_types: [WEBSOCKET] }}
            {{ user: carl, password: c }}
        ] }}
        kafka {{ anonymous: true }}
    """

    def test_a_signature_lets_in(self):
        ann = self.signed(ANN)
        ann.send(b"SUB a.x 1\r\nPUB a.x 1\r\nx\r\nPUB b 0\r\n\r\n")
        self.assertEqual(ann.flush(), b"MSG a.x 1 1\r\nx\r\n"
                         b"-ERR 'Permissions Violation for Publish to \"b\"'\r\n")
        self.assertEqual(self.signed(BOB).flush(), b"")
        self.assertEqual(self.dial(user="carl", **{"pass": "c"}).flush(), b"")

    def test_every_connection_has_a_nonce_of_its_own(self):
        first, second = self.dial(), self.dial()
        self.assertEqual(len(first.info["nonce"]), 15)
        self.assertNotEqual(first.info["nonce"], second.info["nonce"])
        second.connect(nkey=BOB.public, sig=BOB.sign(first.info["nonce"]))
        self.assert_refused(second)

    def test_what_is_no_proof(self):
        self.assert_refused(self.signed(STRANGER))
        self.assert_refused(self.signed(WEB))
        self.assert_refused(self.signed(BOB, nkey=ANN.public))
        self.assert_refused(self.signed(BOB, sig=""))
        self.assert_refused(self.signed(BOB, sig="A" * 86))
        self.assert_refused(self.signed(BOB, sig="no base64"))
        self.assert_refused(self.signed(BOB, nkey=BOB.public[:-1]))
        self.assert_refused(self.dial(user=BOB.public, **{"pass": ""}))
        self.assert_refused(self.dial(user=BOB.public))
        self.assert_refused(self.dial(nkey="carl", **{"pass": "c"}))

    def test_libnats(self):
        with tempfile.NamedTemporaryFile("w", suffix=".nk") as seed:
            seed.write(BOB.seed)
            seed.flush()
            # nats.c 3.4 omits a signature that starts with a zero byte (1 in 256).
            self.assertIn("in", (self.libnats("nkey", BOB.public, seed.name) for _ in range(5)))
            self.assertIn("Authorization Violation", self.libnats("nkey", ANN.public, seed.name))


class NodeTest(LoginCase):
    config = Keys.config

    def serve_too(self, config):
        server = leatd.Server(config=config + "\nkafka { anonymous: true }", nats=True)
        self.addCleanup(server.close)
        return server.start()

    def test_node(self):
        here = pathlib.Path(__file__).resolve().parent
        folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-node-"))
        self.addCleanup(shutil.rmtree, folder)
        authority = pki.Authority(folder)
        for name in "server", "ann", "eve":
            authority.sign(name)
        token = self.serve_too("authorization { token: secret }")
        operator = self.serve_too((here / "tokens" / "resolver.conf").read_text("ascii"))
        mapped = self.serve_too(f"""
            tls {{ cert_file: "{folder}/server.crt", key_file: "{folder}/server.key"
                   ca_file: "{folder}/ca.crt", verify_and_map: true }}
            authorization {{ users: [ {{ user: "CN=ann" }} ] }}""")

        def files(name):
            return [f"{folder}/{each}" for each in ("ca.crt", f"{name}.crt", f"{name}.key")]
        logins = [(kind, f"localhost:{server.nats_port}", good, bad)
                  for kind, server, good, bad in (
                      ("password", self.server, ["carl", "c"], ["carl", "x"]),
                      ("nkey", self.server, BOB.seed, STRANGER.seed),
                      ("token", token, "secret", "other"),
                      ("token_of_account", operator,
                       *((here / "tokens" / f"{name}.creds").read_text("ascii")
                         for name in ("a-plain", "a-revoked"))),
                      ("certificate", mapped, files("ann"), files("eve")))]
        done = subprocess.run(
            ["node", "--test", str(here / "js" / "logins.test.js")], check=False,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=200 * SLOWER,
            env={**os.environ, "LEAT_LOGINS": json.dumps(
                [dict(zip(("kind", "servers", "good", "bad"), login)) for login in logins])})
        self.assertEqual(done.returncode, 0, done.stdout.decode(errors="replace")[-12000:])


class Silent(LoginCase):
    config = f"""
        authorization {{ users: [ {{ nkey: {ANN.public}, permissions: {{ publish: "a" }} }},
                                  {{ nkey: {BOB.public} }} ] }}
        no_auth_user: {ANN.public}
        kafka {{ anonymous: true }}
    """

    def test_who_says_nothing_has_the_key(self):
        client = self.dial()
        client.connect()
        client.send(b"PUB b 0\r\n\r\n")
        self.assertEqual(client.flush(),
                         b"-ERR 'Permissions Violation for Publish to \"b\"'\r\n")
        self.assertEqual(self.signed(BOB).flush(), b"")
        self.assert_refused(self.signed(STRANGER))


if __name__ == "__main__":
    unittest.main()

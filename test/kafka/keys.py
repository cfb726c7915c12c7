"""Kafka token logins with key sets (JWKS) from web servers: valid, broken and changing."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import shutil
import tempfile
import threading
import time
import unittest
import unittest.mock

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed448
from cryptography.hazmat.primitives.asymmetric import ed25519

from lib import api
from lib import case
from lib import leatd
from lib import nkey
from lib import pki
from lib import web
from lib.jwks import Key
from lib.jwks import key_set

NOT_AUTHENTICATED = 58
# The log message expected for each broken URL.
BAD = {
    "NAME": "hostname mismatch",
    "STRANGER": "unable to get local issuer certificate",
    "SLOW": "no complete response within 10000 ms",
    "LARGE": "the response is larger than 1048576 bytes",
    "DOWN": "refusing a redirect from https to http",
    "LOOP": "too many redirects",
    "BROKEN": "it is not a key set",
    "ABSENT": "the server responded with status 404",
}
GOOD = ("SECURE", "PLAIN", "MOVED", "PLAINLY", "KINDS", "OTHER", "HELD", "BUSY", "CHANGED")


class EdwardsKey:
    """A key that signs with EdDSA."""

    def __init__(self, name, curve, **members):
        self.members = {"kty": "OKP", "crv": curve, "kid": name, **members}
        kind = ed448.Ed448PrivateKey if curve == "Ed448" else ed25519.Ed25519PrivateKey
        self.key = kind.generate()

    def public(self):
        return {**self.members, "x": nkey.url64(self.key.public_key().public_bytes(
            serialization.Encoding.Raw, serialization.PublicFormat.Raw))}

    def token(self, user):
        now = int(time.time())
        parts = ({"alg": "EdDSA", "kid": self.members["kid"]},
                 {"sub": user, "iat": now, "exp": now + 600})
        text = ".".join(nkey.url64(json.dumps(part).encode()) for part in parts)
        return f"{text}.{nkey.url64(self.key.sign(text.encode()))}"


class KeysTest(case.ServerCase):
    """One listener for each key set URL."""

    @classmethod
    def site(cls, certificate=None):
        site = web.Site(certificate)
        cls.addClassCleanup(site.close)
        return site

    @classmethod
    def setUpClass(cls):
        folder = tempfile.mkdtemp(prefix="leat-keys-")
        cls.addClassCleanup(shutil.rmtree, folder)
        authority, other = pki.Authority(folder), pki.Authority(folder, "other")
        cls.key = Key("first")
        cls.secure = cls.site(authority.sign("good"))
        cls.named = cls.site(authority.sign("wrong", names="DNS:other.example"))
        cls.strange = cls.site(other.sign("strange"))
        cls.plain = cls.site()
        cls.release = threading.Event()
        cls.addClassCleanup(cls.release.set)
        cls.gate = threading.Event()
        for site in (cls.secure, cls.named, cls.strange, cls.plain):
            site.pages["/keys"] = key_set(cls.key)
        cls.kinds = [EdwardsKey("a", "Ed25519"), EdwardsKey("b", "Ed448", key_ops=["verify"]),
                     EdwardsKey("c", "Ed25519", key_ops=["encrypt"])]
        cls.plain.pages.update({"/moved": "/keys", "/kinds": key_set(cls.key, *cls.kinds)})
        cls.secure.pages.update({
            "/moved": "/again", "/again": cls.secure.url("/keys", "127.0.0.1"),
            "/down": cls.plain.url("/keys"), "/loop": "/loop", "/broken": b'{"keys": ',
            "/large": b" " * (1 << 20) + key_set(cls.key), "/busy": key_set(cls.key),
            "/changed": key_set(cls.key),
            "/held": lambda: cls.gate.wait(60) and key_set(cls.key),
            "/slow": lambda: cls.release.wait(600) and b"",
        })
        cls.ports = {name: leatd.free_port() for name in (*GOOD, *BAD)}
        cls.urls = {name: cls.secure.url("/" + name.lower()) for name in cls.ports} | {
            "SECURE": cls.secure.url("/keys"), "PLAIN": cls.plain.url("/keys"),
            "OTHER": cls.strange.url("/keys"), "NAME": cls.named.url("/keys"),
            "STRANGER": cls.strange.url("/keys"), "PLAINLY": cls.plain.url("/moved"),
            "KINDS": cls.plain.url("/kinds"),
        }
        lines = [f'listener.name.{name.lower()}.sasl.oauthbearer.jwks.endpoint.url: "{url}"'
                 for name, url in cls.urls.items()]
        listeners = ",".join(f"{name}://127.0.0.1:{port}" for name, port in cls.ports.items())
        protocols = ",".join(f"{name}:SASL_PLAINTEXT" for name in cls.ports)
        login = f"a.OAuthBearerLoginModule required ssl.truststore.location='{other.certificate}';"
        cls.config = f"""kafka {{
            listeners: "{listeners}"
            listener.security.protocol.map: "{protocols}"
            sasl.enabled.mechanisms: OAUTHBEARER
            sasl.oauthbearer.jwks.endpoint.retry.backoff.ms: 50
            listener.name.busy.sasl.oauthbearer.jwks.endpoint.refresh.ms: 50
            listener.name.other.oauthbearer.sasl.jaas.config: "{login}"
            connection.failed.authentication.delay.ms: 10
            {chr(10).join(lines)}
        }}"""
        with unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=str(authority.certificate)):
            cls.serve(args=("--nats-listen", "none"), listens=False)

    def connect(self, name):
        client = api.Client(self.ports[name], timeout_s=60 * case.SLOWER)
        self.addCleanup(client.close)
        self.assertEqual(client.ask("SaslHandshake", 1, mechanism="OAUTHBEARER")["error_code"], 0)
        return client

    def log_in(self, name, key=None, user="olga"):
        message = f"n,,\1auth=Bearer {(key or self.key).token(user)}\1\1"
        return self.connect(name).ask("SaslAuthenticate", 2, auth_bytes=message.encode())

    def assert_in(self, name, key=None):
        answer = self.log_in(name, key)
        self.assertEqual((answer["error_code"], answer["auth_bytes"]), (0, b""), name)

    def said(self, name, words):
        """Returns how many log lines about a URL contain `words`."""
        return sum(words in line and line.endswith(f"url={self.urls[name]}")
                   for line in self.server.log.read_text("utf-8").splitlines())

    def test_good_addresses(self):
        for name in ("SECURE", "PLAIN", "MOVED", "PLAINLY", "OTHER"):
            self.assert_in(name)
        self.assertEqual(self.log_in("SECURE", Key("first"))["auth_bytes"],
                         b'{"status":"invalid_token"}')

    def test_kinds_of_keys_and_blank_subjects(self):
        self.assert_in("KINDS", self.kinds[0])
        self.assert_in("KINDS", self.kinds[1])
        for key, user in ((self.kinds[2], "olga"), (EdwardsKey("a", "Ed25519"), "olga"),
                          (self.key, " \t")):
            self.assertEqual(self.log_in("KINDS", key, user)["auth_bytes"],
                             b'{"status":"invalid_token"}')

    def test_bad_addresses(self):
        answers = {}
        threads = [threading.Thread(target=lambda name=name: answers.update(
            {name: self.log_in(name)})) for name in BAD]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        for name, words in BAD.items():
            with self.subTest(name):
                self.assertEqual(answers[name]["error_code"], NOT_AUTHENTICATED)
                self.assertIn("has not fetched the token signing keys",
                              answers[name]["error_message"])
                self.assertTrue(case.eventually(lambda: self.said(name, words), 30 * case.SLOWER))
                self.assertEqual(self.said(name, words), 1)

    def test_a_login_waits_for_the_first_set(self):
        threading.Timer(0.3, self.gate.set).start()
        self.assert_in("HELD")

    def test_a_failed_refresh_changes_nothing(self):
        self.assert_in("BUSY")
        self.secure.pages["/busy"] = 500
        words = "the previous keys stay in use"
        self.assertTrue(case.eventually(lambda: self.said("BUSY", words), 30 * case.SLOWER))
        self.secure.wait_for("/busy", self.secure.asked.count("/busy") + 3, 30 * case.SLOWER)
        self.assert_in("BUSY")
        self.assertEqual(self.said("BUSY", words), 1)
        second = Key("second")
        self.secure.pages["/busy"] = key_set(second)
        self.assertTrue(case.eventually(
            lambda: self.log_in("BUSY", second)["auth_bytes"] == b"", 60 * case.SLOWER))

    def test_an_unknown_key_is_asked_for(self):
        second = Key("second")
        self.assert_in("CHANGED")
        self.secure.pages["/changed"] = key_set(self.key, second)
        count = self.secure.asked.count("/changed")
        self.assertTrue(case.eventually(
            lambda: self.log_in("CHANGED", second)["auth_bytes"] == b"", 60 * case.SLOWER, 0.1))
        for _ in range(20):
            self.log_in("CHANGED", Key("third"))
        self.assertLessEqual(self.secure.asked.count("/changed"), count + 2)


if __name__ == "__main__":
    unittest.main()

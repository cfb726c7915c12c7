"""kcat, kafka-python, confluent-kafka and kafkajs log in with every SASL mechanism."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import hashlib
import json
import os
import pathlib
import re
import struct
import subprocess
import tempfile
import unittest

import confluent_kafka
import kafka
from kafka.net.sasl.oauth import AbstractTokenProvider

from lib import api
from lib import case
from lib import leatd
from lib import raw

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "src/lib/security/bearer_sample.h"
PASSWORDS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")


def samples():
    """The key set and the tokens of the unit tests, by name."""
    text = SOURCE.read_text(encoding="utf-8").replace("\\\n", "")
    found = re.findall(r"#define BEARER_SAMPLE_(\w+)((?:\s*\"(?:[^\"\\]|\\.)*\")+)", text)
    return {name: "".join(json.loads(part) for part in re.findall(r'"(?:[^"\\]|\\.)*"', value))
            for name, value in found}


class Token(AbstractTokenProvider):
    """Always provides the same token."""

    def __init__(self, value):
        self.value = value

    def token(self):
        return self.value


class SaslTest(case.ServerCase):
    """Users from the configuration, on a listener that admits no others."""

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory(prefix="leat-sasl-")  # pylint: disable=R1732
        cls.addClassCleanup(folder.cleanup)
        cls.tokens = samples()
        keys = pathlib.Path(folder.name) / "keys.json"
        keys.write_text(cls.tokens["SET"], encoding="utf-8")
        cls.port, cls.open_port = leatd.free_port(), leatd.free_port()
        cls.config = f"""kafka {{
            listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port},PLAINTEXT://127.0.0.1:{cls.open_port}"
            anonymous: true
            sasl.enabled.mechanisms: "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER"
            sasl.oauthbearer.jwks.endpoint.url: "file://{keys}"
            sasl.oauthbearer.expected.audience: leat
            connection.failed.authentication.delay.ms: 10
            users {{ alice: "secret", bob: "other" }}
        }}"""
        cls.serve(args=("--nats-listen", "none"), listens=False)

    def kcat(self, mechanism, password, *arguments, user="alice", data=b""):
        return subprocess.run(
            [*case.KCAT, "-b", f"127.0.0.1:{self.port}", "-X", "security.protocol=sasl_plaintext",
             "-X", f"sasl.mechanisms={mechanism}", "-X", f"sasl.username={user}",
             "-X", f"sasl.password={password}", *arguments],
            input=data, check=False, capture_output=True, timeout=60 * case.SLOWER)

    def test_kcat(self):
        """This covers Debian's librdkafka, whose SCRAM sends its nonce twice."""
        for mechanism in PASSWORDS:
            with self.subTest(mechanism=mechanism):
                topic = self.topic_name("sasl")
                done = self.kcat(mechanism, "secret", "-P", "-t", topic, data=b"one\n")
                self.assertEqual(done.returncode, 0, done.stderr)
                done = self.kcat(mechanism, "secret", "-C", "-t", topic, "-e", "-q")
                self.assertEqual(done.stdout, b"one\n", done.stderr)
                done = self.kcat(mechanism, "wrong", "-L", "-m", "2")
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(b"SASL authentication error: Authentication failed", done.stderr)

    def python(self, mechanism, **options):
        """Returns the number of brokers that kafka-python finds."""
        client = kafka.KafkaAdminClient(
            bootstrap_servers=f"127.0.0.1:{self.port}", security_protocol="SASL_PLAINTEXT",
            sasl_mechanism=mechanism, api_version=(2, 5, 0), **options)
        try:
            return len(client.describe_cluster()["brokers"])
        finally:
            client.close()

    def assert_refused(self, mechanism, **options):
        """kafka-python repeats a refused login until its timeout, and only logs the reason. It
        drops the response if it reads the end of the connection together with it."""
        def is_refused():
            with self.assertLogs("kafka") as logs, self.assertRaises(kafka.errors.KafkaError):
                self.python(mechanism, bootstrap_timeout_ms=500, reconnect_backoff_ms=1000,
                            **options)
            return re.search("SaslAuthenticationFailed|socket disconnected", "".join(logs.output))
        case.eventually(is_refused, 60 * case.SLOWER)

    def test_kafka_python(self):
        for mechanism in PASSWORDS:
            with self.subTest(mechanism=mechanism):
                login = {"sasl_plain_username": "bob", "sasl_plain_password": "other"}
                self.assertEqual(self.python(mechanism, **login), leatd.BROKER_COUNT)
                login["sasl_plain_password"] = "secret"
                self.assert_refused(mechanism, **login)

    def test_tokens(self):
        token = Token(self.tokens["VALID"])
        self.assertEqual(self.python("OAUTHBEARER", sasl_oauth_token_provider=token),
                         leatd.BROKER_COUNT)
        for name in ("EXPIRED", "OTHERS"):
            with self.subTest(token=name):
                self.assert_refused("OAUTHBEARER",
                                    sasl_oauth_token_provider=Token(self.tokens[name]))

    def test_confluent(self):
        topic = self.topic_name("sasl")
        login = {**case.connect(f"127.0.0.1:{self.port}"), "security.protocol": "sasl_plaintext",
                 "sasl.mechanisms": "SCRAM-SHA-512", "sasl.username": "bob",
                 "sasl.password": "other"}
        producer = confluent_kafka.Producer(login)
        errors = []
        producer.produce(topic, b"x", on_delivery=lambda error, _: errors.append(error))
        self.assertEqual(producer.flush(30 * case.SLOWER), 0)
        self.assertEqual(errors, [None])

    def change_user(self, name, password=None):
        """Sends AlterUserScramCredentials like Kafka's tools. Without a password, deletes the
        user."""
        salt = b"1g163sb0ovb4t0d97cp13nkg6e"
        drop, add = [], []
        if password is None:
            drop = [raw.compact(name) + b"\2\0"]
        else:
            salted = hashlib.pbkdf2_hmac("sha512", password, salt, 4096)
            add = [raw.compact(name) + struct.pack(">bi", 2, 4096) + raw.compact(salt)
                   + raw.compact(salted) + b"\0"]
        client = raw.Client(self.open_port)
        self.addCleanup(client.close)
        reader = client.call_compact(
            51, 0, raw.compact_array(drop) + raw.compact_array(add) + b"\0")
        reader.take("i")
        return reader.compact_array(
            lambda: (reader.compact(), reader.take("h"), reader.compact(), reader.take("b"))[:3])

    def test_users_that_clients_make(self):
        self.assertEqual(self.change_user("carol", b"first"), [("carol", 0, None)])
        for mechanism in ("SCRAM-SHA-512", "PLAIN"):
            done = self.kcat(mechanism, "first", "-L", user="carol")
            self.assertEqual(done.returncode, 0, done.stderr)
        self.server.restart(kill=True)
        self.assertEqual(self.kcat("SCRAM-SHA-512", "first", "-L", user="carol").returncode, 0)
        self.assertEqual(self.change_user("carol", b"second")[0][1], 0)
        self.assertEqual(self.kcat("SCRAM-SHA-512", "second", "-L", user="carol").returncode, 0)
        self.assertEqual(self.change_user("carol")[0][1], 0)
        done = self.kcat("SCRAM-SHA-512", "second", "-L", "-m", "2", user="carol")
        self.assertNotEqual(done.returncode, 0)
        name, code, words = self.change_user("alice", b"mine")[0]
        self.assertEqual((name, code), ("alice", 93))
        self.assertIn("configuration", words)

    def test_a_connection_ends_with_its_user_but_not_with_its_password(self):
        def is_served():
            with contextlib.suppress(raw.Closed, ConnectionResetError):
                return bool(client.ask("Metadata", 9, topics=[]))
            return False
        self.assertEqual(self.change_user("erin", b"first")[0][1], 0)
        client = self.enterContext(api.Client(self.port))
        self.assertEqual(client.login("erin", "first")["error_code"], 0)
        self.assertEqual(self.change_user("erin", b"second")[0][1], 0)
        self.assertTrue(is_served())
        self.assertEqual(self.change_user("erin")[0][1], 0)
        case.eventually(lambda: not is_served(), 30 * case.SLOWER)

    @unittest.skipUnless("LEAT" in os.environ, "leat is not built")
    def test_leat(self):
        def leat(*arguments, user="alice", password="secret", mechanism="SCRAM-SHA-256", typed=""):
            return subprocess.run(
                [os.environ["LEAT"], "-b", f"127.0.0.1:{self.port}", "-X",
                 "security.protocol=sasl_plaintext", "-X", f"sasl.mechanism={mechanism}",
                 "-X", f"sasl.username={user}", "-X", f"sasl.password={password}", *arguments],
                input=typed, check=False, capture_output=True, text=True,
                timeout=60 * case.SLOWER)

        done = leat("user", "create", "dora", typed="\ufeffa, =b\r\n")
        self.assertEqual(done.returncode, 0, done.stderr)
        for mechanism in PASSWORDS:
            done = leat("user", "list", user="dora", password="a, =b", mechanism=mechanism)
            self.assertIn("dora", done.stdout, done.stderr)
        done = leat("user", "list", password="wrong")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("invalid credentials", done.stderr)
        self.assertIn("would delete 1 SCRAM user",
                      leat("user", "delete", "dora", "--dry-run").stderr)
        self.assertIn("dora", leat("user", "list").stdout)
        self.assertEqual(leat("user", "delete", "dora", "--yes").returncode, 0)
        self.assertNotIn("dora", leat("user", "list").stdout)
        self.assertEqual(leat("user", "delete", "dora", "--yes").returncode, 3)

    def test_kafkajs(self):
        folder = pathlib.Path(__file__).resolve().parent / "js"
        done = subprocess.run(
            ["node", "--test", str(folder / "sasl.test.js")], check=False,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=200 * case.SLOWER,
            env={**os.environ, "LEAT_BROKER": f"127.0.0.1:{self.port}",
                 "LEAT_BROKER_COUNT": str(leatd.BROKER_COUNT),
                 "LEAT_TOKEN": self.tokens["VALID"], "LEAT_TOKEN_EXPIRED": self.tokens["EXPIRED"]})
        self.assertEqual(done.returncode, 0, done.stdout.decode(errors="replace")[-12000:])


if __name__ == "__main__":
    unittest.main()

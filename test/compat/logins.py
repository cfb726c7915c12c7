"""Kafka's Java clients log in with signed tokens and with Kerberos."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest
from unittest import mock

from lib import case
from lib import kerberos
from lib import leatd
from lib.jwks import Key
from lib.jwks import key_set

JAVA = ("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")
KERBEROS = "com.sun.security.auth.module.Krb5LoginModule"
BEARER = "org.apache.kafka.common.security.oauthbearer.OAuthBearer"
TOOL_S = 120 * case.SLOWER


class JavaLogins(unittest.TestCase):
    def serve(self, mechanism, *lines, environment=None):
        self.port = leatd.free_port()
        more = "\n".join(lines)
        self.server = leatd.Server(listens=False, args=("--nats-listen", "none"), config=f"""
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{self.port}"
                advertised.listeners: "SASL_PLAINTEXT://localhost:{self.port}"
                sasl.enabled.mechanisms: {mechanism}
                {more}
            }}""")
        self.addCleanup(self.server.close)
        with mock.patch.dict(os.environ, environment or {}):
            self.server.start()

    def create(self, mechanism, *lines, properties=(), environment=None):
        """Creates a topic with kafka-topics and returns its output."""
        settings = self.server.folder / "client.properties"
        settings.write_text("\n".join(("security.protocol=SASL_PLAINTEXT",
                                       f"sasl.mechanism={mechanism}", *lines)) + "\n", "ascii")
        done = subprocess.run(
            [*JAVA, *(f"-D{each}" for each in properties), "-cp", os.environ["KAFKA_JARS"] + "/*",
             "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", f"localhost:{self.port}",
             "--command-config", str(settings), "--create", "--topic", "orders"],
            env={**os.environ, **(environment or {})}, capture_output=True, text=True,
            timeout=TOOL_S, check=False)
        return done.stdout + done.stderr

    def test_tokens(self):
        key, stranger = Key("k"), Key("k")
        folder = tempfile.mkdtemp(prefix="leat-java-")
        self.addCleanup(shutil.rmtree, folder)
        keys, token = (pathlib.Path(folder) / name for name in ("keys.json", "token"))
        keys.write_bytes(key_set(key))
        self.serve("OAUTHBEARER", f'sasl.oauthbearer.jwks.endpoint.url: "file://{keys}"')

        def create(signed_by):
            token.write_text(signed_by.token("alice"), "ascii")
            return self.create(
                "OAUTHBEARER", f"sasl.jaas.config={BEARER}LoginModule required;",
                f"sasl.login.callback.handler.class={BEARER}LoginCallbackHandler",
                f"sasl.oauthbearer.token.endpoint.url=file://{token}",
                properties=[f"org.apache.kafka.sasl.oauthbearer.allowed.urls=file://{token}"])
        self.assertIn('{"status":"invalid_token"}', create(stranger))
        self.assertIn("Created topic orders.", create(key))

    def test_kerberos(self):
        realm = kerberos.Realm()
        self.addCleanup(realm.close)
        keytabs = {name: realm.keytab(name) for name in ("kafka/localhost", "alice", "eve/x/y")}
        self.serve("GSSAPI", "sasl.kerberos.service.name: kafka",
                   f"gssapi.sasl.jaas.config: '{KERBEROS} required useKeyTab=true storeKey=true "
                   f'keyTab="{keytabs["kafka/localhost"]}" '
                   f'principal="kafka/localhost@{kerberos.REALM}";\'',
                   environment=realm.environment)

        def create(name):
            return self.create(
                "GSSAPI", "sasl.kerberos.service.name=kafka",
                f"sasl.jaas.config={KERBEROS} required useKeyTab=true storeKey=true "
                f'keyTab="{keytabs[name]}" principal="{name}@{kerberos.REALM}";',
                properties=[f"java.security.krb5.conf={realm.folder}/krb5.conf"],
                environment=realm.environment)
        self.assertIn("Authentication failed", create("eve/x/y"))
        self.assertIn("Created topic orders.", create("alice"))


if __name__ == "__main__":
    unittest.main()

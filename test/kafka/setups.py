"""Secured setups of Kafka and its container images start unedited, and real clients log in."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import tempfile
import unittest
from unittest import mock

import confluent_kafka

from lib import api
from lib import case
from lib import leatd
from lib import pki
from lib import raw

STORES = pathlib.Path(__file__).resolve().parent / "stores"
JKS = STORES.parents[2] / "fuzz/corpus/security_jks"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
PROVIDER = "org.apache.kafka.common.config.provider."
HASH = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"  # of "U*U"


class SetupCase(unittest.TestCase):
    """Every password has "secret" in it, and no output of the server may show one."""

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-setups-"))
        self.addCleanup(shutil.rmtree, self.folder)
        self.port = leatd.free_port()
        self.server = None

    def write(self, name, text, encoding="utf-8"):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding=encoding)
        return path

    def environment(self, protocol, variables):
        listener = f"{protocol}://127.0.0.1:{self.port}"
        return mock.patch.dict(os.environ, {
            "KAFKA_LISTENERS": listener, "KAFKA_ADVERTISED_LISTENERS": listener,
            "KAFKA_CONNECTION_FAILED_AUTHENTICATION_DELAY_MS": "0",
            **{name: str(value) for name, value in variables.items()}})

    def assert_no_secret(self, text):
        self.assertNotRegex(text, r"-s[eé]cret")

    def check(self, protocol, *arguments, **variables):
        with self.environment(protocol, variables):
            code, output = leatd.run(["--check", "--kafka-env", *leatd.QUIET, *arguments])
        self.assert_no_secret(output)
        return code, output

    def assert_refused(self, words, protocol, *arguments, **variables):
        code, output = self.check(protocol, *arguments, **variables)
        self.assertNotEqual(code, 0, output)
        self.assertIn(words, output)

    def start(self, protocol, *arguments, config=None, **variables):
        if self.server:
            self.assertEqual(self.server.stop(), 0)
        server = self.server = leatd.Server(("--kafka-env", *leatd.QUIET, *arguments), config,
                                            self.folder, listens=False, cores=1)
        self.addCleanup(server.close)
        self.addCleanup(lambda: self.assert_no_secret("".join(server.lines)))
        with self.environment(protocol, variables):
            server.start()

    def reload(self):
        count = len(self.server.lines)
        self.server.process.send_signal(signal.SIGHUP)
        self.assertTrue(case.eventually(lambda: self.server.lines[count:], 30 * case.SLOWER))

    def admits(self, settings):
        """Returns whether librdkafka gets metadata, or is refused by SASL or TLS."""
        errors = []
        client = confluent_kafka.Producer({**case.connect(f"127.0.0.1:{self.port}"), **settings,
                                           "error_cb": errors.append})

        def outcome():
            try:
                return "yes" if client.list_topics(timeout=0.1).brokers else None
            except confluent_kafka.KafkaException:
                client.poll(0)
                return "no" if any(error.name() in ("_AUTHENTICATION", "_SSL")
                                   or "certificate required" in error.str()
                                   for error in errors) else None

        found = case.eventually(outcome, 30 * case.SLOWER, what=errors)
        return found == "yes"

    def logs_in(self, user, password, mechanism="PLAIN"):
        return self.admits({"security.protocol": "sasl_plaintext", "sasl.mechanisms": mechanism,
                            "sasl.username": user, "sasl.password": password})

    def connects(self, has_certificate):
        own = {"ssl.certificate.location": str(STORES / "server.crt"),
               "ssl.key.location": str(STORES / "server.key")} if has_certificate else {}
        return self.admits({"security.protocol": "ssl", "ssl.ca.location": str(STORES / "ca.crt"),
                            **own})

    def connect_with_python(self):
        """Unlike librdkafka, it sends its certificate whichever issuers the server names."""
        context = ssl.create_default_context(cafile=STORES / "ca.crt")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # The recorded CA has no key usage.
        context.load_cert_chain(STORES / "server.crt", STORES / "server.key")
        return context.wrap_socket(socket.create_connection(("127.0.0.1", self.port), 120),
                                   server_hostname="localhost")


class UsersTest(SetupCase):
    """Users from JAAS files, variables and providers."""

    def jaas(self, text, encoding="utf-8"):
        path = self.write("my jaas.conf", text, encoding)
        return {"KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
                "KAFKA_OPTS": f"-Xmx1g -Dbob=b-secret -Djava.security.auth.login.config='{path}'"}

    def test_a_jaas_file_defines_users_and_is_reloaded(self):
        text = f"""KafkaServer {{ {PLAIN} user_other="o-secret"; }};\r
            sasl_plaintext.KafkaServer {{ // this section takes precedence\r
                {PLAIN} username="admin" password="x-secret"\r
                user_alice="a-secret" user_bob="${{bob}}" user_carol="{HASH}";\r
            }};\r
            Client {{ {PLAIN} user_zoo="z-secret"; }};"""
        self.start("SASL_PLAINTEXT", **self.jaas(text, "utf-8-sig"))
        for user, password in (("alice", "a-secret"), ("bob", "b-secret"), ("carol", HASH)):
            self.assertTrue(self.logs_in(user, password), user)
        for user, password in (("alice", "wrong"), ("other", "o-secret"), ("zoo", "z-secret"),
                               ("admin", "x-secret"), ("carol", "U*U")):
            self.assertFalse(self.logs_in(user, password), user)
        self.jaas(f'KafkaServer {{ {PLAIN} user_other="o-secret"; }};')
        self.reload()
        self.assertTrue(case.eventually(lambda: self.logs_in("other", "o-secret"), 30))
        self.assertFalse(self.logs_in("alice", "a-secret"))

    def test_a_jaas_file_is_read_as_java_reads_it(self):
        text = f"""/ One slash begins a comment; user_eve="e-secret"
            KafkaServer {{ {PLAIN} user_alice="old-secret" user_alice="a-secret"
                user_bob="${{user.home}}${{/}}b-secret" user_carol="c-sécret"; / So does this one.
            }};"""
        self.start("SASL_PLAINTEXT", **self.jaas(text), HOME="/home/bob")
        self.assertIn("user_alice", self.server.tail())
        as_java_tools_send_it = "c-sécret".encode().decode("iso-8859-1")
        for user, password in (("alice", "a-secret"), ("bob", "/home/bob/b-secret"),
                               ("carol", "c-sécret"), ("carol", as_java_tools_send_it)):
            self.assertTrue(self.logs_in(user, password), password)
        for user, password in (("alice", "old-secret"), ("eve", "e-secret"), ("carol", "c-sècret")):
            self.assertFalse(self.logs_in(user, password), password)

    def test_errors_in_a_jaas_file_name_the_cause(self):
        for text, words in (
                (f'KafkaServer {{\n{PLAIN} user_a="a"-secret x"; }};', "jaas.conf:2: invalid"),
                (f"KafkaServer {{ {PLAIN} user_a=a-secret/x\n; }};", "jaas.conf:1: invalid"),
                (f'KafkaClient {{ {PLAIN} user_a="a-secret"; }};', "jaas.conf has no such entry"),
                (f'KafkaServer {{ {PLAIN} user_a="${{a-secret}}"; }};', "user_a has a reference")):
            self.assert_refused(words, "SASL_PLAINTEXT", **self.jaas(text))
        for encoding in "utf-16", "utf-16-le":
            self.assert_refused("jaas.conf has a NUL byte, as in UTF-16", "SASL_PLAINTEXT",
                                **self.jaas(f"KafkaServer {{ {PLAIN} user_a=a; }};", encoding))
        variables = self.jaas("")
        (self.folder / "my jaas.conf").unlink()
        self.assert_refused("jaas.conf does not exist", "SASL_PLAINTEXT", **variables)
        code, output = self.check("PLAINTEXT", **variables)
        self.assertEqual(code, 0, output)
        self.assertIn("no listener takes its users or keys from the JAAS file", output)

    def test_a_jaas_file_names_the_kerberos_key(self):
        variables = self.jaas("KafkaServer { com.sun.security.auth.module.Krb5LoginModule required "
                              'keyTab="/k" principal="leat/host@REALM"; };')
        variables["KAFKA_SASL_ENABLED_MECHANISMS"] = "GSSAPI"
        self.assert_refused("the principal of the server is leat/host@REALM", "SASL_PLAINTEXT",
                            KAFKA_SASL_KERBEROS_SERVICE_NAME="kafka", **variables)

    def test_a_jaas_setting_overrides_the_file_and_has_only_whole_hashes(self):
        self.start("SASL_PLAINTEXT", **self.jaas(f'KafkaServer {{ {PLAIN} user_f="f-secret"; }};'),
                   KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=
                   f'{PLAIN} user_x="$2a$11$notahash" user_y="{HASH}";')
        self.assertTrue(self.logs_in("x", "$2a$11$notahash"))
        self.assertTrue(self.logs_in("y", "U*U"))
        self.assertFalse(self.logs_in("y", HASH))
        self.assertFalse(self.logs_in("f", "f-secret"))

    def test_a_jaas_variable_may_have_the_escapes_of_a_properties_file(self):
        for entry, password in ((f'\\\n{PLAIN} \\\n  user_a="a-secret" \\\n;', "a-secret"),
                                (f'{PLAIN} \\ user_a=\\"a-secret\\";', "a-secret"),
                                (f'{PLAIN} user_a="a-secret\\"\\\\n";', 'a-secret"\\n')):
            self.start("SASL_PLAINTEXT", KAFKA_SASL_ENABLED_MECHANISMS="PLAIN",
                       KAFKA_LISTENER_NAME_SASL__PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=entry)
            self.assertTrue(self.logs_in("a", password), entry)

    def test_bitnami_users(self):
        passwords = self.write("passwords", "a-secret;b-secret\n")
        self.start("SASL_PLAINTEXT", KAFKA_CLIENT_USERS="alice,bob",
                   KAFKA_CLIENT_PASSWORDS_FILE=passwords, KAFKA_INTER_BROKER_USER="broker",
                   KAFKA_INTER_BROKER_PASSWORD="i-secret")
        self.assertTrue(self.logs_in("alice", "a-secret"))
        self.assertTrue(self.logs_in("bob", "b-secret", "SCRAM-SHA-512"))
        self.assertFalse(self.logs_in("user", "bitnami"))
        self.assertFalse(self.logs_in("broker", "i-secret"))
        self.start("SASL_PLAINTEXT", KAFKA_CLIENT_PASSWORDS="u-secret",
                   KAFKA_CFG_INTER_BROKER_LISTENER_NAME="SASL_PLAINTEXT",
                   KAFKA_INTER_BROKER_USER="broker", KAFKA_INTER_BROKER_PASSWORD="i-secret")
        self.assertTrue(self.logs_in("user", "u-secret"))
        self.assertTrue(self.logs_in("broker", "i-secret"))
        self.assert_refused("one password for each", "SASL_PLAINTEXT", KAFKA_CLIENT_USERS="a,b",
                            KAFKA_CLIENT_PASSWORDS="a-secret")

    def test_unusable_users_of_an_image_do_not_stop_the_start(self):
        jaas = self.jaas(f'KafkaServer {{ {PLAIN} user_a="" user_b="b-secret"; }};')
        for words, variables in (
                ("KAFKA_CERTIFICATE_PASSWORD_FILE", {"KAFKA_CERTIFICATE_PASSWORD_FILE": "/none"}),
                ("client.users", {"KAFKA_CLIENT_USERS": "alice"}), ("user 'a'", jaas)):
            self.start("SASL_PLAINTEXT",
                       **{**variables, "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN,SCRAM-SHA-256"})
            self.assertFalse(self.logs_in("alice", "bitnami"))
            self.assertIn(words, self.server.tail())
        self.assertTrue(self.logs_in("b", "b-secret"))

    def test_the_image_closes_the_nats_port_of_a_secured_server(self):
        self.write("leatd", f"""#!/bin/sh
            [ "$1" = --check ] && exec {leatd.BINARY} "$@"
            echo "$@"\n""").chmod(0o755)
        variables = {"PATH": f"{self.folder}:{os.environ['PATH']}",
                     "KAFKA_CLIENT_PASSWORDS": "u-secret"}
        for protocol, address in (("PLAINTEXT", ":4222"), ("SASL_PLAINTEXT", "none")):
            with self.environment(protocol, variables):
                started = subprocess.check_output(["sh", STORES.parents[2] / "etc/image/run.sh"],
                                                  cwd=self.folder, text=True)
            self.assertEqual(started, f"--kafka-env --nats-listen {address}\n")

    def providers(self, users):
        self.write("allowed/users.properties", 'bob = b-secret\nother="o-secret"\n')
        self.write("allowed/carol", "c-secret")
        self.write("allowed-not/carol", "c-secret")
        return "--kafka-config", self.write("server.properties", f"""
            config.providers=env, file,dir,vault
            config.providers.env.class={PROVIDER}EnvVarConfigProvider
            config.providers.env.param.allowlist.pattern=MY_.*
            config.providers.file.class={PROVIDER}FileConfigProvider
            config.providers.dir.class={PROVIDER}DirectoryConfigProvider
            config.providers.dir.param.allowed.paths=/nowhere, {self.folder}/allowed/
            config.providers.vault.class=org.example.Vault
            sasl.enabled.mechanisms=PLAIN
            listener.name.sasl_plaintext.plain.sasl.jaas.config={PLAIN} {users};""")

    def test_providers(self):
        self.start("SASL_PLAINTEXT", *self.providers(
            'user_alice="${env:MY_PASSWORD}" user_bob="${file:allowed/users.properties:bob}" '
            f'user_carol="${{dir:{self.folder}/allowed:carol}}" user_dave="${{not:listed}}"'),
                   MY_PASSWORD="a-secret")
        for user in ("alice", "bob", "carol"):
            self.assertTrue(self.logs_in(user, f"{user[0]}-secret"), user)
        self.assertTrue(self.logs_in("dave", "${not:listed}"))
        self.assertNotIn("config.providers", self.server.tail())
        client = api.Client(self.port)
        self.addCleanup(client.close)
        client.ask("SaslHandshake", mechanism="PLAIN")
        client.ask("SaslAuthenticate", auth_bytes=b"\0alice\0a-secret")
        described = str(client.ask("DescribeConfigs", include_synonyms=True, resources=[
            {"resource_type": 4, "resource_name": "1", "configuration_keys": None}]))
        self.assertIn("num.partitions", described)
        self.assert_no_secret(described)

    def test_an_unresolved_reference_is_no_password(self):
        self.write("allowed/wide.properties", "eve=e-secret\n", "utf-16")
        for reference, words in (
                (f"file:{self.folder}/allowed/wide.properties:eve", "UTF-16"),
                ("env:MY_OTHER", "is not set"), ("env:PATH", "does not allow"),
                (f"file:{self.folder}/allowed/users.properties:eve", "no such key"),
                (f"file:{self.folder}/allowed/users.properties:other", "its value has quotes"),
                (f"dir:{self.folder}/allowed:eve", "allowed/eve"),
                (f"dir:{self.folder}/allowed-not:carol", "allowed.paths"),
                (f"dir:{self.folder}/allowed/../allowed-not:carol", "allowed.paths"),
                (f"dir:{self.folder}/allowed:../allowed-not/carol", "a file in the directory"),
                ("vault:a:b", "cannot run other Java classes")):
            self.assert_refused(words, "SASL_PLAINTEXT",
                                *self.providers(f'user_a="a-secret" user_b="${{{reference}}}"'))


class NatsUsersTest(SetupCase):
    """The setting nats_users."""

    @staticmethod
    def config(users, setting="nats_users: true", more=""):
        return f"authorization {{ users: [{users}]\n{more} }}\nkafka {{ {setting} }}\n"

    def session(self, user, password):
        client = api.Client(self.port)
        self.addCleanup(client.close)
        client.ask("SaslHandshake", mechanism="PLAIN")
        answer = client.ask("SaslAuthenticate", auth_bytes=f"\0{user}\0{password}".encode())
        self.assertEqual(answer["error_code"], 0)
        return client

    def test_only_unrestricted_users_log_in(self):
        users = f"""{{user: alice, password: a-secret}}, {{user: hashed, password: "{HASH}"}},
            {{user: limited, password: l-secret, permissions {{ publish: "a" }}}},
            {{user: browser, password: w-secret, allowed_connection_types: [WEBSOCKET]}}"""
        self.start("SASL_PLAINTEXT", config=self.config(users))
        self.assertTrue(self.logs_in("alice", "a-secret", "SCRAM-SHA-256"))
        self.assertTrue(self.logs_in("hashed", "U*U"))
        self.assertFalse(self.logs_in("hashed", HASH))
        self.assertFalse(self.logs_in("hashed", HASH, "SCRAM-SHA-256"))
        self.assertFalse(self.logs_in("limited", "l-secret"))
        self.assertFalse(self.logs_in("browser", "w-secret"))
        self.assertIn("nats_users for limited", self.server.tail())
        self.start("SASL_PLAINTEXT", config=self.config(users, "users { bob: b-secret }"))
        self.assertFalse(self.logs_in("alice", "a-secret"))

    def test_a_reload_ends_the_sessions_of_users_who_lose_the_right(self):
        alice, bob = "{user: alice, password: a-secret}", "{user: bob, password: b-secret}"
        self.start("SASL_PLAINTEXT", config=self.config(f"{alice}, {bob}"))
        sessions = {"alice": self.session("alice", "a-secret"),
                    "bob": self.session("bob", "b-secret")}
        for user, config in (("bob", self.config(alice)), ("alice", self.config(
                alice, more='default_permissions { publish: "a" }'))):
            sessions[user].ask("Metadata", topics=[])
            self.write("leat.conf", config)
            self.reload()
            self.assertTrue(case.eventually(
                lambda user=user: not self.logs_in(user, f"{user[0]}-secret"), 30))
            with self.assertRaises((OSError, raw.Closed)):
                sessions[user].ask("Metadata", topics=[])

    def test_a_callout_cannot_be_bypassed(self):
        callout = ("auth_callout { auth_users: [a], "
                   "issuer: AB3XN2DQXEZVJ4VAWJGCH4VDNTCOQDRCGIMMDOLZE365AGBZNIVZXPA2 }")
        path = self.write("leat.conf", self.config("{user: a, password: a-secret}", more=callout))
        self.assert_refused("nats_users cannot be combined", "SASL_PLAINTEXT", "-c", path)


class StoresTest(SetupCase):
    """Key stores and the variables that name them."""

    def test_apache_and_confluent_variables(self):
        for name in ("keystore.jks", "truststore.jks"):
            shutil.copy(JKS / name, self.folder)
        variables = {
            "LEAT_SECRETS_DIR": self.folder, "KAFKA_SSL_CLIENT_AUTH": "required",
            "KAFKA_SSL_ENABLED_PROTOCOLS": "TLSv1.2,TLSv1.1,TLSv1",
            "KAFKA_SSL_KEYSTORE_FILENAME": "keystore.jks",
            "KAFKA_SSL_KEYSTORE_CREDENTIALS": self.write("store", "store-secret\n").name,
            "KAFKA_SSL_KEY_CREDENTIALS": self.write("key", "key-secret\r\n", "utf-8-sig").name,
            "KAFKA_SSL_TRUSTSTORE_FILENAME": "truststore.jks",
            "KAFKA_SSL_TRUSTSTORE_CREDENTIALS": self.write("trust", "trust-sécret").name}
        self.start("SSL", **variables)
        self.assertTrue(self.connects(True))
        self.assertFalse(self.connects(False))
        self.assertIn("versions before TLSv1.2", self.server.tail())
        with self.connect_with_python() as connection:
            self.assertEqual(connection.version(), "TLSv1.2")
        variables["KAFKA_SSL_KEY_CREDENTIALS"] = "key-secret"
        self.assert_refused("ssl.key.credentials must name a readable file", "SSL", **variables)
        self.assertEqual(self.check("PLAINTEXT", **variables)[0], 0)

    def test_pem_in_a_variable_may_have_escaped_line_ends(self):
        key, chain = ((STORES / name).read_text(encoding="ascii").strip()
                      for name in ("server.key", "server.crt"))
        self.start("SSL", KAFKA_SSL_KEYSTORE_KEY=key.replace("\n", "\\n"),
                   KAFKA_SSL_KEYSTORE_CERTIFICATE_CHAIN=chain.replace("\n", " \\\n"))
        self.assertTrue(self.connects(False))

    def test_bitnami_certificates(self):
        certs = self.folder / "certs"
        certs.mkdir()
        for source, name in (("java8.p12", "keystore.jks"), ("java8.p12", "truststore.jks"),
                             ("server.crt", "keystore.pem"), ("ca.crt", "truststore.pem")):
            shutil.copy(STORES / source, certs / f"kafka.{name}")
        pki.openssl("pkcs8", "-topk8", "-v1", "PBE-MD5-DES", "-provider", "legacy", "-provider",
                    "default", "-in", STORES / "server.key", "-passout", "pass:store-secret",
                    "-out", "kafka.keystore.key", folder=certs)
        variables = {"KAFKA_MOUNTED_CONF_DIR": self.folder,
                     "KAFKA_CERTIFICATE_PASSWORD": "store-secret"}
        self.start("SSL", **variables)
        # This trust store has a key, so only that key's certificate is trusted, and not its CA.
        with self.connect_with_python() as connection:
            connection.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))  # ApiVersions
            self.assertTrue(connection.recv(4))
        self.assertFalse(self.connects(False))
        self.start("SSL", KAFKA_TLS_TYPE="PEM", KAFKA_TLS_SSL_CLIENT_AUTH="none", **variables)
        self.assertTrue(self.connects(False))
        variables["KAFKA_CERTIFICATE_PASSWORD"] = "wrong-secret"
        self.assert_refused("wrong password", "SSL", KAFKA_TLS_TYPE="PEM", **variables)


class OthersTest(SetupCase):
    """The authorizer of ZooKeeper's brokers, and topics from a variable."""

    def partitions(self):
        done = subprocess.run(["kcat", "-b", f"127.0.0.1:{self.port}", "-L", "-J"], check=True,
                              capture_output=True, timeout=60 * case.SLOWER)
        return {topic["topic"]: len(topic["partitions"])
                for topic in json.loads(done.stdout)["topics"] if topic["topic"][0] != "_"}

    def test_the_acl_authorizer_enforces_acls(self):
        variables = {"KAFKA_AUTHORIZER_CLASS_NAME": "kafka.security.authorizer.AclAuthorizer",
                     "KAFKA_CREATE_TOPICS": "a:1:1"}
        self.start("PLAINTEXT", **variables)
        self.assertEqual(self.partitions(), {})
        self.start("PLAINTEXT", KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND="true", **variables)
        self.assertEqual(self.partitions(), {"a": 1})

    def test_bitnami_cluster_id_applies_to_a_new_directory(self):
        first = "4L6g3nShT-eMCtK--X86sw"
        for variables in ({"KAFKA_KRAFT_CLUSTER_ID": first}, {"KAFKA_CLUSTER_ID": "A" * 21 + "Q"}):
            self.start("PLAINTEXT", **variables)
            client = api.Client(self.port)
            self.addCleanup(client.close)
            self.assertEqual(client.ask("Metadata", topics=[])["cluster_id"], first)

    def test_create_topics_leaves_existing_topics_alone(self):
        self.start("PLAINTEXT", KAFKA_CREATE_TOPICS="a:2:1, b:3:1:compact,c:1:3,d/e:1:1,f:x,a:4:1")
        self.assertEqual(self.partitions(), {"a": 2, "b": 3})
        self.assertIn("the topic c:1:3, the topic d/e:1:1, the topic f:x", self.server.tail())
        self.start("PLAINTEXT", KAFKA_CREATE_TOPICS="a:1:1\nb:5:1:delete\ng:1:1:compact,delete",
                   KAFKA_CREATE_TOPICS_SEPARATOR="\n")
        self.assertEqual(self.partitions(), {"a": 2, "b": 3, "g": 1})
        client = api.Client(self.port)
        self.addCleanup(client.close)
        answer = client.ask("DescribeConfigs", resources=[
            {"resource_type": 2, "resource_name": "b", "configuration_keys": ["cleanup.policy"]}])
        self.assertEqual(answer["results"][0]["configs"][0]["value"], "compact")


if __name__ == "__main__":
    unittest.main()

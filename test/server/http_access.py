"""Access to the HTTP ports: remote hosts, trusted networks, tokens and client certificates."""
# SPDX-License-Identifier: Apache-2.0
#
# The script runs in a network namespace of its own, where 192.0.2.x stands for other machines.
import base64
import http.client
import os
import ssl
import subprocess
import sys
import tempfile
import unittest

from lib import case
from lib import leatd
from lib import pki
from lib import postgres

NEAR, FAR = "192.0.2.1", "192.0.2.129"
TIMEOUT_S = 60 * case.SLOWER
SQL = ("/api/v1/sql", '{"sql": "SELECT 1"}')
METRICS = ("/metrics", None)
SCHEMA = ("/subjects/s/versions", '{"schema": "\\"int\\""}')


def enter_namespace():
    if "LEAT_INSIDE" not in os.environ:
        os.environ["LEAT_INSIDE"] = "yes"
        os.execvp("unshare", [*leatd.UNSHARE, "--net", sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for address in (NEAR, FAR):
        subprocess.run(["ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)


def basic(login):
    return {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}


class HttpAccessTest(unittest.TestCase):
    def serve(self, config, scheme="http"):
        """NATS listens on port 4222 and HTTP on port 8222 of the namespace."""
        server = leatd.Server(listens=False, cores=1, config=(
            f'listen: "127.0.0.1:4222"\n{scheme}: "0.0.0.0:8222"\n{config}\n'))
        self.addCleanup(server.close)
        server.start()
        self.addCleanup(lambda: self.assertEqual(server.stop(), 0))
        return "".join(server.lines)

    def ask(self, request, headers=(), peer="127.0.0.1", port=8222, context=None):
        """Sends a request and returns its status; the body is saved in self.body."""
        options = {"timeout": TIMEOUT_S, "source_address": (peer, 0)}
        client = (http.client.HTTPSConnection("127.0.0.1", port, context=context, **options)
                  if context else http.client.HTTPConnection("127.0.0.1", port, **options))
        self.addCleanup(client.close)
        client.request("POST" if request[1] else "GET", *request, dict(headers))
        answer = client.getresponse()
        self.body = answer.read()
        return answer.status

    def test_without_a_login_only_loopback_peers_are_answered(self):
        log = self.serve('schema_registry: "0.0.0.0:8081"')
        for request in (SQL, SCHEMA):
            self.assertEqual(self.ask(request), 200)
            self.assertEqual(self.ask(request, {"Host": "example.org"}), 403)
            self.assertEqual(self.ask(request, {"Host": NEAR}), 403)
            self.assertEqual(self.ask(request, {"Host": "localhost"}, NEAR), 403)
        self.assertIn(b"trusted_networks", self.body)
        self.assertIn(self.ask(("/api/v1/topics/create?topic=t", " "), peer=NEAR), (403, 405))
        self.assertEqual(self.ask(("/varz", None), peer=NEAR), 200)
        self.assertEqual(self.ask(SCHEMA, {"Host": "registry"}, NEAR, 8081), 200)
        self.assertIn("schema_registry port can read and change schemas without a login", log)

    def test_trusted_networks(self):
        log = self.serve('console { trusted_networks: ["fd00::/8", "192.0.2.0/25"] }')
        self.assertIn("without a login: fd00::/8,192.0.2.0/25", log)
        for host in ("localhost:8222", f"{NEAR}:8222", "[fd00::1]"):
            self.assertEqual(self.ask(SQL, {"Host": host}, NEAR), 200)
        self.assertEqual(self.ask(SQL, {"Host": "example.org"}, NEAR), 403)
        self.assertEqual(self.ask(SQL, {"Host": "localhost"}, FAR), 403)

    def test_the_postgres_listener_trusts_the_same_peers(self):
        self.serve('postgres: "0.0.0.0:5432"\nconsole { trusted_networks: ["192.0.2.0/25"] }')
        # A connection to an address of the namespace also comes from that address.
        for peer, code in ("127.0.0.1", 0), (NEAR, 0), (FAR, 2):
            found = postgres.psql(5432, "SELECT 1", options=f"host={peer} user=a password=a")
            self.assertEqual(found[0], code, found[1])
        self.assertIn("trusted_networks", found[1])

    def test_a_wrong_network_is_refused(self):
        for value in ("true", '"10.0.0.1"', '["10.0.0.0/33"]', '"host/8"'):
            with self.assertRaisesRegex(leatd.ServerError, "must list networks such as"):
                self.serve(f"console {{ trusted_networks: {value} }}")

    def test_a_read_only_console_changes_no_schemas(self):
        self.serve('console { read_only: true }\nschema_registry: "127.0.0.1:8081"')
        self.assertEqual(self.ask(SCHEMA), 403)
        self.assertEqual(self.ask(SCHEMA, port=8081), 200)
        self.assertEqual(self.ask(("/subjects/s", SCHEMA[1])), 200)

    def test_the_token_logs_in(self):
        log = self.serve("authorization { token: secret }\nkafka { listen: none }")
        self.assertIn("without encryption; add tls", log)
        for headers, status in (({}, 401), ({"Authorization": "Bearer secret"}, 200),
                                ({"Authorization": "Bearer other"}, 401), (basic("token:"), 401),
                                (basic("token:secret"), 200), (basic("token:other"), 401)):
            self.assertEqual(self.ask(SQL, headers, NEAR), status, headers)
            self.assertEqual(self.ask(METRICS, headers, NEAR), status, headers)
            self.assertEqual(self.ask(("/healthz", None), headers, NEAR), 200, headers)
            self.assertEqual(self.ask(("/healthz?account=$G&stream=S", None), headers, NEAR),
                             404 if status == 200 else 400, headers)

    def test_monitoring_checks_the_host(self):
        self.serve('monitoring { hosts: ["a.example", ".b.example"] }')
        for status, hosts in (
                (200, ("leat:8222", NEAR, "[fd00::1]:8222", "A.example:8222", "x.b.example")),
                (403, ("example.org", "x.a.example", "xb.example", "leat.", f"{NEAR}.example"))):
            for host in hosts:
                self.assertEqual([self.ask((path, None), {"Host": host}, NEAR)
                                  for path in ("/metrics", "/connz", "/healthz")],
                                 [status, status, 200], host)

    def certificate(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-")))
        authority.sign("server")
        return authority.block("server"), ssl.create_default_context(cafile=authority.certificate)

    def test_ports_beyond_loopback_use_the_certificate(self):
        block, context = self.certificate()
        self.serve(f'{block}postgres: "0.0.0.0:5432"\nschema_registry: "127.0.0.1:8081"')
        self.assertEqual(self.ask(SQL, context=context), 200)
        self.assertRaises((ConnectionError, http.client.HTTPException), self.ask, SQL)
        self.assertEqual(self.ask(SCHEMA, port=8081), 200)
        self.assertEqual([postgres.psql(5432, "SELECT 1", options=f"user=a sslmode={mode}")[0]
                          for mode in ("require", "disable")], [0, 2])

    def test_the_registry_alone_uses_the_certificate(self):
        block, context = self.certificate()
        self.serve(f'{block}http: "127.0.0.1:8222"\nschema_registry: "0.0.0.0:8081"')
        self.assertEqual([self.ask(SQL), self.ask(SCHEMA, port=8081, context=context)], [200, 200])

    def test_a_file_of_nats_server_gets_its_monitoring_and_no_data(self):
        server = leatd.Server(listens=False, cores=1, config=(
            f"{self.certificate()[0]}http_port: 8222\nauthorization {{ token: secret }}"))
        program, *options = server.command()
        server.command = lambda: [program, "nats-server", *options[2:]]
        self.addCleanup(server.close)
        server.start()
        login = {"Authorization": "Bearer secret"}
        self.assertEqual([self.ask(("/connz", None), {"Host": "example.org"}, NEAR),
                          self.ask(METRICS, peer=NEAR), self.ask(SQL), self.ask(SQL, login),
                          self.ask(SQL, login, NEAR)], [200, 401, 401, 200, 403])

    def test_the_users_of_kafka_log_in_without_its_port(self):
        self.serve("authorization { token: t }\nkafka { listen: none, users { ops: secret } }")
        for login, status in (("ops:secret", 200), ("ops:other", 401), ("other:secret", 401)):
            self.assertEqual(self.ask(SQL, basic(login), NEAR), status, login)

    def test_leat_names_the_port_without_tls(self):
        self.serve("")
        done = subprocess.run(
            [os.environ["LEAT"], "sql", "-X", "security.protocol=ssl", "SELECT 1"],
            capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
        self.assertIn("--http http://", done.stderr)
        self.assertNotIn("timed out", done.stderr)

    def secure(self, config, block="verify: true", verify="true"):
        """Serves HTTPS; returns the TLS contexts of the clients alice and bob."""
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="leat-http-"))
        authority, contexts = pki.Authority(folder), []
        authority.sign("server")
        pki.Authority(folder, "other")
        for name in ("alice", "bob"):
            contexts.append(ssl.create_default_context(cafile=authority.certificate))
            contexts[-1].load_cert_chain(authority.sign(name, names=f"DNS:{name}.example"))
        self.folder = folder
        self.serve(f"""tls {{ cert_file: "{folder}/server.crt", key_file: "{folder}/server.key"
                              ca_file: "{folder}/ca.crt", {block} }}
                       monitoring {{ verify: {verify} }}
                       {config.replace("FOLDER", folder)}""", "https")
        return contexts

    def test_a_certificate_names_the_kafka_user(self):
        alice, bob = self.secure("""kafka {
            listen: "SSL://127.0.0.1:9093"
            ssl.principal.mapping.rules: "RULE:^CN=(.*)$/$1/U"
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users: "User:ALICE" }""")
        self.assertEqual(self.ask(SCHEMA, peer=NEAR, context=alice), 200)
        self.assertEqual(self.ask(SCHEMA, peer=NEAR, context=bob), 403)

    def test_a_certificate_names_the_nats_user(self):
        alice, bob = self.secure('authorization { users: [{ user: "CN=alice" }] }\n'
                                 "kafka { listen: none }", "verify_and_map: true")
        self.assertEqual(self.ask(SQL, peer=NEAR, context=alice), 200)
        self.assertEqual(self.ask(SQL, peer=NEAR, context=bob), 401)

    def test_a_certificate_names_the_postgres_user(self):
        self.secure('authorization { users: [{ user: "CN=alice" }] }\nkafka { listen: none }\n'
                    'postgres: "127.0.0.1:5432"', "verify_and_map: true")
        found = [postgres.psql(5432, "SELECT current_user", options=(
            f"user=a password=a sslmode=require sslcert={self.folder}/{name}.crt "
            f"sslkey={self.folder}/{name}.key")) for name in ("alice", "bob", "absent")]
        self.assertEqual([code for code, _ in found], [0, 2, 2], found)
        self.assertIn("CN=alice", found[0][1])

    def test_a_certificate_that_kafka_does_not_trust(self):
        alice, _ = self.secure("""kafka { listen: "SSL://127.0.0.1:9093"
            ssl.truststore.location: "FOLDER/other.crt" }""")
        self.assertEqual(self.ask(SQL, context=alice), 401)

    def test_a_token_does_not_replace_a_certificate(self):
        alice, _ = self.secure("authorization { token: secret }\nkafka { listen: none }",
                               verify="false")
        self.assertEqual(self.ask(SQL, {"Authorization": "Bearer secret"}, context=alice), 401)


if __name__ == "__main__":
    enter_namespace()
    unittest.main()

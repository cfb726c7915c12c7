"""Every changing command of leat, HTTP route and NATS request leaves an audit event."""
# SPDX-License-Identifier: Apache-2.0
#
# The commands come from `leat help`, and the routes and requests from the sources. A new one fails
# ListsTest until a list here has it, and a changing one also needs a step that runs it.
import base64
import contextlib
import http.client
import json
import os
import re
import signal
import time
import unittest
from unittest import mock

from lib import api
from lib import batch
from lib import browser
from lib import bucket
from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib.cluster import trio
from lib.mqtt import device

WAIT_S = 60 * case.SLOWER
TOPIC = "__audit_log"
DASHBOARD = '{"title": "Shops", "panels": []}'


def names(text):
    return {name.strip() for name in text.split(",")}


COMMANDS = names("""topic create, topic delete, topic grow, topic trim, topic config,
    topic add-partitions, topic alter-config, sql, query pause, query resume, schema create,
    schema compatibility, schema delete, group seek, group forget, group delete, config set,
    config unset, user create, user delete, token create, token renew, token delete, acl allow,
    acl deny, acl delete, mqtt delete, mask create, mask allow, mask revoke, mask delete,
    mask release, quota set, quota unset, bucket release, dashboard import, dashboard delete""")
CLUSTER_COMMANDS = names("""cluster join, cluster move, cluster leave, cluster unregister,
    cluster upgrade, cluster elect, cluster balance""")
EXEMPT_COMMANDS = (
    # They produce or consume records.
    names("produce, consume, topic produce, topic consume, demo")
    # They change only the user's own files.
    | names("""profile create, profile set, profile use, profile delete, cert create, key create,
        backup, cluster backup, cluster restore""")
    # It needs damaged records. It sends DeleteRecords, whose event is checked with topic trim.
    | names("topic accept-loss")
    # They need a hanging transaction. kafka/audit.py checks the event of their WriteTxnMarkers.
    | names("txn resolve, txn abort, txn commit")
    # They need another region. cluster/regions_rights.py checks the event.
    | names("gateway excuse, gateway forget")
    # They change nothing.
    | names("""topic list, topic describe, query list, query describe, query why, schema list,
        schema versions, schema show, schema check, group list, group describe, group lag,
        group why, stream why, consumer why, txn list, txn describe, txn producers, config show,
        user list, token list, acl list, acl why, mqtt list, mqtt groups, mask list, mask why,
        mask test, mask scan, quota list, profile list, profile show, cert show, key status,
        cluster info, cluster status, cluster apis, doctor, generate dashboard, generate alerts,
        bucket check, bucket trash, txn hanging, dashboard list, dashboard export, completion, help,
        gateway list, gateway conflicts, upgrade check, version"""))
# Below /api/v1/, unless they begin with a slash.
ROUTES = names("""topics/create, topics/delete, publish, publish/nats, groups/offsets,
    connections/disconnect, buckets/create, objects, kafka/alter, jetstream/alter, sql,
    mqtt/sessions/delete, masks/create, masks/allow, masks/revoke, masks/delete,
    masks/release, users/password, users/delete, bucket/release, dashboards""")
CLUSTER_ROUTES = names("cluster/join/announce, cluster/join/move, cluster/join/stream, "
                       "cluster/balance")
EXEMPT_ROUTES = (
    names("/topics/, /v3/clusters")  # They produce records.
    | names("login, logout")
    | names("""console, cluster/leaves, cluster/join, cluster/repair, acls/why, groups/why,
        kafka/describe, jetstream/describe, subscribe, events, events/nats, masks, masks/why,
        acls/review, masks/test, mqtt/sessions, bucket/test, bucket/check, bucket/trash,
        panels, /iceberg/v1"""))


def found(pattern, files):
    texts = [path.read_text(encoding="utf-8") for path in (api.ROOT / "src").glob(files)
             if not path.name.endswith("_test.c")]
    result = {match for text in texts for match in re.findall(pattern, text, re.M)}
    assert result, f"{pattern} is not in {files}"
    return result


class ListsTest(unittest.TestCase):
    def test_commands(self):
        text = command.run("", "help").out
        listed = re.findall(r"^  ([a-z]+(?: [a-z][a-z-]*)?)(?=[ |])", text, re.M)
        self.assertEqual(set(listed), COMMANDS | CLUSTER_COMMANDS | EXEMPT_COMMANDS)

    def test_routes(self):
        paths = found(r'(?:\{|= |_PATH +)"/api/v1/([^"]+)"', "**/*.c") | found(
            r'\.path = "(/(?!api/)[^"]+)",\s+\.(?:fn|content_type)', "**/*.c")
        self.assertEqual(paths, ROUTES | CLUSTER_ROUTES | EXEMPT_ROUTES)

    def test_jetstream_requests(self):
        self.assertLessEqual(found(r'^JETSTREAM_API\("([^"]+)"', "jetstream/api.def"),
                             found(r'^NATS_API_RIGHT\("([^"]+)"', "nats/delivery/api_rights.def"))

    def test_the_manual_has_every_action(self):
        manual = (api.ROOT / "docs/audit-log.md").read_text(encoding="utf-8")
        actions = found(r'^AUDIT_\w+\(\w+, "([^"]+)"', "state/audit/action.def")
        self.assertEqual({action for action in actions if f"`{action}`" not in manual}, set())


class Steps:
    """Makes changes and waits for their events. Needs address, http_port and user."""

    login = {}

    def begin(self):
        self.ran, self.offset = set(), 0
        self.enterContext(mock.patch.dict(os.environ, LEAT_HTTP=f"127.0.0.1:{self.http_port}"))

    def http(self, method, path, body=""):
        with contextlib.closing(http.client.HTTPConnection(
                "127.0.0.1", self.http_port, timeout=WAIT_S)) as client:
            client.request(method, path, body if isinstance(body, str) else json.dumps(body),
                           self.login | {"Content-Type": "application/json"})
            response = client.getresponse()
            return response.status, response.read().decode()

    def events(self, start=0):
        """Returns the events by their offsets. The topic may not exist yet."""
        status, text = self.http("POST", "/api/v1/sql", {
            "sql": f"SELECT _offset, _value FROM {TOPIC} WHERE _offset >= {start}"})
        rows = map(json.loads, text.splitlines() if status == 200 else ())
        return {row["_offset"]: json.loads(row["_value"]) for row in rows if "_value" in row}

    def expect(self, action, name="", user=None):
        """Returns the next event of this action and user that contains the name."""
        def find():
            return [(offset, event) for offset, event in self.events(self.offset).items()
                    if event.get("action") == action and name in json.dumps(event)
                    and event["principal"] == f"User:{user or self.user}"]
        offset, event = case.eventually(
            find, WAIT_S, 0.02, lambda: (action, name, self.events(self.offset)))[0]
        self.offset = offset + 1
        return event

    def run_leat(self, line, stdin=None):
        done = command.run(self.address, "--timeout", f"{WAIT_S}s", *line.split(" "), stdin=stdin)
        self.assertEqual(done.code, 0, (line, done))
        return done.out

    def leat(self, line, action, name="", stdin=None):
        self.run_leat(line, stdin)
        self.ran.add("sql" if line == "sql" else " ".join(line.split()[:2]))
        return self.expect(action, name)

    def route(self, path, body, action, name="", method="POST"):
        status, text = self.http(method, path if path[0] == "/" else f"/api/v1/{path}", body)
        self.assertIn(status, (200, 204), (path, text))
        leatd.settle()
        self.ran.add(path.partition("?")[0])
        return self.expect(action, name)


class ServerTest(Steps, case.ServerCase):
    user = "admin"
    login = {"Authorization": "Basic " + base64.b64encode(b"admin:a").decode()}

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port, cls.http_port, cls.mqtt_port = (
            leatd.free_port() for _ in range(4))
        cls.address = f"127.0.0.1:{cls.port}"
        cls.bucket = cls.enterClassContext(bucket.Bucket())
        cls.config = f"""
        {cls.bucket.config()}
        listen: "127.0.0.1:{cls.nats_port}"
        http: "127.0.0.1:{cls.http_port}"
        mqtt {{ listen: "127.0.0.1:{cls.mqtt_port}" }}
        jetstream: enabled
        authorization {{ users: [ {{ user: admin, password: a }} ] }}
        accounts {{
            SHOP {{ jetstream: enabled, users: [ {{ user: ann, password: a }} ]
                    exports: [ {{ service: "$JS.API.>" }} ] }}
            GUEST {{ users: [ {{ user: gus, password: a }} ], imports: [
                {{ service: {{ account: SHOP, subject: "$JS.API.>" }}, to: "shop.>" }} ] }}
            SYS {{ users: [ {{ user: root, password: a }} ] }} }}
        system_account: SYS
        kafka {{
            listeners: "SASL_PLAINTEXT://{cls.address}"
            sasl.enabled.mechanisms: "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
            nats_users: true
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users: "User:admin;User:ann"
            delegation.token.secret.key: throwaway
            leat.audit.log: true
        }}"""
        cls.serve(listens=False)

    def setUp(self):
        super().setUp()
        self.begin()
        self.enterContext(mock.patch.dict(os.environ, LEAT_PROPERTIES=(
            "security.protocol=sasl_plaintext sasl.mechanism=PLAIN sasl.username=admin "
            "sasl.password=a")))

    def nats(self, user):
        return self.enterContext(jetstream.Client(self.nats_port, user=user, **{"pass": "a"}))

    def leave_session(self, client):
        device.Device(self.mqtt_port, client, login=("admin", "a")).subscribe("t", 1).leave()

    def test_commands(self):
        schema = self.server.folder / "schema.avsc"
        schema.write_text('"int"', encoding="ascii")
        self.leave_session("pump")
        self.leat("topic create orders", "topic.create", "orders")
        self.run_leat("produce orders", '{"id": 1}\n{"id": 2}\n')
        for step in (
                ("topic grow orders 2", "topic.grow", "orders"),
                ("topic add-partitions orders --num 1", "topic.grow", "orders"),
                ("topic config orders retention.ms=1h", "config.alter", "3600000"),
                ("topic alter-config orders --set retention.ms=2h", "config.alter", "7200000"),
                ("config set topic orders retention.ms=3h", "config.alter", "10800000"),
                ("config unset topic orders retention.ms", "config.alter", '["retention.ms"]'),
                ("group seek payroll orders --to end --yes", "offsets.commit", "payroll"),
                ("group seek billing orders --to end --yes", "offsets.commit", "billing"),
                ("group forget payroll orders --yes", "offsets.delete", "payroll"),
                ("group delete billing --yes", "group.delete", "billing"),
                ("sql", "query.create", "ids", "CREATE MATERIALIZED VIEW ids AS "
                                               "SELECT _key AS k FROM orders;"),
                ("query pause ids", "query.pause", "ids"),
                ("query resume ids", "query.resume", "ids"),
                ("sql", "query.drop", "ids", "DROP MATERIALIZED VIEW ids;"),
                (f"schema create number {schema}", "schema.register", "number"),
                ("schema compatibility number none", "schema.set_config", "number"),
                ("schema delete number --yes", "schema.delete", "number"),
                ("schema delete number --permanent --yes", "schema.delete_permanently", "number"),
                ("user create zoe", "user.create", "zoe", "a long password\n"),
                ("user delete zoe --yes", "user.delete", "zoe"),
                ("acl allow zoe read orders", "acl.create", '"allow"'),
                ("acl deny zoe write orders", "acl.create", '"deny"'),
                ("acl delete zoe --yes", "acl.delete", "zoe"),
                ("mqtt delete pump --yes", "session.delete", "pump"),
                ("mask create hide orders id=null", "mask.create", "hide"),
                ("mask allow hide yan", "mask.allow", "yan"),
                ("mask revoke hide yan", "mask.revoke", "yan"),
                ("topic create kept", "topic.create", "kept"),
                ("sql", "query.create", "keep", "CREATE SINK keep INTO kept AS "
                                                "SELECT id FROM orders;"),
                ("sql", "query.drop", "keep", "DROP SINK keep;"),
                ("mask release kept --yes", "mask.release", "kept"),
                ("mask delete hide --yes", "mask.delete", "hide"),
                ("dashboard import shops", "dashboard.save", "shops", DASHBOARD),
                ("dashboard import shops --replace", "dashboard.save", "shops", DASHBOARD),
                ("dashboard delete shops --yes", "dashboard.delete", "shops"),
                ("quota set user:zoe producer_byte_rate=1024", "quota.alter", "1024"),
                ("quota unset user:zoe producer_byte_rate", "quota.alter", "null"),
                ("topic trim orders --before end --yes", "topic.trim", "orders"),
                ("topic delete orders --yes", "topic.delete", "orders")):
            self.leat(*step)
        self.bucket.objects["p/hold"] = b""
        self.leat("bucket release --yes", "storage.release")
        token = self.leat("token create", "token.create")["name"]
        self.leat(f"token renew -- {token}", "token.renew")
        self.leat(f"token delete --yes -- {token}", "token.expire")
        self.assertEqual(self.ran, COMMANDS)
        steps = 2 if leatd.IS_FOUNDED else 1  # A controller changes one mechanism at a time.
        self.assertEqual([event["action"] for event in self.events().values()
                          if event.get("resource") == "user" and event["name"] == "zoe"],
                         steps * ["user.create"] + steps * ["user.delete"])

    def test_the_log_cannot_be_trimmed(self):
        self.leat("topic create first", "topic.create", "first")
        done = command.run(self.address, "topic", "trim", TOPIC, "--before", "end", "--yes")
        self.assertEqual(done.code, command.USAGE)
        self.assertIn(f"{TOPIC} is an internal topic", done.err)

    def test_routes(self):
        if self.http("GET", "/api/v1/console")[0] == 404:
            self.skipTest("built without the console")
        self.leave_session("valve")
        client = self.nats("admin")
        client.flush()
        mask = {"name": "cover", "user": "xia", "definition": {"topic": "web", "rules": []}}
        for step in (
                ("topics/create?topic=web&partitions=1", "", "topic.create", "web"),
                ("publish?topic=web", "{}", "topic.write", "web"),
                ("publish/nats?subject=news", "x", "subject.publish", "news"),
                ("groups/offsets?group=readers&topic=web", "0 1", "offsets.set", "readers"),
                (f"connections/disconnect?id=nats-{client.info['client_id']}", "",
                 "connection.close", "nats-"),
                ("buckets/create?bucket=files&holds=objects", "", "bucket.create", "files"),
                ("objects?bucket=files&part=N1", "x", "object.write", "files"),
                ("jetstream/alter?api=STREAM.CREATE.WEB", {"name": "WEB"}, "stream.create",
                 "STREAM.CREATE.WEB"),
                ("sql", {"sql": "CREATE MATERIALIZED VIEW w AS SELECT _key AS k FROM web"},
                 "query.create", "VIEW w"),
                ("sql", {"sql": "DROP MATERIALIZED VIEW w"}, "query.drop", "VIEW w"),
                ("mqtt/sessions/delete?client=valve", "", "session.delete", "valve"),
                ("bucket/release", {}, "storage.release"),
                ("users/password", {"name": "yan", "password": "p"}, "user.create", "yan"),
                ("users/delete", {"name": "yan"}, "user.delete", "yan"),
                *((f"masks/{verb}", mask, f"mask.{verb}", "cover")
                  for verb in ("create", "allow", "revoke")),
                ("topics/create?topic=out&partitions=1", "", "topic.create", "out"),
                ("sql", {"sql": "CREATE SINK o INTO out AS SELECT _key AS k FROM web"},
                 "query.create", "SINK o"),
                ("sql", {"sql": "DROP SINK o"}, "query.drop", "SINK o"),
                ("masks/release", {"name": "out"}, "mask.release", "out"),
                ("masks/delete", mask, "mask.delete", "cover"),
                ("topics/delete?topic=web", "", "topic.delete", "web")):
            self.route(*step)
        self.route("dashboards?name=board", DASHBOARD, "dashboard.save", "board", "PUT")
        version = json.loads(self.http("GET", "/api/v1/dashboards?name=board")[1])["version"]
        self.route(f"dashboards?name=board&version={version}", "", "dashboard.delete", "board",
                   "DELETE")
        browser.Client(self.http_port, "admin", "a").kafka("alter", "CreateTopics", topics=[
            {"name": "relayed", "num_partitions": 1, "replication_factor": 1}])
        self.expect("topic.create", "relayed")
        self.assertEqual(self.ran | {"kafka/alter"}, ROUTES)

    def test_registry_routes(self):
        schema, level = {"schema": '"int"'}, {"compatibility": "NONE"}
        mode, ran = {"mode": "READWRITE"}, set()
        for method, route, body, action in (
                ("POST", "/subjects/*/versions", schema, "register"),
                ("PUT", "/config/*", level, "set_config"),
                ("DELETE", "/config/*", "", "delete_config"),
                ("PUT", "/config", level, "set_config"),
                ("DELETE", "/config", "", "delete_config"),
                ("PUT", "/mode/*", mode, "set_mode"),
                ("DELETE", "/mode/*", "", "delete_mode"),
                ("PUT", "/mode", mode, "set_mode"),
                ("DELETE", "/mode", "", "delete_mode"),
                ("DELETE", "/subjects/*/versions/*?permanent=false", "", "delete"),
                ("DELETE", "/subjects/*/versions/*?permanent=%54rue", "", "delete_permanently"),
                ("POST", "/subjects/*/versions", schema, "register"),
                ("DELETE", "/subjects/*", "", "delete"),
                ("DELETE", "/subjects/*?permanent=true", "", "delete_permanently"),
                ("DELETE", "/contexts/*", "", "delete_context")):
            path = route.replace("*", "1")
            self.route(path, body, f"schema.{action}", f'"{path.partition("?")[0]}"', method)
            ran.add((method, route.partition("?")[0]))
        self.assertEqual(ran, found(r'\{"([A-Z]+)", "([^"]+)",\s+\w+,\s+(?!READ\})\w+\}',
                                    "schema/schemas/routes.c"))

    def test_jetstream_requests(self):
        """These are recorded whatever their result, so they may name a missing stream."""
        client = self.nats("admin")
        for name, action in found(r'^NATS_API_RIGHT\("([A-Z_.]+)", \w+, \w+, (?!EXEMPT)(\w+)\)',
                                  "nats/delivery/api_rights.def"):
            if action != "CONSUMER_DELETE":
                client.publish(f"$JS.API.{name}{'absent.c' if name[-1] == '.' else ''}",
                               '{"config": {"Durable_N\\u0061me": "c"}}')
                self.expect(action.lower().replace("_", ".", 1), f'"api": "{name.rstrip(".")}"')

    def test_only_durable_consumers_are_recorded(self):
        for user, stream in ("admin", "KEPT"), ("ann", "OWN"):
            client = self.nats(user)
            client.must(f"STREAM.CREATE.{stream}", {"name": stream})
            for config in {"name": "passing", "durable_name": ""}, {"durable_name": "lasting"}:
                name = f"{stream}.{config['durable_name'] or config['name']}"
                client.must(f"CONSUMER.CREATE.{name}", {"stream_name": stream, "config": config})
                if config["durable_name"]:
                    self.expect("consumer.create", "lasting", user)
                client.must(f"CONSUMER.DELETE.{name}")
            event = self.expect("consumer.delete", "lasting", user)
            self.assertEqual([event.get(key) for key in ("account", "address", "stream")],
                             ["SHOP" if user == "ann" else None, "127.0.0.1", stream])
        self.assertNotIn("passing", str(self.events()))

    def test_an_imported_api(self):
        self.nats("ann").must("STREAM.CREATE.SHARED", {"name": "SHARED"})
        self.assertTrue(self.nats("gus").request("shop.STREAM.DELETE.SHARED").json()["success"])
        event = self.expect("stream.delete", "SHARED", "gus")
        self.assertEqual((event["account"], event["exporter"]), ("GUEST", "SHOP"))

    def test_system_requests_and_reloads(self):
        root = self.nats("root")
        server = f"$SYS.REQ.SERVER.{root.info['server_id']}"
        changes = {f"{server}.KICK": "connection.close", f"{server}.LDM": "connection.lame_duck",
                   "$SYS.REQ.CLAIMS.UPDATE": "account.update",
                   "$SYS.REQ.CLAIMS.DELETE": "account.delete",
                   "$SYS.REQ.ACCOUNT.A.CLAIMS.UPDATE": "account.update",
                   "$SYS.ACCOUNT.A.CLAIMS.UPDATE": "account.update",
                   "$SYS.REQ.SOMETHING.NEW": "system.request", f"{server}.RELOAD": "config.reload"}
        served = {f"{server}.{page}" for page in found(r'\{"(\w+)", "[^"]*", KIND_\w+\}',
                                                       "ops/monitor/system.c")
                  if page not in ("INFO", "CONNS")}
        served |= {subject.replace("*", "A") for subject in found(
            r'\{"(\$SYS[^"]+)", LEVEL', "nats/resolver/resolver_service.c")}
        for subject in served - set(changes):
            root.publish(subject)
        for subject, action in changes.items():
            root.publish(subject, "{}", reply="_INBOX.unread")
            self.expect(action, subject, "root")
        self.assertEqual([event["name"] for event in self.events().values()
                          if event["api"] == "SYS"], list(changes))
        self.expect("config.reload", '"reload"', "leat")
        self.server.process.send_signal(signal.SIGHUP)
        self.expect("config.reload", '"reload"', "leat")


class ClusterTest(Steps, unittest.TestCase):
    """The nodes share a listener without logins with their clients."""

    user = "ANONYMOUS"

    def start(self, count):
        self.cluster = trio.Trio(count, settings="leat.audit.log=true")
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        self.cluster.controller.report_no_authorizer()
        self.address, self.http_port = self.cluster[1].address, self.cluster[1].http_port
        self.begin()

    def test_commands_and_routes(self):
        self.start(4)
        first = self.cluster[1]
        first.config, first.settings = "jetstream {}", f"listeners=PLAINTEXT://{first.address}"
        first.start()
        self.run_leat("produce local old")
        with jetstream.Client(first.nats_port) as client:
            client.must("STREAM.CREATE.LOCAL", {"name": "LOCAL"})
        self.assertEqual(first.stop(), 0)
        self.cluster.configure(first, settings="leat.cluster.member=broker")
        self.cluster.start()
        self.leat("cluster join --yes", "join.complete")
        steps = {("join.announce", "local"), *((f"join.{step}", name) for name in ("local", "LOCAL")
                                               for step in ("start", "complete"))}
        trio.until(lambda: steps <= {(event.get("action"), event.get("name"))
                                     for event in self.events().values()}, self.events)
        self.ran |= {f"cluster/join/{route}" for route in ("announce", "move", "stream")}
        self.cluster.create_topic("moved", [[2, 3]])
        self.cluster.restart(2)
        self.cluster.wait_in_sync()
        self.leat("cluster elect preferred moved", "leader.elect", "moved")
        self.leat("cluster move 3 4 moved --yes", "replicas.move", "moved")
        trio.until(lambda: self.cluster.partition("moved").replicas == [2, 4]
                   and len(self.cluster.partition("__leat_metadata").isr) == 4)
        self.cluster.barrier()
        self.leat("cluster leave 4 --yes", "broker.evacuate", '"id": 4')
        self.leat("cluster leave 4 --cancel", "broker.cancel_evacuation", '"id": 4')
        self.cluster.create_topic("uneven", [[2]] * 12)
        # The command changes nothing while other moves are in progress.
        trio.until(lambda: "is balancing itself" in command.run(
            self.address, "cluster", "balance", "--yes").err)
        self.expect("balance.start")
        self.leat("cluster balance --cancel", "balance.cancel")
        self.route("cluster/balance", "", "balance.cancel", method="DELETE")
        self.leat("cluster upgrade --yes", "feature.alter", "metadata.version")
        # This comes last, because a stopped node that has got a replica prevents a balancing.
        last = self.cluster.add()
        self.cluster.stop(last)
        self.cluster.settle()
        self.leat(f"cluster unregister {last.id} --yes", "broker.unregister", f'"id": {last.id}')
        self.assertEqual(self.ran, CLUSTER_COMMANDS | CLUSTER_ROUTES)

    def test_a_client_cannot_write_events_as_a_node(self):
        self.start(2)
        self.cluster.start()
        for node in self.cluster:  # one of them must send its event to the other
            with api.Client(node.port, timeout_s=WAIT_S) as client:
                client.create_topic(f"at-{node.id}", 1)
        # Until the cluster has the topic, a query reads the node's own, which has other offsets.
        for node in self.cluster:
            self.offset = 0
            self.expect("topic.create", f"at-{node.id}")
        self.cluster.barrier()
        leader = self.cluster.leader(TOPIC)
        records = batch.build([(None, b'{"event":"forged"}', ())], int(time.time() * 1000))
        with api.Client(leader.port, timeout_s=WAIT_S, client_id=str(3 - leader.id)) as client:
            topic = client.ask("Metadata", topics=[{"name": TOPIC}])["topics"][0]["topic_id"]
            for proof in bytes(16), topic:
                answer = client.ask("Produce", 13, acks=-1, timeout_ms=60000, audit_proof=proof,
                                    topic_data=[{"topic_id": topic, "partition_data": [
                                        {"index": 0, "records": records}]}])
                self.assertEqual(browser.error_codes(answer), {17})
        self.assertNotIn("forged", str(self.events()))


if __name__ == "__main__":
    unittest.main()

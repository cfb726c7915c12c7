"""Requests every HTTP route, SQL table and server subject without permission."""
# SPDX-License-Identifier: Apache-2.0
#
# The routes are read from the sources. A new route must be denied like the others, or be listed
# here with what it needs.
import base64
import http.client
import json
import re
import signal
import threading
import unittest

from lib import api
from lib import browser
from lib import case
from lib import jetstream
from lib import leatd
from lib import rights

TIMEOUT_S = 60 * case.SLOWER
SOURCES = api.ROOT / "src"
# eve is in $G with the secret resources and has no ACL; ann is in another account, whose
# super user is boss.
USERS = {"admin": "a", "eve": "e", "ann": "n", "boss": "b"}
OPEN = {"/", "/healthz"}  # monitoring pages that reveal nothing about users
# Console routes, with parameters that name existing resources. None of them is public.
CONSOLE = {
    "/api/v1/acls/why": "?user=secret&operation=read&kind=topic&name=secret-topic",
    "/api/v1/acls/review": "",
    "/api/v1/cluster/leaves": "?node=2",
    "/api/v1/groups/why": "?group=secret-group&watch=0",
    "/api/v1/publish/nats": "?subject=secret.bound",
    "/api/v1/groups/offsets": "?group=secret-group&topic=secret-topic",
    "/api/v1/connections/disconnect": "?id=nats-1",
    "/api/v1/topics/create": "?topic=secret-topic",
    "/api/v1/topics/delete": "?topic=secret-topic",
    "/api/v1/buckets/create": "?bucket=secret&holds=keys",
    "/api/v1/objects": "?bucket=secret&name=x&part=0",
    "/api/v1/jetstream/describe": "?api=STREAM.INFO.secret",
    "/api/v1/jetstream/alter": "?api=STREAM.DELETE.secret",
}
# Routes that any user may call; test_relays and test_subscriptions check what they return.
RELAYS = {"/api/v1/kafka/describe", "/api/v1/kafka/alter", "/api/v1/subscribe",
          "/api/v1/events/nats"}
USER_ROUTES = {"/api/v1/users/password", "/api/v1/users/delete"}
SESSIONS = {"/api/v1/login", "/api/v1/logout"}  # they concern only the caller
ABOUT = "/api/v1/console"  # reports the caller's identity and permissions


def found(path, pattern):
    """Returns all matches of the pattern in a source file; fails if there are none."""
    result = re.findall(pattern, (SOURCES / path).read_text(encoding="utf-8"), re.M)
    if not result:
        raise AssertionError(f"{path} has other words now: mend the pattern {pattern}")
    return result


class PathsTest(case.ServerCase):
    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port, cls.http_port = (leatd.free_port() for _ in range(3))
        cls.config = f"""
        listen: "127.0.0.1:{cls.nats_port}"
        http: "127.0.0.1:{cls.http_port}"
        monitoring {{ login: true }}
        jetstream: enabled
        authorization {{ users: [ {{ user: admin, password: a }}, {{ user: eve, password: e }} ] }}
        accounts {{ SHOP {{ jetstream: enabled, users: [ {{ user: ann, password: n }},
                                                          {{ user: boss, password: b }} ] }}
                    SYS {{ users: [ {{ user: root, password: r }} ] }} }}
        system_account: SYS
        kafka {{
            listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
            sasl.enabled.mechanisms: PLAIN
            users {{ kate: k }}
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users: "User:admin;User:kate;User:boss"
        }}"""
        cls.serve(listens=False)
        cls.make_secrets()

    @classmethod
    def make_secrets(cls):
        kate = api.Client(cls.port, timeout_s=TIMEOUT_S)
        cls.addClassCleanup(kate.close)
        kate.login("kate", "k")
        bound = {"name": "nats.subjects", "value": "secret.bound"}
        kate.ask("CreateTopics", topics=[
            {"name": "secret-topic", "num_partitions": 1, "replication_factor": 1,
             "configs": [bound]}])
        kate.ask("OffsetCommit", 9, group_id="secret-group", topics=[
            {"name": "secret-topic",
             "partitions": [{"partition_index": 0, "committed_offset": 0}]}])
        kate.ask("CreateAcls", creations=[
            {"resource_type": 2, "principal": "User:secret-user", "host": "*", "operation": 3,
             "resource_name": "secret-topic", "resource_pattern_type": 3, "permission_type": 3}])
        cls.admin = jetstream.Client(cls.nats_port, user="admin", **{"pass": "a"},
                                     name="secret-client")
        cls.addClassCleanup(cls.admin.close)
        cls.admin.must("STREAM.CREATE.secret", {"name": "secret", "subjects": ["secret.stream"]})
        cls.admin.must("CONSUMER.CREATE.secret.secret-reader", {
            "stream_name": "secret", "config": {"durable_name": "secret-reader"}})
        cls.admin.request("secret.stream", b"secret")
        status, _ = cls.ask("admin", "POST", "/subjects/secret-subject/versions",
                            {"schema": '"int"'})
        assert status == 200, status

    @classmethod
    def ask(cls, user, method, path, body=None):
        """Sends a request and returns (status, body)."""
        client = http.client.HTTPConnection("127.0.0.1", cls.http_port, timeout=TIMEOUT_S)
        login = base64.b64encode(f"{user}:{USERS[user]}".encode()).decode()
        try:
            client.request(method, path, None if body is None else json.dumps(body),
                           {"Authorization": f"Basic {login}", "Content-Type": "application/json"})
            answer = client.getresponse()
            return answer.status, answer.read().decode(errors="replace")
        finally:
            client.close()

    def refuses(self, user, method, path, body=None, statuses=(403,)):
        with self.subTest(user=user, method=method, path=path):
            status, text = self.ask(user, method, path, body)
            self.assertIn(status, statuses, text)
            # the response may repeat a name from the request
            self.assertNotIn("secret", text if "secret" not in path else "", text)

    def test_monitoring(self):
        for path in found("ops/monitor/pages.c", r'^ {8}\{"(/[^"]*)", '):
            for user in ("eve", "ann"):
                self.refuses(user, "GET", path, statuses=(200,) if path in OPEN else (403,))

    def test_mqtt_sessions(self):
        for path in found("ops/monitor/mqtt.c", r'\.path = "([^"]*)"'):
            method = "POST" if path.endswith("delete") else "GET"
            for user in ("eve", "ann"):
                self.refuses(user, method, path, statuses=(403,))
            self.refuses("admin", method, path, statuses=(404,))  # MQTT is not configured

    def test_console(self):
        if self.ask("admin", "GET", ABOUT)[0] == 404:
            self.skipTest("built without the console")
        paths = found("http/console/console.c",
                      r'^ +\{"(/api/[^"]*)",\s+\w+,\s+\{(NULL\}, 0)?')
        self.assertEqual({path for path, _ in paths},
                         {*CONSOLE, *RELAYS, *USER_ROUTES, *SESSIONS, ABOUT},
                         "CONSOLE has them all")
        for path, is_read in paths:
            if path in RELAYS:
                continue
            if path in USER_ROUTES:
                self.refuses("eve", "POST", path, {"name": "secret", "password": "p"})
                continue
            if path in SESSIONS:
                self.refuses("eve", "POST", path, statuses=(200,))
                continue
            if path == ABOUT:
                self.refuses("eve", "GET", path, statuses=(200,))
                continue
            method = "GET" if is_read else "POST"
            self.refuses("eve", method, path + CONSOLE[path], None if is_read else "0 0")
            if path == "/api/v1/publish/nats":
                continue  # subjects without a bound topic need no ACL
            # identical responses do not reveal whether a resource exists
            there = self.ask("eve", method, path + CONSOLE[path])
            missing = self.ask("eve", method, path + CONSOLE[path].replace("secret", "absent"))
            self.assertEqual(there[0], missing[0], path)
            self.assertEqual(there[1].replace("secret", "absent"), missing[1], path)

    def browser(self, user):
        if self.ask("admin", "GET", ABOUT)[0] == 404:
            self.skipTest("built without the console")
        return browser.Client(self.http_port, user, USERS[user])

    def test_relays(self):
        """Every relayed request is denied to a user without ACLs, and stays in its account."""
        topic = {"resource_type": 2, "resource_name": "secret-topic"}
        acl = {"resource_type": 2, "resource_name": "*", "resource_pattern_type": 3,
               "principal": "User:eve", "host": "*", "operation": 2, "permission_type": 3}
        groups = {"group_ids": ["secret-group"]}
        requests = {
            "DescribeConfigs": {"resources": [topic]},
            "DescribeGroups": {"groups": ["secret-group"]},
            "ConsumerGroupDescribe": groups, "ShareGroupDescribe": groups,
            "StreamsGroupDescribe": groups,
            "DescribeCluster": None,  # needs no permission
            "ListPartitionReassignments": {},
            "CreateTopics": {"topics": [
                {"name": "secret-topic", "num_partitions": 1, "replication_factor": 1}]},
            "IncrementalAlterConfigs": {"resources": [
                topic | {"configs": [{"name": "retention.ms", "value": "1"}]}]},
            "CreatePartitions": {"topics": [{"name": "secret-topic", "count": 2}]},
            "DeleteRecords": {"topics": [{"name": "secret-topic", "partitions": [{"offset": -1}]}]},
            "DeleteGroups": {"groups_names": ["secret-group"]},
            "AlterPartitionReassignments": {},
            "CreateAcls": {"creations": [acl]},
            "DeleteAcls": {"filters": [rights.any_acl("User:secret-user")]},
            "AlterUserScramCredentials": {"deletions": [{"name": "kate", "mechanism": 1}]},
        }
        relayed = dict(found("http/console/kafka_relay.c", r"^ {4}\{KAFKA_API_(\w+), (\w+),"))
        routes = {name.replace("_", "").lower(): "alter" if is_change == "true" else "describe"
                  for name, is_change in relayed.items()}
        self.assertEqual(set(routes), {name.lower() for name in requests})
        eve, ann = self.browser("eve"), self.browser("ann")
        for name, fields in requests.items():
            if fields is None:
                continue
            with self.subTest(name):
                codes = browser.error_codes(eve.kafka(routes[name.lower()], name, **fields))
                self.assertTrue(codes and codes <= {29, 30, 31}, codes)
                if name not in ("CreateTopics", "ListPartitionReassignments"):
                    self.assertTrue(browser.error_codes(
                        ann.kafka(routes[name.lower()], name, **fields)))
        names = found("http/console/nats_relay.c", r'"((?:STREAM|CONSUMER)\.[A-Z.]+\.)"')
        for name in names:
            route = "alter" if re.search("CREATE|UPDATE|PURGE|DELETE", name) else "describe"
            self.refuses("eve", "POST", f"/api/v1/jetstream/{route}?api={name}secret")
            self.refuses("boss", "POST", f"/api/v1/jetstream/{route}?api={name}secret",
                         statuses=(400,))
        for user in ("eve", "ann"):
            self.refuses(user, "POST", "/api/v1/jetstream/describe?api=STREAM.LIST",
                         statuses=(200,))

    def test_subscriptions(self):
        """A subscription gets neither the records of a denied topic nor another account's."""
        for user in ("eve", "ann"):
            lines = self.browser(user).subscribe(self, ">")
            self.admin.publish("secret.bound", b"secret")
            self.admin.request("secret.stream", b"secret")
            with jetstream.Client(self.nats_port, user=user, **{"pass": USERS[user]}) as client:
                client.publish("last")
                client.flush()
            for line in lines:
                self.assertNotIn("secret.", line.get("subject", ""))
                if line.get("subject") == "last":
                    break
            else:
                self.fail("the subscription has ended")

    def test_registry(self):
        for method, path in found("schema/schemas/routes.c",
                                  r'^ {4}\{"([A-Z]+)", "([^"]+)", \w+, \w+\}'):
            path = path.replace("*", "1")
            if path in OPEN:  # served as a monitoring page
                continue
            body = {"schema": '"int"'} if method in ("POST", "PUT") else None
            for user in ("eve", "ann"):
                self.refuses(user, method, path, body)

    def test_sql(self):
        tables = found("ops/monitor/tables.c", r'^ {8}\{?"(\w+)",') + found(
            "sql/query/tables.c", r'^ {4}\{"(\w+)",')
        for table in tables:
            for user in ("eve", "ann"):
                self.refuses(user, "POST", "/api/v1/sql", {"sql": f"SELECT * FROM sys.{table}"},
                             statuses=(200, 400))  # 400: a server-wide table
        for user in ("eve", "ann"):
            answers = {self.ask(user, "POST", "/api/v1/sql", {"sql": f'SELECT * FROM "{name}"'})[0]
                       for name in ("secret-topic", "absent-topic")}
            self.assertEqual(len(answers), 1, answers)

    def follow(self, user):
        """Starts a streaming query on the topic and yields its rows while records are produced."""
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)
        self.addCleanup(client.close)
        login = base64.b64encode(f"{user}:{USERS[user]}".encode()).decode()
        query = 'SELECT _value FROM "secret-topic" EMIT CHANGES'
        client.request("POST", "/api/v1/sql", json.dumps({"sql": query}),
                       {"Authorization": f"Basic {login}"})
        is_over = threading.Event()

        def feed():
            while not is_over.wait(0.02):
                self.admin.request("kafka.secret-topic", b"secret")
        feeder = threading.Thread(target=feed)
        feeder.start()
        try:
            yield from client.getresponse()
        except (http.client.IncompleteRead, ConnectionError):
            pass
        finally:
            is_over.set()
            feeder.join()

    def test_a_query_that_follows_ends_with_the_right(self):
        """The permission is revoked by an ACL change, or by removing the user from the
        configuration."""
        right = {"resource_type": 2, "principal": "User:eve", "host": "*", "operation": 3,
                 "resource_name": "secret-topic", "resource_pattern_type": 3, "permission_type": 3}
        with api.Client(self.port, timeout_s=TIMEOUT_S) as kate:
            kate.login("kate", "k")
            kate.ask("CreateAcls", creations=[right])
            rows = self.follow("eve")
            self.assertIn(b"secret", next(rows))
            kate.ask("DeleteAcls", filters=[rights.any_acl("User:eve")])
            self.assertIn(b"access denied", list(rows)[-1])
            kate.ask("CreateAcls", creations=[right])
            rows = self.follow("eve")
            self.assertIn(b"secret", next(rows))
            self.server.config = self.config.replace(", { user: eve, password: e }", "")
            self.reload()
            self.assertNotIn(b"denied", b"".join(rows))
            self.server.config = self.config
            self.reload()
            kate.ask("DeleteAcls", filters=[rights.any_acl("User:eve")])

    def reload(self):
        self.server.lines.clear()
        self.server.command()  # writes the file
        self.server.process.send_signal(signal.SIGHUP)
        self.assertTrue(case.eventually(lambda: any(
            "configuration reloaded" in line for line in self.server.lines), TIMEOUT_S))

    def test_subjects_of_the_server(self):
        """A client outside the system account learns nothing about other accounts."""
        boss = jetstream.Client(self.nats_port, user="boss", **{"pass": "b"})
        self.addCleanup(boss.close)
        pages = found("ops/monitor/system.c", r'\{"(\w*)", "[^"]*", KIND_\w+\}')
        places = ("SERVER.PING", f"SERVER.{self.admin.info['server_id']}", "ACCOUNT.$G",
                  "ACCOUNT.SYS", "ACCOUNT.PING")
        for place in places:
            for page in pages:
                boss.ask(f"$SYS.REQ.{place}{page and '.'}{page}", b"{}")
        boss.ask("$SYS.REQ.SERVER.PING.CONNZ", b'{"account": "$G"}')
        boss.ask("$SYS.REQ.ACCOUNT.PING.CONNZ", b'{"account": "$G", "acc": "$G", "auth": true}')
        names = found("jetstream/api.def", r'^JETSTREAM_API\("([^"]+)"')
        for name in names:
            subject = name + ("secret.secret-reader" if name.endswith(".") else "")
            boss.ask(f"$JS.API.{subject}", b"{}")
            boss.ask(f"$JS.API.{subject.removesuffix('.secret-reader')}", b'{"seq": 1}')
        heard = boss.settle() + boss.settle()  # other cores reply after the first PONG
        self.assertTrue(heard)
        for message in heard:
            text = message.data.decode(errors="replace")
            self.assertNotIn("secret-", text.replace("secret-reader not found", ""))
            self.assertNotIn('"user":"admin"', text)


if __name__ == "__main__":
    unittest.main()

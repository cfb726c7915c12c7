"""A small workload for each capability, which contexts.py and the package tests run."""
# SPDX-License-Identifier: Apache-2.0
#
# write() sends requests, including deletions, and waits for each response. check() asserts that
# every acknowledged request is still in effect, and changes nothing. use() sends one more write.
import base64
import http.client
import json
import time
import unittest
import uuid

from lib import api
from lib import batch
from lib import case
from lib import jetstream
from lib import leatd
from lib import transactional

TIMEOUT_S = 30 * case.SLOWER
HOUR_NS = 3600 * 10**9
TRANSACTION_TIMEOUT_MS = 900_000  # the open transaction outlasts every test
CONTROL = 0x20
GROUP, TRANSACTION = 0, 1
expect = unittest.TestCase()
expect.maxDiff = None


class Site:
    """The ports of a server, and clients that are connected to them as one user."""

    def __init__(self, kafka_port, nats_port, http_port, user=None, **options):
        """The password of a user is the user's name. timeout_s limits each request, and patience_s
        the wait for background work. With is_member, Kafka clients do not see streams."""
        self.http_port, self.user = http_port, user
        self.timeout_s = timeout_s = options.get("timeout_s", TIMEOUT_S)
        self.patience_s = options.get("patience_s", timeout_s)
        self.is_member = options.get("is_member", False)
        self.kafka = api.Client(kafka_port, timeout_s=timeout_s)
        if user:
            expect.assertEqual(self.kafka.login(user, user)["error_code"], 0)
        login = {"user": user, "pass": user} if user else {}
        self.nats = jetstream.Client(nats_port, timeout_s=timeout_s, **login)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kafka.close()
        self.nats.close()

    def set_timeout(self, timeout_s):
        self.timeout_s = self.patience_s = timeout_s
        for client in (self.kafka, self.nats):
            client.socket.settimeout(timeout_s)

    def until(self, read, wanted):
        """Waits for a result of background work, or for a coordinator that is still loading."""
        case.eventually_equal(read, wanted, self.patience_s)

    def http(self, method, path, body=None):
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=self.timeout_s)
        headers = {"Content-Type": "application/json"}
        if self.user:
            login = f"{self.user}:{self.user}".encode()
            headers["Authorization"] = "Basic " + base64.b64encode(login).decode()
        try:
            client.request(method, path, None if body is None else json.dumps(body), headers)
            answer = client.getresponse()
            text = answer.read().decode(errors="replace")
        finally:
            client.close()
        expect.assertEqual(answer.status, 200, f"{path}: {text}")
        return text

    def sql(self, query):
        lines = self.http("POST", "/api/v1/sql", {"sql": query}).splitlines()
        return [list(json.loads(line).values()) for line in lines]

    def create(self, topic, **settings):
        settings = {name.replace("_", "."): value for name, value in settings.items()}
        expect.assertEqual(self.kafka.create_topic(topic, 1, settings)[0], 0, topic)
        self.wait_for(topic, True)

    def wait_for(self, topic, exists):
        """Waits for the topic change: a cluster member learns of it after the controller
        responds."""
        if self.is_member:
            self.until(lambda: self.kafka.list_offset(topic, 0, -2)[0] == 0, exists)

    def find_coordinator(self, kind, key):
        """Waits for the coordinator: a cluster member creates its topic on first use."""
        if self.is_member:
            self.until(lambda: self.kafka.ask("FindCoordinator", key_type=kind, coordinator_keys=[
                key])["coordinators"][0]["error_code"], 0)

    def produce(self, topic, *pairs):
        data = batch.build([(key, value, ()) for key, value in pairs], int(time.time() * 1000))
        expect.assertEqual(self.kafka.produce(topic, 0, data)[0], 0, topic)

    def consume(self, topic, offset=0):
        """The (key, value) pairs that a consumer with read_committed gets."""
        pairs = []
        while True:
            part = self.kafka.ask(
                "Fetch", 12, isolation_level=1, max_bytes=1 << 20, session_epoch=-1, topics=[
                    {"topic": topic, "partitions": [{"partition": 0, "fetch_offset": offset,
                                                     "partition_max_bytes": 1 << 20}]}]
            )["responses"][0]["partitions"][0]
            expect.assertEqual(part["error_code"], 0, topic)
            if not part["records"]:
                return pairs
            aborted = {each["producer_id"] for each in part["aborted_transactions"] or ()}
            for one in batch.split(part["records"]):
                if not one.attributes & CONTROL and one.producer_id not in aborted:
                    pairs += [(key, value) for at, key, value, _ in one.records() if at >= offset]
                offset = one.offset + one.last_delta + 1

    def add_stream(self, name, **config):
        if not config.keys() & {"mirror", "sources"}:
            config.setdefault("subjects", [f"{name}.>"])
        config.setdefault("num_replicas", leatd.BROKER_COUNT)  # as an adopted topic has
        self.nats.must(f"STREAM.CREATE.{name}", {"name": name, **config})

    def publish(self, subject, body, *headers):
        expect.assertNotIn("error", self.nats.request(subject, body, headers).json())

    def append(self, stream, key, body, prefix=""):
        """Writes to a stream as a Kafka client, where that is possible."""
        if self.is_member:
            self.publish(prefix + key, body)
        else:
            self.produce(stream, (key.encode(), body))

    def messages(self, stream):
        """{sequence: body}"""
        found = {}
        while message := self.nats.api(f"STREAM.MSG.GET.{stream}", {
                "seq": max(found, default=0) + 1, "next_by_subj": ">"}).get("message"):
            found[message["seq"]] = base64.b64decode(message.get("data", ""))
        return found


def unique():
    return uuid.uuid4().hex


class Records:
    def write(self, site):
        for topic in ("records", "records-deleted", "records-more"):
            site.create(topic)
            site.produce(topic, (b"\0\xff", b"0"), (None, b"1"), (b"k", None))
        expect.assertEqual(site.kafka.delete_records("records", 0, 1)[1], 0)
        expect.assertEqual(site.kafka.delete_topic("records-deleted"), 0)

    def check(self, site):
        expect.assertEqual(site.consume("records", 1), [(None, b"1"), (b"k", None)])
        expect.assertEqual(site.kafka.list_offset("records", 0, -2)[2], 1)
        expect.assertNotEqual(site.kafka.list_offset("records-deleted", 0, -2)[0], 0)

    def use(self, site):
        site.produce("records-more", (None, b"more"))


class Transactions:
    """A committed, an aborted and an open transaction; SQL sees what read_committed sees."""

    def transact(self, site, name, topic, commit):
        producers = []
        site.find_coordinator(TRANSACTION, name)
        site.until(lambda: producers.append(transactional.Producer(
            site.kafka, name, 2, TRANSACTION_TIMEOUT_MS)) or producers[-1].code, 0)
        expect.assertEqual(producers[-1].produce(topic), 0)
        if commit is not None:
            expect.assertEqual(producers[-1].end(commit), 0)

    def write(self, site):
        site.create("transactions")
        site.create("transactions-more")
        for name, commit in (("bestätigt", True), ("aborted", False), ("open", None)):
            self.transact(site, name, "transactions", commit)

    def check(self, site):
        site.until(lambda: site.consume("transactions"), [(None, b"x")])
        expect.assertEqual(site.sql("SELECT count(*) FROM transactions"), [[1]])

    def use(self, site):
        self.transact(site, unique(), "transactions-more", True)


class Compaction:
    """Compaction and retention."""

    def has_lost_records(self, site):
        code, _, start = site.kafka.list_offset("retained", 0, -2)
        expect.assertEqual(code, 0)
        return start > 0

    def write(self, site):
        site.create("compacted", cleanup_policy="compact", min_cleanable_dirty_ratio="0",
                    segment_ms="1")
        for number in range(3):
            site.produce("compacted", (b"\0\xff", b"%d" % number), (b"deleted", b"x"))
        site.produce("compacted", (b"deleted", None))

        def is_compacted():
            self.use(site)
            return (b"\0\xff", b"0") not in site.consume("compacted")
        site.until(is_compacted, True)
        site.create("retained", retention_bytes="1", segment_ms="1")
        site.until(lambda: site.produce("retained", (None, b"x")) or self.has_lost_records(site),
                   True)

    def check(self, site):
        last = dict(site.consume("compacted"))
        expect.assertEqual((last.get(b"\0\xff"), last.get(b"deleted")), (b"2", None))
        site.until(lambda: self.has_lost_records(site), True)

    def use(self, site):
        site.produce("compacted", (b"more", b"x"))


class Groups:
    def commit(self, site, group, offset):
        site.find_coordinator(GROUP, group)
        site.until(lambda: site.kafka.ask(
            "OffsetCommit", 9, group_id=group, generation_id_or_member_epoch=-1, topics=[
                {"name": "grouped", "partitions": [
                    {"partition_index": 0, "committed_offset": offset}]}]
        )["topics"][0]["partitions"][0]["error_code"], 0)

    def committed(self, site, group):
        found = site.kafka.ask("OffsetFetch", 9, groups=[{"group_id": group, "topics": None}])
        return found["groups"][0]["error_code"] or [
            part["committed_offset"] for topic in found["groups"][0]["topics"]
            for part in topic["partitions"]]

    def write(self, site):
        site.create("grouped")
        self.commit(site, "größe", 7)
        self.commit(site, "deleted", 8)
        answer = site.kafka.ask("DeleteGroups", groups_names=["deleted"])
        expect.assertEqual(answer["results"][0]["error_code"], 0)

    def check(self, site):
        site.until(lambda: self.committed(site, "größe"), [7])
        site.until(lambda: self.committed(site, "deleted"), [])

    def use(self, site):
        self.commit(site, "more", 1)


class CoreNats:
    def write(self, site):
        """Core NATS stores nothing."""

    def check(self, site):
        sid = site.nats.subscribe("größe.*", "workers")
        site.nats.publish("größe.1", b"\0\xff", [("Name", "value")])
        message = site.nats.next(sid)
        site.nats.unsubscribe(sid)
        expect.assertEqual((message.data, message.header("Name")), (b"\0\xff", "value"))

    use = check


class Subjects:
    """Topics as subjects."""

    def write(self, site):
        site.create("bound", nats_subjects="bound.>")
        site.create("viewed")
        site.publish("bound.größe", b"\0\xff")

    def check(self, site):
        expect.assertEqual(site.consume("bound"), [("bound.größe".encode(), b"\0\xff")])

    def use(self, site):
        site.publish("kafka.viewed", "more")


class Streams:
    def write(self, site):
        for name in ("stream", "stream-deleted", "stream-more"):
            site.add_stream(name, duplicate_window=HOUR_NS)
        for subject in ("a", "purged", "a", "größe"):
            site.publish(f"stream.{subject}", subject, ("Nats-Msg-Id", unique()))
        site.append("stream", "stream.kafka", b"\0\xff")
        site.publish("stream.a", "once", ("Nats-Msg-Id", "once"))
        site.nats.must("STREAM.PURGE.stream", {"filter": "stream.purged"})
        site.nats.must("STREAM.MSG.DELETE.stream", {"seq": 3})
        site.nats.must("STREAM.DELETE.stream-deleted")

    def check(self, site):
        bodies = {1: b"a", 4: "größe".encode(), 5: b"\0\xff", 6: b"once"}
        expect.assertEqual(site.messages("stream"), bodies)
        if not site.is_member:
            expect.assertEqual([body for _, body in site.consume("stream")], list(bodies.values()))
        expect.assertIn("error", site.nats.api("STREAM.INFO.stream-deleted"))

    def use(self, site):
        site.publish("stream-more.a", "more")


class Consumers:
    def add(self, site, name, **config):
        site.nats.must(f"CONSUMER.CREATE.jobs.{name}", {"stream_name": "jobs", "config": {
            "name": name, "ack_policy": "explicit", "ack_wait": HOUR_NS,
            "inactive_threshold": HOUR_NS, **config}})

    def write(self, site):
        site.add_stream("jobs", retention="interest")
        self.add(site, "named")
        self.add(site, "deleted", durable_name="deleted")
        site.publish("jobs.a", "1")
        site.publish("jobs.a", "2")
        site.append("jobs", "jobs.a", b"\0\xff")
        messages, _ = site.nats.pull("jobs", "named", 3, site.timeout_s)
        expect.assertEqual([each.data for each in messages], [b"1", b"2", b"\0\xff"])
        site.nats.request(messages[1].reply, "+ACK")
        site.nats.must("CONSUMER.DELETE.jobs.deleted")

    def check(self, site):
        info = site.nats.must("CONSUMER.INFO.jobs.named")
        expect.assertEqual((info["num_ack_pending"], info["num_pending"]), (2, 0))
        expect.assertIn("error", site.nats.api("CONSUMER.INFO.jobs.deleted"))
        site.until(lambda: site.messages("jobs"), {1: b"1", 3: b"\0\xff"})

    def use(self, site):
        self.add(site, unique(), deliver_policy="new")


class Buckets:
    def write(self, site):
        for kind, name, subjects in (("KV", "prices", "$KV.prices.>"), ("OBJ", "files",
                                                                        "$O.files.*.>")):
            site.add_stream(f"{kind}_{name}", subjects=[subjects], allow_rollup_hdrs=True,
                            allow_direct=True, discard="new",
                            max_msgs_per_subject=1 if kind == "KV" else -1)
        site.publish("$KV.prices.apple", "1")
        site.publish("$KV.prices.apple", "2", ("Nats-Expected-Last-Subject-Sequence", 1))
        site.append("KV_prices", "pear", b"\0\xff", prefix="$KV.prices.")
        site.publish("$KV.prices.plum", "3")
        site.publish("$KV.prices.plum", "", ("KV-Operation", "PURGE"), ("Nats-Rollup", "sub"))
        for version in ("old", "new"):
            site.publish(f"$O.files.C.{version}", version)
            site.publish("$O.files.M.bmFtZQ==", json.dumps(version), ("Nats-Rollup", "sub"))
        site.nats.must("STREAM.PURGE.OBJ_files", {"filter": "$O.files.C.old"})

    def check(self, site):
        for key, value in (("apple", b"2"), ("pear", b"\0\xff"), ("plum", b"")):
            found = site.nats.request(f"$JS.API.DIRECT.GET.KV_prices.$KV.prices.{key}")
            expect.assertEqual((found.status, found.data), ("", value))
        expect.assertEqual(site.messages("OBJ_files"), {3: b"new", 4: b'"new"'})

    def use(self, site):
        site.publish("$KV.prices.more", "more")


class Mirrors:
    def write(self, site):
        site.add_stream("origin")
        site.append("origin", "origin.a", b"1")
        site.publish("origin.b", b"\0\xff")
        site.add_stream("mirror", mirror={"name": "origin"})
        site.add_stream("sourced", sources=[{"name": "origin", "filter_subject": "origin.b"}])
        self.check(site)

    def check(self, site):
        site.until(lambda: list(site.messages("mirror").values())[:2], [b"1", b"\0\xff"])
        site.until(lambda: site.messages("sourced"), {1: b"\0\xff"})

    def use(self, site):
        site.publish("origin.a", "more")
        site.until(lambda: site.messages("mirror"), site.messages("origin"))


class Schemas:
    def register(self, site, subject, schema):
        site.http("POST", f"/subjects/{subject}/versions", {"schema": schema})

    def write(self, site):
        self.register(site, "kept-value", '"long"')
        self.register(site, "deleted-value", '"int"')
        site.http("DELETE", "/subjects/deleted-value")

    def check(self, site):
        expect.assertNotIn("deleted-value", site.http("GET", "/subjects"))
        expect.assertEqual(site.http("GET", "/subjects/kept-value/versions/1/schema"), '"long"')

    def use(self, site):
        self.register(site, unique(), '"string"')


class Sql:
    def write(self, site):
        site.create("queried")
        site.produce("queried", *((None, b'{"n":%d}' % (2**53 + number)) for number in range(3)))

    def check(self, site):
        expect.assertEqual(site.sql("SELECT n FROM queried ORDER BY n % 2, n"),
                           [[2**53], [2**53 + 2], [2**53 + 1]])

    use = check


class ContinuousQueries:
    SELECT = "SELECT k, max(n) AS n, count(*) AS c FROM counted GROUP BY k"

    def write(self, site):
        site.create("counted")
        site.create("counted-copy")
        site.produce("counted", (b"\0\xff", f'{{"k":"größe","n":{2**53 + 1}}}'.encode()))
        for statement in (f"CREATE MATERIALIZED VIEW counts WITH (commit = '5ms') AS {self.SELECT}",
                          'CREATE SINK copying INTO "counted-copy" AS SELECT * FROM counted',
                          "ALTER SINK copying PAUSE",
                          "CREATE MATERIALIZED VIEW dropped AS SELECT k FROM counted",
                          "DROP MATERIALIZED VIEW dropped"):
            site.sql(statement)
        self.use(site)

    def check(self, site):
        expect.assertEqual(site.sql("SELECT n, c FROM counts WHERE k = 'größe'"), [[2**53 + 1, 1]])
        site.sql('SELECT count(*) FROM counted, "counted-copy"')
        expect.assertEqual(
            site.sql("SELECT name, reason IS 'A user paused the query.' FROM sys.queries "
                     "ORDER BY name"), [["copying", 1], ["counts", 0]])

    def use(self, site):
        site.produce("counted", (None, b'{"k":"more","n":1}'))
        site.until(lambda: site.sql("SELECT k, n, c FROM counts ORDER BY k"), site.sql(self.SELECT))


class Console:
    """The requests that the pages of the console send."""

    def write(self, site):
        for topic in ("console", "console-deleted", "console-more"):
            site.http("POST", f"/api/v1/topics/create?topic={topic}")
            site.wait_for(topic, True)
        site.http("POST", "/api/v1/publish?topic=console", 1)
        site.http("POST", "/api/v1/topics/delete?topic=console-deleted")

    def check(self, site):
        site.http("GET", "/api/v1/console")
        expect.assertEqual(site.consume("console"), [(None, b"1")])
        expect.assertNotEqual(site.kafka.list_offset("console-deleted", 0, -2)[0], 0)

    def use(self, site):
        site.http("POST", "/api/v1/publish?topic=console-more", 1)


class Acls:
    """Needs a server with an authorizer."""

    def rule(self, name):
        return {"resource_type": 2, "resource_name": name, "resource_pattern_type": 3,
                "principal": "User:größe", "host": "*", "operation": 3, "permission_type": 2}

    def add(self, site, name):
        answer = site.kafka.ask("CreateAcls", creations=[self.rule(name)])
        expect.assertEqual(answer["results"][0]["error_code"], 0)

    def write(self, site):
        self.add(site, "acl-kept")
        self.add(site, "acl-deleted")
        site.kafka.ask("DeleteAcls", filters=[
            {"resource_type_filter": 2, "resource_name_filter": "acl-deleted",
             "pattern_type_filter": 3, "principal_filter": None, "host_filter": None,
             "operation": 1, "permission_type": 1}])

    def check(self, site):
        expect.assertEqual(site.sql("SELECT name FROM sys.acls WHERE name LIKE 'acl-%'"),
                           [["acl-kept"]])

    def use(self, site):
        self.add(site, unique())


class Users:
    """SCRAM users. It is not in ALL, because some contexts have a controller without users."""

    def add(self, site, name):
        answer = site.kafka.ask("AlterUserScramCredentials", upsertions=[
            {"name": name, "mechanism": 1, "iterations": 4096, "salt": b"salt",
             "salted_password": bytes(32)}])
        expect.assertEqual(answer["results"][0]["error_code"], 0)

    def write(self, site):
        self.add(site, "user-kept")
        self.add(site, "user-deleted")
        site.kafka.ask("AlterUserScramCredentials",
                       deletions=[{"name": "user-deleted", "mechanism": 1}])

    def check(self, site):
        answer = site.kafka.ask("DescribeUserScramCredentials",
                                users=[{"name": "user-kept"}, {"name": "user-deleted"}])
        expect.assertEqual({each["user"] for each in answer["results"] if each["credential_infos"]},
                           {"user-kept"})

    def use(self, site):
        self.add(site, unique())


class Masks:
    """Needs a server with an authorizer and, in an account, the ACLs of the workload above."""

    def ask(self, site, verb, **body):
        return json.loads(site.http("POST", f"/api/v1/masks/{verb}", body))

    def create(self, site, name):
        self.ask(site, "create", name=name, replace=True,
                 definition={"topic": "masked", "rules": ['"größe"=last:2']})

    def write(self, site):
        site.create("masked")
        site.produce("masked", (None, '{"größe":"übergroß"}'.encode()), (None, b"{"))
        for name in ("kept", "deleted"):
            self.create(site, name)
        self.ask(site, "delete", name="deleted")
        self.ask(site, "allow", name="kept", user="größe")

    def check(self, site):
        expect.assertEqual(self.ask(site, "why", user="größe", topic="masked")["access"], "masked")
        expect.assertNotIn("deleted", site.http("GET", "/api/v1/masks"))
        trial = self.ask(site, "test", name="kept")
        expect.assertEqual((trial["omitted"], trial["rules"][0]["matched"]), (1, 1))

    def use(self, site):
        self.create(site, "replaced")


ALL = [kind() for kind in (Records, Transactions, Compaction, Groups, CoreNats, Subjects, Streams,
                           Consumers, Buckets, Mirrors, Schemas, Sql, ContinuousQueries, Console,
                           Acls, Masks)]
WITH_USERS = [*ALL, Users()]
# The settings that the workloads need, for a block `kafka` of leat.conf.
SETTINGS = """
    authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
    super.users: "User:ANONYMOUS;User:admin;User:ann"
    offsets.topic.num.partitions: 1
    transaction.state.log.num.partitions: 1
    log.cleaner.backoff.ms: 50
    log.retention.check.interval.ms: 50
"""

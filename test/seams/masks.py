"""Tries every read path as a masked user, who must never see a marker in the records."""
# SPDX-License-Identifier: Apache-2.0
#
# The request types and routes are read from the sources. A new one fails test_every_path_has_a_row
# until lib/seams/mask_rows.py lists it with what it does for a masked user.
import base64
import gzip
import json
import re
import unittest
import urllib.request
from concurrent import futures

import confluent_kafka

from lib import api
from lib import batch
from lib import browser
from lib import case
from lib import leatd
from lib import rights
from lib.seams import mask_rows
from lib.seams.masks import ALL
from lib.seams.masks import CORRUPT
from lib.seams.masks import DENY
from lib.seams.masks import MARKER
from lib.seams.masks import REFUSED
from lib.seams.masks import RULES
from lib.seams.masks import TIMEOUT_S
from lib.seams.masks import UNPARSABLE
from lib.seams.masks import MaskCase
from lib.seams.masks import value


def found(pattern, *globs):
    return {match for glob in globs for path in (api.ROOT / "src").glob(glob)
            if not path.name.endswith("_test.c")
            for match in re.findall(pattern, path.read_text(encoding="utf-8"), re.M)}


class RowsTest(unittest.TestCase):
    def test_every_path_has_a_row(self):
        self.assertEqual(found(r"^KAFKA_AUTHZ_\w+\((\w+),", "kafka/authorizer.def"),
                         mask_rows.KAFKA_MASKED | mask_rows.KAFKA_ACCEPTED
                         | mask_rows.KAFKA_REFUSED | mask_rows.KAFKA_WITHOUT_RECORDS)
        self.assertEqual(found(r'^JETSTREAM_API\("([^"]+)"', "jetstream/api.def"),
                         mask_rows.JETSTREAM_ALLOWED | mask_rows.JETSTREAM_REFUSED)
        self.assertEqual(found(r'(?:\{|= )"/api/v1/([a-z/]+)"', "*/*/*.c", "server/*.c"),
                         set(mask_rows.ROUTES))


class PathsTest(MaskCase):
    def consume(self, user):
        """Reads to the end with librdkafka; returns the values by offset and the final position."""
        consumer = confluent_kafka.Consumer({
            "bootstrap.servers": f"127.0.0.1:{self.port}", "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "PLAIN", "sasl.username": self.start + user, "sasl.password": "p",
            "group.id": f"{self.name}-{user}", "enable.partition.eof": True, "check.crcs": True,
            "fetch.wait.max.ms": 10, "enable.auto.commit": False, "log_level": 2})
        consumer.assign([confluent_kafka.TopicPartition(self.name, 0, 0)])
        values = {}
        while not (message := consumer.poll(TIMEOUT_S)).error():
            values[message.offset()] = message.value()
        consumer.close()
        self.assertEqual(message.error().code(), confluent_kafka.KafkaError._PARTITION_EOF)
        return values, message.offset()

    def transaction(self, client):
        def begin():
            answer = client.ask("InitProducerId", transactional_id=self.name,
                                transaction_timeout_ms=60000)
            return not answer["error_code"] and answer
        answer = case.eventually(begin, TIMEOUT_S)
        return {"transactional_id": self.name, "producer_id": answer["producer_id"],
                "producer_epoch": answer["producer_epoch"]}

    def test_fetch_has_the_offsets_of_a_clear_reader(self):
        self.topic()
        self.mask()
        for number, codec in enumerate(("uncompressed", "gzip", "snappy", "lz4", "zstd")):
            answer = self.admin.ask("IncrementalAlterConfigs", resources=[{
                "resource_type": 2, "resource_name": self.name,
                "configs": [{"name": "compression.type", "value": codec}]}])
            self.assertEqual(browser.error_codes(answer), set())
            self.produce(value(number), UNPARSABLE, value(number))
        for is_committed in (False, True):
            producer = self.transaction(self.admin)
            self.assertEqual(self.produce(value(7), attributes=0x10, sequence=0, **producer), set())
            self.admin.ask("EndTxn", committed=is_committed, **producer)
        self.transaction(self.admin)  # waits until the last marker has been written
        self.produce(UNPARSABLE)
        clear, clear_end = self.consume("admin")
        masked, masked_end = self.consume("ana")
        self.hidden(repr(masked).encode())
        self.assertEqual((masked_end, clear_end), (20, 20))
        self.assertEqual(
            {offset: json.loads(text)["card"] for offset, text in masked.items()},
            {offset: "****" + json.loads(text)["card"][-4:]
             for offset, text in clear.items() if text != UNPARSABLE})
        self.assertEqual(len(masked), 11)
        rows = self.sql(f"SELECT _offset, _headers FROM {self.name}")
        self.assertEqual([offset for offset, _ in rows], list(masked))

    def test_avro_needs_the_schema_of_the_topic(self):
        self.topic()
        self.mask(rules=["card=const:x"])
        schema_ids = []
        for subject, field in ((f"{self.name}-value", "card"), ("other-value", "note")):
            schema = {"type": "record", "name": "r", "fields": [{"name": field, "type": "string"}]}
            request = urllib.request.Request(
                f"http://127.0.0.1:{self.http_port}/subjects/{subject}/versions",
                json.dumps({"schema": json.dumps(schema)}).encode(), self.http("admin").headers)
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open(request) as answer:
                schema_ids.append(json.load(answer)["id"])

        def encoded(schema_id, text):
            return b"\0" + schema_id.to_bytes(4, "big") + batch.varint(len(text)) + text.encode()
        self.produce(*(encoded(each, MARKER) for each in (*schema_ids, 9999, schema_ids[0])))
        self.assertEqual({offset: record[1] for offset, record in self.fetch().items()},
                         dict.fromkeys((0, 3), encoded(schema_ids[0], "x")))

    def test_a_bucket(self):
        self.name = f"KV_{self.name}"
        subject = f"$KV.{self.name[3:]}.k"
        admin = self.stream(0, subjects=[f"$KV.{self.name[3:]}.>"], max_msgs_per_subject=5)
        self.mask(rules=["id=keep"], others="null")
        ana = self.nats("ana")
        admin.request(subject, value(1))
        self.assertEqual(ana.request(f"$JS.API.DIRECT.GET.{self.name}.{subject}").json(),
                         {"id": 1, "card": None, "email": None})
        admin.request(subject, b"", [("KV-Operation", "DEL")])
        watched = ana.subscribe("watched")
        self.consumer(ana, "watch", deliver_subject="watched", filter_subject=subject,
                      deliver_policy="last_per_subject")
        message = ana.next(watched)
        self.assertEqual((message.subject, message.header("KV-Operation")), (subject, "DEL"))
        admin.request(subject, UNPARSABLE)  # a watcher waits until no entry is pending
        message = ana.next(watched)
        self.assertEqual((message.subject, message.header("KV-Operation"), message.data),
                         (subject, "DEL", b""))

    def test_a_batch_that_cannot_be_decompressed_is_omitted(self):
        self.topic()
        self.mask()
        self.assertEqual(self.produce(b"", attributes=1, body=b"\x1f\x8b\x08" + UNPARSABLE), set())
        self.produce(value(1))
        self.assertEqual(self.cards(), {1: "****0001"})
        for text in (*[b"x" * 600000] * 3, value(2)):  # KafkaJS stalls at only empty batches
            self.produce(text)
        self.assertEqual(self.cards(offset=2, wait_ms=int(TIMEOUT_S * 1000)), {5: "****0002"})

    def test_offsets_and_share_groups(self):
        self.topic()
        self.mask()
        self.produce(value(0), UNPARSABLE, value(2))
        topics = [{"name": self.name, "partitions": [{"partition_index": 0}]}]
        by_id = [{"topic_id": self.topic_id, "partitions": [{"partition_index": 0}]}]
        shared, member = f"{self.name}-share", {"group_id": f"{self.name}-share", "member_id": "m"}

        def passes(name, version=None, **fields):
            case.eventually(lambda: not browser.error_codes(self.ana.ask(name, version, **fields)),
                            TIMEOUT_S, what=name)
        passes("OffsetCommit", 9, group_id=self.name, topics=topics)
        passes("OffsetCommit", 10, group_id=self.name, topics=by_id)
        passes("OffsetDelete", group_id=self.name, topics=topics)
        passes("TxnOffsetCommit", 5, group_id=self.name, topics=topics,
               **self.transaction(self.ana))
        passes("AlterShareGroupOffsets", group_id=shared, topics=[
            {"topic_name": self.name, "partitions": [{"partition_index": 0, "start_offset": 0}]}])
        passes("ShareGroupHeartbeat", subscribed_topic_names=[self.name], **member)
        answer = self.ana.ask("ShareFetch", max_wait_ms=int(TIMEOUT_S * 1000), max_records=10,
                              batch_size=10, topics=by_id, **member)
        part = answer["responses"][0]["partitions"][0]
        self.assertEqual([(record[0], json.loads(record[2])["card"])
                          for each in batch.split(self.hidden(part["records"]))
                          for record in each.records()], [(0, "****0000"), (2, "****0002")])
        passes("ShareAcknowledge", share_session_epoch=1, **member, topics=[
            {"topic_id": self.topic_id, "partitions": [{"acknowledgement_batches": [
                {"first_offset": 0, "last_offset": 2, "acknowledge_types": [1]}]}]}])
        passes("ShareGroupHeartbeat", member_epoch=-1, **member)
        passes("DeleteShareGroupOffsets", group_id=shared, topics=[{"topic_name": self.name}])
        self.assertEqual(browser.error_codes(self.ana.ask("DescribeProducers", topics=[
            {"name": self.name, "partition_indexes": [0]}])), {REFUSED})

    def test_sql_sees_only_masked_bytes(self):
        self.topic()
        self.mask(rules=[*RULES, "key=hash"])
        for first in range(0, 600, 200):
            self.produce(*map(value, range(first, first + 200)), is_keyed=True)
        self.assertEqual(self.sql(f"SELECT id, card FROM {self.name} LIMIT 1"), [(0, "****0000")])
        self.assertEqual(len(self.sql(f"SELECT *, _key, _value, _headers FROM {self.name}")), 600)
        for clear in (f"card = '{MARKER}-0001'", f"_key = '{MARKER}'", "_value LIKE '%clear%'"):
            self.assertEqual(self.sql(f"SELECT count(*) FROM {self.name} WHERE {clear}"), [(0,)])
        (key,), = self.sql(f"SELECT DISTINCT _key FROM {self.name}")
        self.assertEqual(self.sql(f"SELECT count(*) FROM {self.name} WHERE _key = '{key}'"),
                         [(600,)])
        self.assertEqual(self.sql(f"SELECT id FROM {self.name} ORDER BY _offset DESC"),
                         [(number,) for number in reversed(range(600))])
        self.assertEqual(self.sql(f"SELECT count(*) FROM {self.name} WHERE _offset >= 250"),
                         [(350,)])

    def test_gets(self):
        admin = self.stream()
        self.mask()
        ana, direct = self.nats("ana"), f"$JS.API.DIRECT.GET.{self.name}"
        self.assertEqual(admin.request(direct, '{"seq": 1}').data, value(1))  # fills the cache
        message = ana.must(f"STREAM.MSG.GET.{self.name}", {"seq": 1})["message"]
        self.assertEqual(json.loads(base64.b64decode(message["data"]))["card"], "****0001")
        self.assertEqual(ana.request(f"{direct}.{self.name}.3").json()["card"], "****0003")
        self.assertEqual(ana.api(f"STREAM.MSG.GET.{self.name}", {"seq": 2})["error"]["code"], 404)
        self.assertEqual(ana.request(f"{direct}.{self.name}.2").status, "404 Message Not Found")
        self.assertEqual(ana.request(direct, '{"seq": 2, "next_by_subj": ">"}').json()["id"], 3)
        for request in ({"seq": 1, "batch": 9}, {"multi_last": [f"{self.name}.*"]}):
            sid = ana.ask(direct, json.dumps(request))
            self.assertEqual([ana.next(sid).json()["id"] for _ in range(2)], [1, 3])
            self.assertEqual(ana.next(sid).status, "204 EOB")
        for seq, data in ((2, UNPARSABLE), (3, value(3))):  # nothing was dropped or cached masked
            self.assertEqual(admin.request(direct, json.dumps({"seq": seq})).data, data)

    def test_consumers(self):
        admin = self.stream(count=200)
        self.mask()
        self.mask("bob", f"{self.name}-bob", [*RULES, "id=null"])
        ana, bob = self.nats("ana"), self.nats("bob")
        for client, name in ((admin, "clear"), (ana, "masked"), (bob, "other")):
            self.assertNotIn("error", self.consumer(client, name))
        clear, masked = (client.pull(self.name, name, 500)[0]
                         for client, name in ((admin, "clear"), (ana, "masked")))
        self.assertEqual([each.data for each in clear[2:]], [value(seq) for seq in range(3, 201)])
        self.assertEqual([(each.subject, each.json()["card"]) for each in masked],
                         [(f"{self.name}.{seq}", f"****{seq:04}") for seq in (1, *range(3, 201))])
        self.assertIsNone(bob.pull(self.name, "other", 1)[0][0].json()["id"])
        ana.request(masked[0].reply, "+ACK")
        ana.publish(clear[0].reply, "+ACK")
        for name in ("clear", "other"):
            self.assertRegex(ana.pull(self.name, name, 1)[1], "^403 ")
            self.assertIn("same mask", self.consumer(ana, name)["error"]["description"])
            for verb in ("DELETE", "PAUSE", "RESET"):
                self.assertIn("error", ana.api(f"CONSUMER.{verb}.{self.name}.{name}"))
        self.assertEqual([admin.must(f"CONSUMER.INFO.{self.name}.{name}")["num_ack_pending"]
                          for name in ("clear", "masked")], [200, 198])

    def test_no_copy_reaches_a_masked_user(self):
        """Replies, deliveries and copies for a clear reader pass the subscriptions of others."""
        admin = self.stream(republish={"src": ">", "dest": f"copy{self.name}.>"})
        self.mask()
        self.acl("ana", f"{self.name}COPY", ALL)
        self.acl("ana", f"_subjects:copy{self.name}.>", ALL)
        ana, eve = self.nats("ana"), self.nats("eve")
        ana.must(f"STREAM.CREATE.{self.name}COPY", {
            "name": f"{self.name}COPY", "subjects": [f"copy{self.name}.>"]})
        self.assertTrue(ana.is_refused(f"$JS.API.STREAM.UPDATE.{self.name}COPY", json.dumps(
            {"name": f"{self.name}COPY", "sources": [{"name": self.name}]})))
        has_console = self.http("ana").post("login")[0] != 404
        lines = self.http("ana").subscribe(self, ">") if has_console else [{"subject": "last"}]
        for client in (ana, eve):
            everything = client.subscribe(">")
            client.settle()
        copies, pushed = admin.subscribe(f"copy{self.name}.>"), admin.subscribe("pushed")
        admin.request(f"{self.name}.4", value(4))
        self.assertEqual(admin.next(copies).data, value(4))
        self.consumer(admin, "push", deliver_subject="pushed")
        self.assertEqual(admin.next(pushed).data, value(1))
        admin.must(f"STREAM.MSG.GET.{self.name}", {"seq": 1})
        admin.request(f"$JS.API.DIRECT.GET.{self.name}", '{"seq": 1}')
        chunks = admin.subscribe("chunks")
        admin.must(f"STREAM.SNAPSHOT.{self.name}", {"deliver_subject": "chunks"})
        self.assertTrue(admin.next(chunks).data)
        admin.publish("last")
        while (subject := eve.next(everything).subject) != "last":
            self.assertNotEqual(subject, "chunks")  # compressed, so the marker would not show
        while (subject := ana.read().subject) != "last":
            self.assertNotEqual(subject, "chunks")
        for line in lines:
            self.hidden(json.dumps(line).encode())
            if line.get("subject") == "last":
                break
        self.assertEqual(admin.must(f"STREAM.INFO.{self.name}COPY")["state"]["messages"], 0)

    def test_every_request_and_route(self):
        admin = self.stream()
        self.mask()
        self.consumer(admin, "clear")
        ana = self.nats("ana")
        body = json.dumps({"seq": 1, "batch": 1, "deliver_subject": "chunks"})
        for name in mask_rows.JETSTREAM_ALLOWED | mask_rows.JETSTREAM_REFUSED:
            ending = (self.name + ".clear" * name.startswith("CONSUMER")) * name.endswith(".")
            self.assertEqual(ana.is_refused(f"$JS.API.{name}{ending}", body),
                             name in mask_rows.JETSTREAM_REFUSED, name)
        ana.must("INFO")
        for path, request in mask_rows.ROUTES.items():
            if request:
                query, body = (each.format(name=self.name) for each in request)
                status, text = self.http("ana").post(path + query, body)
                self.hidden(text)
                if path.startswith("masks"):
                    self.assertEqual(status, 403, path)


class AccountTest(PathsTest):
    start = "shop-"

    def test_accounts_have_their_own_masks(self):
        self.topic()
        self.mask()
        self.start = ""
        self.connect()
        self.topic()
        self.produce(value(0))
        self.assertEqual(self.masks("")["masks"], [])
        self.masks("delete", 404, name=self.name)
        self.masks("delete", 404, name=f"\1SHOP.{self.name}")
        self.assertEqual(self.fetch(), REFUSED)


class ImportTest(MaskCase):
    imports = """
        IMPORTER { users: [ { user: far-admin, password: p }, { user: far-ana, password: p } ]
                   imports: [ { service: { account: SHOP, subject: "$JS.API.>" } } ] }"""

    def test_a_mask_does_not_open_an_imported_api(self):
        """The exporting account would respond without knowing the user."""
        self.start = "shop-"
        self.stream()
        self.start = "far-"
        self.connect()
        self.acl("ana", "*", ALL, rights.GROUP)
        self.mask()
        subject = f"$JS.API.DIRECT.GET.{self.name}"
        self.assertEqual(self.nats("admin").request(subject, '{"seq": 1}').data, value(1))
        self.assertTrue(self.nats("ana").is_refused(subject, '{"seq": 1}'))


class ChangesTest(MaskCase):
    def why(self, user="ana"):
        return self.masks("why", user=user, topic=self.name)["access"]

    def test_decisions(self):
        self.topic()
        self.produce(value(0))
        self.mask(None, prefix=self.name)
        self.assertEqual((self.why(), self.cards()), ("refused", REFUSED))
        self.masks("allow", name=self.name, user="ana")
        self.assertEqual((self.why(), self.cards()), ("masked", {0: "****0000"}))
        self.mask(None, "second")
        self.masks("allow", 409, name="second", user="ana")
        self.masks("allow", 409, name="second", user="admin")
        self.masks("create", 409, name="second", definition={"topic": "t", "rules": RULES})
        self.masks("create", 400, name="third", definition={"topic": "t", "rules": ["a=b"]})
        self.acl("ana", self.name, rights.READ)
        self.assertEqual((self.why(), self.cards()), ("clear", {0: f"{MARKER}-0000"}))
        problems = {each["name"]: each["problem"] for each in self.masks("")["masks"]}
        self.assertIn("ana has READ", problems[self.name])
        self.revoke_read("ana")
        self.acl("ana", self.name, rights.READ, permission=DENY)
        self.assertEqual((self.why(), self.cards()), ("refused", REFUSED))
        self.revoke_read("ana")
        self.masks("revoke", name=self.name, user="ana")
        self.assertEqual((self.why(), self.cards()), ("refused", REFUSED))

    def test_a_waiting_fetch_follows_a_change(self):
        self.topic()
        self.mask()
        changes = (lambda: self.revoke_read("ana"),
                   lambda: self.mask(None, rules=["card=const:x"]),
                   lambda: self.masks("delete", name=self.name))
        self.acl("ana", self.name, rights.READ)
        results = ({0: "****0000"}, {1: "x"}, REFUSED)
        for offset, (change, result) in enumerate(zip(changes, results, strict=True)):
            with futures.ThreadPoolExecutor() as pool:
                waiting = pool.submit(self.cards, offset=offset, wait_ms=int(TIMEOUT_S * 1000))
                self.why()  # a round trip, so that the fetch usually waits by now
                change()
                self.produce(value(offset))
            self.assertEqual(waiting.result(), result)

    def test_a_running_consumer_and_query_follow_a_change(self):
        admin = self.stream(count=1)
        self.mask()
        ana = self.nats("ana")
        pushed = ana.subscribe("pushed")
        self.consumer(ana, "push", deliver_subject="pushed")
        self.assertEqual(ana.next(pushed).json()["card"], "****0001")
        with futures.ThreadPoolExecutor() as pool:  # the response begins with the first new record
            query = pool.submit(self.http("ana").start, "sql", json.dumps(
                {"sql": f"SELECT id, card FROM {self.name} EMIT CHANGES"}))
            while futures.wait([query], 0.02).not_done:
                admin.request(f"{self.name}.1", value(1))
        connection, rows = query.result()
        self.addCleanup(connection.close)
        self.assertEqual(json.loads(rows.readline()), {"id": 1, "card": "****0001"})
        self.mask(None, rules=["card=const:x", *RULES[1:]])
        admin.request(f"{self.name}.2", value(2))
        for following in (lambda: ana.next(pushed).json(), lambda: json.loads(rows.readline())):
            while (row := following())["id"] == 1:
                pass
            self.assertEqual(row["card"], "x")
        self.masks("revoke", name=self.name, user="ana")
        admin.request(f"{self.name}.3", value(3))
        self.assertIn(b"access denied", rows.readline())
        self.assertTrue(case.eventually(lambda: "creator may no longer" in admin.must(
            f"CONSUMER.WHY.{self.name}.push")["why"], TIMEOUT_S))
        self.assertEqual(ana.settle(), [])

    def test_continuous_queries_read_as_their_creator(self):
        self.topic()
        self.mask()
        self.acl("ana", self.name, rights.READ)
        views = {f"{self.name}_rows": f"SELECT id, card FROM {self.name}",
                 f"{self.name}_last": f"SELECT id % 2 AS odd, max(card) AS card FROM {self.name} "
                                      "GROUP BY id % 2"}
        rows, last = views

        def create(name, replace=""):
            for topic in (name, f"{name}.dead"):
                self.acl("ana", topic, ALL)
            return self.http("ana").post("sql", json.dumps({"sql": (
                f"CREATE {replace} MATERIALIZED VIEW {name} WITH (start = 'earliest', "
                f"commit = '5ms') AS {views[name]}")}))[0]

        def wait(name, condition):
            self.assertTrue(case.eventually(lambda: self.sql(
                f"SELECT 1 FROM sys.queries WHERE name = '{name}' AND {condition}"), TIMEOUT_S))
        self.produce(value(0))
        for name in views:
            self.assertEqual(create(name), 200)
            wait(name, "records_out = 1")
        self.revoke_read("ana")
        self.produce(value(2))
        wait(rows, "records_out = 2")
        query = json.dumps({"sql": f"SELECT card FROM {rows} WHERE id = 2"})
        self.assertIn(b"****0002", self.http("admin").post("sql", query)[1])
        self.assertEqual(self.http("ana").post("sql", query)[0], 403)  # it has a clear row
        wait(last, "state = 'paused' AND reason LIKE '%another form%' AND records_out = 1")
        self.assertEqual(create(last, "OR REPLACE"), 403)
        self.sql(f"DROP MATERIALIZED VIEW {last}")
        self.assertEqual(create(last), 200)
        self.server.restart()
        self.connect()
        self.produce(value(4))
        wait(last, "records_in = 3")
        self.assertEqual(self.sql(f"SELECT max(card) FROM {last}"), [("****0004",)])

    def test_large_batches_leave_no_memory_behind(self):
        prefix, size = self.name, 16 << 20
        self.mask(rules=["header:ssn=null"], prefix=prefix)
        body = gzip.compress(batch.record(0, b"k", bytes(size), []), 1)
        before = self.server.rss_bytes()
        for number in range(6):
            self.name = f"{prefix}x{number}"
            self.topic()
            self.assertEqual(self.produce(b"", attributes=1, body=body), set())
            self.assertEqual(self.sql(f"SELECT count(*) FROM {self.name}"), [(1,)])
        if not leatd.SANITIZER:
            self.assertLess(self.server.rss_bytes() - before, 10 * size)

    def test_stop_at_an_unparsable_record(self):
        self.topic()
        self.mask(unparsable="stop")
        self.produce(value(0), UNPARSABLE, value(2))
        self.assertEqual([self.cards(offset=offset) for offset in range(3)],
                         [{0: "****0000"}, CORRUPT, {2: "****0002"}])
        text = self.http("ana").post("sql", json.dumps({"sql": f"SELECT * FROM {self.name}"}))[1]
        self.assertIn(b"the mask stops", self.hidden(text))
        report = self.masks("test", name=self.name)
        self.assertEqual((report["records"], report["omitted"], report["rules"][0]["matched"]),
                         (3, 1, 2))

    def test_a_work_queue_keeps_what_the_mask_cannot_parse(self):
        admin = self.stream(retention="workqueue")
        self.mask()
        ana = self.nats("ana")
        self.consumer(ana, "jobs")
        sid = ana.ask(f"$JS.API.CONSUMER.MSG.NEXT.{self.name}.jobs", '{"batch": 3}')
        self.assertEqual(ana.next(sid).json()["id"], 1)
        self.assertTrue(case.eventually(lambda: "cannot parse" in ana.must(
            f"CONSUMER.WHY.{self.name}.jobs")["why"], TIMEOUT_S))
        admin.must(f"STREAM.MSG.DELETE.{self.name}", {"seq": 2})
        self.assertEqual(ana.next(sid).json()["id"], 3)

    def test_key_rules_and_subjects_exclude_each_other(self):
        admin = self.stream()
        self.masks("create", 400, name="keys",
                   definition={"topic": self.name, "rules": ["key=hash"]})
        self.masks("create", name="keys", definition={"topic": self.name})
        self.masks("delete", name="keys")
        self.assertIn("key=keep", repr(self.masks("create", 400, name="keys",
                                                  definition={"prefix": self.name})))
        self.name += "T"
        self.topic()
        self.mask(rules=["key=hash"])
        self.assertIn("key rule", admin.api(f"STREAM.CREATE.{self.name}", {"name": self.name})
                      ["error"]["description"])
        self.admin.ask("IncrementalAlterConfigs", resources=[{
            "resource_type": 2, "resource_name": self.name,
            "configs": [{"name": "nats.subjects", "value": "bound.>"}]}])
        self.assertEqual(self.fetch(), REFUSED)

    def test_changes_and_omissions_are_audited(self):
        self.topic()
        self.mask()
        self.produce(UNPARSABLE)
        self.assertEqual(self.fetch(), {})
        self.masks("revoke", name=self.name, user="ana")
        self.masks("delete", name=self.name)
        query = ("SELECT _value->>'operation' FROM __audit_log WHERE "
                 f"_value->>'resource' = 'mask' AND _value->>'name' = '{self.name}'")
        wanted = [("create",), ("allow",), ("omit",), ("revoke",), ("delete",)]
        self.assertTrue(case.eventually(lambda: self.sql(query, "admin") == wanted, TIMEOUT_S))

    def test_restart(self):
        self.stream()
        self.mask()
        self.mask("bob", "deleted")
        self.masks("delete", name="deleted")
        self.consumer(self.nats("ana"), "masked")
        before = self.fetch()
        self.server.restart(kill=True)
        self.connect()
        self.assertEqual((self.fetch(), self.why("bob")), (before, "refused"))
        self.assertEqual(self.nats("ana").pull(self.name, "masked", 1)[0][0].data, before[0][1])
        config = self.server.config
        self.addCleanup(self.server.restart)
        self.addCleanup(setattr, self.server, "config", config)
        self.server.config = re.sub(r"masking \{.*\}", "", config)
        self.server.restart()
        self.connect()
        self.assertEqual((self.why(), self.fetch()), ("refused", REFUSED))


if __name__ == "__main__":
    unittest.main()

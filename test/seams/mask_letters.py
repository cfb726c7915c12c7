"""No view, sink, dead letter or mirror reveals the masked fields of its sources."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import unittest
import urllib.request

from lib import batch
from lib import browser
from lib import case
from lib import command
from lib import leatd
from lib import rights
from lib.seams import masks

REBUILD = ", rebuild = true, keep_old_rows = true"
MARKER = masks.MARKER.encode()
SIZE, TIME = "max.message.bytes", "message.timestamp.after.max.ms"
SETTINGS = {SIZE: 2**31 - 1, TIME: 2**63 - 1}
DELETE, INVALID_CONFIG = 1, 40


class LettersCase(masks.MaskCase):
    """ana and bob may do anything with the letters, and bob also has READ on the source."""

    def setUp(self):
        super().setUp()
        self.view = f"report{self.name}"
        self.topic()
        self.produce(masks.value(0))
        self.acl("bob", self.name, rights.READ)
        self.dead = self.create(self.view, self.name)
        self.addCleanup(self.delete_masks)

    def delete_masks(self):
        """No mask can be deleted while it keeps a user from a derived topic."""
        self.kafka("admin").ask("DeleteAcls", filters=[
            rights.any_acl(f"User:{self.start}{user}") | {"resource_type_filter": rights.TOPIC}
            for user in ("ana", "bob", "eve")])
        for mask in self.masks("")["masks"]:
            self.masks("delete", name=mask["name"])

    def define(self, view, source, options="", user="admin"):
        """Each record fails, with a message that quotes its card."""
        return self.http(user).post("sql", json.dumps({"sql": (
            f"CREATE OR REPLACE MATERIALIZED VIEW {view} WITH (commit = '5ms' {options}) "
            f"""AS SELECT json_extract('{{}}', _value ->> 'card') AS x FROM "{source}" """)}))[0]

    def create(self, view, source):
        dead = f"{view}.dead"
        self.assertEqual(self.define(view, source), 200)
        for user in ("ana", "bob"):
            self.acl(user, dead, masks.ALL)
        self.wait_clear("bob", dead)
        return dead

    def fetched(self, client, topic=None, **fields):
        """Returns the error code, or the bytes of the batches."""
        part = client.ask("Fetch", 12, session_epoch=-1, **fields, topics=[
            {"topic": topic or self.dead, "partitions": [{"partition_max_bytes": 1 << 20}]}]
        )["responses"][0]["partitions"][0]
        return part["error_code"] or part["records"] or b""

    def selected(self, user, topic=None):
        query = f'SELECT _value, _headers FROM "{topic or self.dead}"'
        return self.http(user).post("sql", json.dumps({"sql": query}))

    def wait_clear(self, user, topic=None):
        client = self.kafka(user)
        case.eventually(lambda: masks.MARKER in repr(self.fetched(client, topic))
                        and MARKER in self.selected(user, topic)[1], masks.TIMEOUT_S)

    def wait_refused(self, reason, topic=None, user="ana"):
        """No attempt before the refusal may return a letter."""
        client = self.kafka(user)

        def is_refused():
            fetched, (status, text) = self.fetched(client, topic), self.selected(user, topic)
            self.hidden(repr(fetched).encode() + text)
            return (fetched, status) == (masks.REFUSED, 403) and reason in text.decode()
        case.eventually(is_refused, masks.TIMEOUT_S)

    def mask(self, *args, **options):
        super().mask(*args, **options)
        leatd.settle()

    def delete(self, topic):
        codes = browser.error_codes(
            self.admin.ask("DeleteTopics", topics=[{"name": topic}], timeout_ms=30000))
        leatd.settle()
        return codes

    def drop(self, what):
        self.sql(f"DROP {what}", "admin")
        leatd.settle()

    def restart(self):
        self.server.restart(kill=True)
        self.connect()


class LettersTest(LettersCase):
    def test_the_letters_follow_the_mask_and_the_right_on_the_source(self):
        self.mask(None, "unrelated", topic="unrelated")
        self.wait_clear("ana")
        self.mask()
        self.wait_refused("READ on that source")
        why = self.masks("why", user="ana", topic=self.dead)
        self.assertEqual(why["access"], "refused")
        self.assertIn("READ on that source", why["reason"])
        self.assertNotIn(b"masked source", self.selected("eve")[1])
        self.wait_clear("bob")
        self.revoke_read("bob")
        self.wait_refused("READ on that source", user="bob")

    def test_deleting_a_mask_gives_nobody_access(self):
        self.mask()
        self.mask(None, "second")
        self.masks("delete", name="second")
        self.masks("revoke", name=self.name, user="ana")
        refusal = repr(self.masks("delete", 400, name=self.name))
        self.assertIn(f"{self.start}ana could then read {self.dead}", refusal)
        self.masks("create", 400, name=self.name, replace=True, definition={"topic": "other"})
        self.mask(None, prefix=self.name)
        self.wait_refused("READ on that source")
        self.acl("ana", self.name, rights.READ)
        self.mask("eve", "reports", ["id=null"], prefix=self.view)
        self.assertIn("eve could then read", repr(self.masks("delete", 400, name=self.name)))
        self.masks("revoke", name="reports", user="eve")
        self.masks("delete", name=self.name)
        self.wait_clear("ana")

    def test_only_a_mask_with_their_name_opens_the_letters(self):
        self.mask()
        self.mask("eve", "reports", ["id=null"], prefix=self.view)
        self.wait_refused("READ on that source", user="eve")
        kept = [f"Leat-{name}" for name in ("Reason", "Topic", "Partition", "Offset")]
        self.mask("ana", "origins", ["$=null", "key=null", *(f"header:{n}=keep" for n in kept)],
                  topic=self.dead, others="null")
        record = next(iter(next(batch.split(self.hidden(self.fetched(self.ana)))).records()))
        self.assertEqual({name.decode(): text.decode() for name, text in record[3] if text},
                         dict(zip(kept, ("sql_error", self.name, "0", "0"))))

    def test_the_letters_of_letters_and_of_a_dropped_query(self):
        second = self.create(f"{self.view}_2", self.dead)
        ordinary = f"{self.name}_own.dead"
        self.topic(ordinary)
        self.acl("ana", ordinary, rights.READ)
        self.mask()
        self.wait_refused("READ on that source", second)
        self.assertIn("remains", repr(self.sql(f"DROP MATERIALIZED VIEW {self.view}", "admin")))
        for topic in (self.dead, second):
            self.wait_refused("READ on that source", topic)
            self.wait_clear("bob", topic)
        self.assertEqual(self.fetched(self.ana, ordinary), b"")
        self.assertEqual(self.delete(self.dead), set())
        self.wait_refused("READ on that source", second)

    def test_letters_that_are_older_than_the_mask_guard_their_copies(self):
        second = self.create(f"{self.view}_2", self.dead)
        self.drop(f"MATERIALIZED VIEW {self.view}")
        self.mask()
        self.wait_refused("every masked topic")
        for change in self.delete, self.topic:
            self.assertFalse(change(self.dead))
            self.wait_refused("every masked topic", second)

    def alter(self, settings, request="IncrementalAlterConfigs", **fields):
        return browser.error_codes(self.ana.ask(request, resources=[{
            "resource_type": rights.TOPIC, "resource_name": self.dead, "configs": [
                {"name": name, "value": str(value), **fields}
                for name, value in settings.items()]}]))

    def test_protected_letters_keep_the_settings_that_identify_them(self):
        self.create(f"{self.view}_2", self.dead)
        drop = f"DROP MATERIALIZED VIEW {self.view}"
        self.assertEqual(self.alter({SIZE: 9999}), set())
        self.mask()
        status, text = self.http("admin").post("sql", json.dumps({"sql": drop}))
        self.assertEqual((status, SIZE in text.decode()), (400, True))
        self.assertEqual(self.alter(SETTINGS), set())
        self.assertEqual(self.alter({SIZE: 9999}), {INVALID_CONFIG})
        self.sql(drop, "admin")
        for name, value in SETTINGS.items():
            self.assertEqual(self.alter({name: 9999}), {INVALID_CONFIG})
            self.assertEqual(self.alter({name: value}, config_operation=DELETE), {INVALID_CONFIG})
            self.assertEqual(self.alter({name: value}, "AlterConfigs"), {INVALID_CONFIG})
        self.assertEqual(self.alter({"retention.bytes": 10**9}), set())
        self.assertEqual(self.alter(SETTINGS, "AlterConfigs"), set())
        self.wait_refused("READ on that source")

    def test_acl_why_knows_the_rule(self):
        def why(user, *flags, topic=self.dead):
            return command.run(
                f"127.0.0.1:{self.port}", "acl", "why", self.start + user, "read", topic,
                "--json", "-Xsecurity.protocol=sasl_plaintext", "-Xsasl.mechanism=PLAIN",
                f"-Xsasl.username={self.start}admin", "-Xsasl.password=p", *flags)
        self.mask()
        for user, topic, is_allowed in (("ana", self.dead, False), ("bob", self.dead, True),
                                        ("ana", self.name, True)):
            done = why(user, "--http", f"127.0.0.1:{self.http_port}", topic=topic)
            self.assertEqual(done.code, command.OK if is_allowed else command.FAILED, done.err)
            with urllib.request.urlopen(urllib.request.Request(
                    f"http://127.0.0.1:{self.http_port}/api/v1/acls/why?user={self.start}{user}"
                    f"&operation=read&kind=topic&name={topic}",
                    headers=self.http("admin").headers), timeout=masks.TIMEOUT_S) as response:
                answers = json.loads(done.out), json.load(response)
            for answer in answers:
                self.assertEqual((answer["allowed"], "READ on that source" in answer["why"]),
                                 (is_allowed, not is_allowed))
                self.assertEqual("through" in answer["why"], topic == self.name)
        self.assertIn("without --http", why("ana").err)


class AccountLettersTest(LettersTest):
    start = "shop-"


class OutputTest(LettersCase):
    def copy(self, name, source, user="admin", options="", status=200):
        for reader in ("ana", "bob", "eve"):
            for topic in (name, f"{name}.dead"):
                self.acl(reader, topic, masks.ALL)
        got, text = self.http(user).post("sql", json.dumps({"sql": (
            f"CREATE OR REPLACE MATERIALIZED VIEW {name} WITH (commit = '5ms' {options}) "
            f"AS SELECT id, card AS renamed FROM {source}")}))
        self.assertEqual(got, status, text)
        return name

    def test_a_view_needs_read_on_its_source_or_a_mask_of_its_own(self):
        view = self.copy(f"{self.name}_copy", self.name)
        self.wait_clear("ana", view)
        self.mask(prefix=self.name)
        self.acl("bob", view, rights.READ)
        self.wait_refused("READ on that source", view)
        self.wait_clear("bob", view)
        self.mask("eve", "own", ["id=keep"], topic=view, others="null")
        self.assertEqual(self.sql(f"SELECT id, renamed FROM {view}", "eve"), [(0, None)])
        self.restart()
        self.assertIsInstance(self.fetched(self.ana, view), int)
        self.wait_refused("READ on that source", view)

    def test_a_view_through_a_mask_is_for_the_users_of_that_mask(self):
        self.mask()
        view = self.copy(f"{self.view}_own", self.name, "ana")
        case.eventually_equal(lambda: self.selected("ana", view)[1].count(b"****0000"), 1,
                              masks.TIMEOUT_S)
        self.wait_refused("READ on that source", view, "eve")
        self.masks("allow", name=self.name, user="eve")
        self.assertEqual(self.sql(f"SELECT renamed FROM {view}", "eve"), [("****0000",)])
        self.acl("ana", self.name, rights.READ)
        self.produce(masks.value(1))
        case.eventually(lambda: self.sql(f"SELECT 1 FROM sys.queries WHERE name = '{view}' AND "
                                         "reason LIKE '%another form%'"), masks.TIMEOUT_S)
        self.assertEqual(len(self.sql(f"SELECT * FROM {view}", "eve")), 1)

    def test_a_masked_user_does_not_gain_the_old_rows_by_a_rebuild(self):
        view = self.copy(f"{self.view}_taken", self.name)
        self.wait_clear("ana", view)
        self.mask()
        self.copy(view, f"{self.name} WHERE id > 0", "ana", REBUILD)
        self.wait_refused("READ on that source", view)

    def test_a_view_keeps_guarding_the_copies_of_its_deleted_topics(self):
        middle = self.copy(f"{self.view}_middle", self.name)
        self.mask()
        for link, source, view in ((middle, f"(SELECT id, renamed AS card FROM {middle})", middle),
                                   (self.dead, f"""(SELECT 1 AS id, _value ->> 'card' AS card
                                                    FROM "{self.dead}")""", self.view)):
            with self.subTest(link):
                last = self.copy(f"{view}_last", source)
                self.wait_clear("bob", last)
                for change in self.delete, self.topic:
                    self.assertFalse(change(link))
                    self.wait_refused("READ on that source", last)
                self.drop(f"MATERIALIZED VIEW {view}")
                self.wait_refused("READ on that source", last)
                self.drop(f"MATERIALIZED VIEW {last}")

    def test_a_view_keeps_guarding_a_former_reader(self):
        middle, other = self.copy(f"{self.view}_middle", self.name), f"{self.name}_other"
        last = self.copy(f"{self.view}_last", f"(SELECT id, renamed AS card FROM {middle})")
        self.wait_clear("ana", last)
        self.topic(other)
        self.copy(last, other, options=REBUILD)
        self.mask()
        self.drop(f"MATERIALIZED VIEW {middle}")
        self.assertEqual(self.delete(self.name), set())
        self.wait_refused("READ on that source", last)

    def test_a_sink_keeps_guarding_the_copies_of_its_deleted_target(self):
        target, sink = f"{self.view}_out", f"{self.view}_sink"
        self.topic(target)
        self.sql(f"CREATE SINK {sink} INTO {target} AS SELECT id, card FROM {self.name}", "admin")
        self.wait_clear("admin", target)
        last = self.copy(f"{self.view}_last", target)
        self.wait_clear("ana", last)
        self.mask()
        for change in self.delete, self.topic:
            self.assertFalse(change(target))
            self.wait_refused("READ on that source", last)
        self.drop(f"SINK {sink}")
        self.wait_refused("READ on that source", last)


class FormerTest(LettersCase):
    def sink(self):
        """Returns a target with clear data, which only bob may read so far."""
        target = f"{self.view}_out"
        self.topic(target)
        self.acl("bob", target, rights.READ)
        self.sql(f"CREATE SINK {self.view}_sink INTO {target} AS SELECT card FROM {self.name}",
                 "admin")
        self.wait_clear("bob", target)
        self.mask()
        return target

    def test_a_sink_keeps_guarding_its_target(self):
        target = self.sink()
        self.drop(f"SINK {self.view}_sink")
        self.acl("ana", target, rights.READ)
        self.wait_refused("leat mask release", target)
        self.restart()
        self.wait_refused("READ on that source", target)
        self.wait_clear("bob", target)
        self.mask("eve", "own", topic=target)
        self.assertEqual(self.sql(f"SELECT card FROM {target}", "eve"), [("****0000",)])
        self.revoke_read("ana")
        self.acl("ana", self.name, rights.READ)
        self.acl("eve", target, rights.READ)
        self.assertIn(f"eve could then read {target}",
                      repr(self.masks("delete", 400, name=self.name)))

    def test_only_an_administrator_releases_a_copy(self):
        target = self.sink()
        self.assertIn("still fills", repr(self.masks("release", 404, name=target)))
        self.drop(f"SINK {self.view}_sink")
        self.acl("ana", target, masks.ALL)
        self.assertEqual(self.http("ana").post("masks/release", json.dumps({"name": target}))[0],
                         403)
        self.wait_refused("READ on that source", target)
        self.assertEqual(self.masks("release", name=target)["warnings"], [])
        self.wait_clear("ana", target)
        self.restart()
        self.wait_clear("ana", target)
        self.masks("release", 404, name=target)

    def test_the_protection_ends_with_the_topic_and_not_with_its_name(self):
        target = self.sink()
        self.drop(f"SINK {self.view}_sink")
        self.assertEqual(self.delete(target), set())
        self.topic(target)
        view = f"{target}_view"
        self.sql(f"CREATE MATERIALIZED VIEW {view} AS SELECT _key AS k FROM {target}", "admin")
        for topic in target, view:
            self.acl("ana", topic, rights.READ)
            case.eventually_equal(lambda topic=topic: self.fetched(self.ana, topic), b"",
                                  masks.TIMEOUT_S)

    @unittest.skipIf(leatd.IS_FOUNDED, "a cluster keeps a link for at least ten minutes")
    def test_the_link_of_a_deleted_copy_is_removed_unless_it_leads_to_another(self):
        middle = self.sink()
        lone, last, later = (f"{self.view}_{name}" for name in ("lone", "last", "later"))

        def fill(target, source):
            self.topic(target)
            self.sql(f"CREATE SINK {target}_sink INTO {target} AS SELECT card FROM {source}",
                     "admin")
            self.wait_clear("admin", target)
            self.drop(f"SINK {target}_sink")

        fill(lone, self.name)
        fill(last, middle)
        self.drop(f"SINK {self.view}_sink")
        for topic in lone, middle:
            self.assertEqual(self.delete(topic), set())
        fill(later, self.name)  # Unused links are removed when a new one is stored.
        case.eventually_equal(lambda: self.http("admin").post(
            "masks/release", json.dumps({"name": later}))[0], 200, masks.TIMEOUT_S)
        self.restart()
        self.acl("ana", last, rights.READ)
        self.wait_refused("READ on that source", last)
        self.masks("release", 404, name=lone)
        self.masks("release", name=middle)

    def test_a_copy_follows_a_mask_that_is_deleted_and_created_again(self):
        target = self.sink()
        self.drop(f"SINK {self.view}_sink")
        self.delete_masks()
        self.acl("ana", target, rights.READ)
        self.wait_clear("ana", target)
        self.mask()
        self.wait_refused("READ on that source", target)


class AccountFormerTest(FormerTest):
    start = "shop-"


class CopiesCase(masks.MaskCase):
    def copy(self, name, **config):
        """Creates a stream that ana and bob may read, and waits for its message."""
        self.boss.must(f"STREAM.CREATE.{name}", {"name": name, "allow_direct": True, **config})
        for user in ("ana", "bob"):
            self.acl(user, name, rights.READ)
        case.eventually(lambda: self.fetched("admin", name)["records"], masks.TIMEOUT_S)

    def fetched(self, user, name):
        return self.kafka(user).ask("Fetch", 12, session_epoch=-1, topics=[
            {"topic": name, "partitions": [{"partition_max_bytes": 1 << 20}]}]
        )["responses"][0]["partitions"][0]


class CopiesTest(CopiesCase):
    def test_a_copy_stays_closed_if_a_restart_deletes_the_memory_stream_before_it(self):
        self.boss, mirror, merged = self.stream(1), f"M_{self.name}", f"S_{self.name}"
        self.copy(mirror, mirror={"name": self.name}, storage="memory")
        self.copy(merged, sources=[{"name": mirror}])
        self.mask()
        self.server.restart()
        self.connect()
        self.boss = self.nats("admin")
        case.eventually(lambda: "state" in self.boss.api(f"STREAM.INFO.{merged}"), masks.TIMEOUT_S)
        self.assertEqual("state" in self.boss.api(f"STREAM.INFO.{mirror}"), leatd.IS_FOUNDED)
        case.eventually_equal(lambda: self.fetched("ana", merged)["error_code"], masks.REFUSED,
                              masks.TIMEOUT_S)
        for name in merged, mirror:
            self.boss.api(f"STREAM.DELETE.{name}")
        self.masks("delete", name=self.name)

    def test_mirrors_and_sources_need_read_on_a_masked_origin(self):
        self.boss, mirror, merged = self.stream(1), f"M_{self.name}", f"S_{self.name}"
        self.acl("bob", self.name, rights.READ)
        self.copy(mirror, mirror={"name": self.name})
        self.assertIn(MARKER, self.fetched("ana", mirror)["records"])
        self.mask()
        self.copy(merged, sources=[{"name": mirror}])
        ana = self.nats("ana")
        for name in mirror, merged:
            self.assertEqual(self.fetched("ana", name)["error_code"], masks.REFUSED)
            self.assertTrue(ana.is_refused(f"$JS.API.DIRECT.GET.{name}", '{"seq": 1}'))
            self.assertIn(MARKER, self.fetched("bob", name)["records"])

        self.masks("delete", 400, name=self.name)
        for subject, body in ((f"DELETE.{mirror}", None),
                              (f"UPDATE.{merged}", {"name": merged, "allow_direct": True}),
                              (f"DELETE.{self.name}", None)):
            self.boss.must(f"STREAM.{subject}", body)
            leatd.settle()
            self.assertEqual(self.fetched("ana", merged)["error_code"], masks.REFUSED)
            self.assertTrue(ana.is_refused(f"$JS.API.DIRECT.GET.{merged}", '{"seq": 1}'))

        self.mask("ana", "own", topic=merged)
        self.assertIn(b"****0001", self.hidden(self.fetched("ana", merged)["records"]))
        self.boss.must(f"STREAM.DELETE.{merged}")
        self.masks("delete", name=self.name)


class AccountCopiesTest(CopiesTest):
    start = "shop-"


class PurgeTest(CopiesCase):
    start = "shop-"
    imports = ", SYS { users: [ { user: shop-system, password: p } ] }"
    listeners = "system_account: SYS"

    def test_a_view_of_a_mirror_stays_closed_after_a_purge(self):
        self.boss, mirror, view = self.stream(1), f"M_{self.name}", f"view{self.name}"
        self.copy(mirror, mirror={"name": self.name})
        self.sql(f"CREATE MATERIALIZED VIEW {view} AS SELECT card FROM {mirror}", "admin")
        self.acl("ana", view, rights.READ)
        self.mask()
        leatd.settle()
        self.nats("system").must("ACCOUNT.PURGE.SHOP")
        self.assertEqual(self.boss.must("INFO")["streams"], 0)
        leatd.settle()
        self.assertEqual(self.fetched("ana", view)["error_code"], masks.REFUSED)


class PathsTest(LettersCase):
    def test_share_groups_replicas_and_http(self):
        self.mask()
        topic = self.admin.ask("Metadata", topics=[{"name": self.dead}])["topics"][0]
        answer = self.ana.ask(
            "ShareFetch", group_id=self.name, member_id="m", max_records=9, batch_size=9,
            topics=[{"topic_id": topic["topic_id"], "partitions": [{"partition_index": 0}]}])
        self.assertEqual(browser.error_codes(answer), {masks.REFUSED})
        self.assertIsInstance(self.fetched(self.ana, replica_id=3), int)
        for query in (f'SUBSCRIBE "{self.dead}"', f'SELECT * FROM "{self.dead}" EMIT CHANGES'):
            self.assertEqual(self.http("ana").post("sql", json.dumps({"sql": query}))[0], 403)
        self.assertEqual(self.sql(f"SELECT 1 FROM sys.columns WHERE table_name = '{self.dead}'"),
                         [])

    def test_running_readers_stop_at_a_new_mask(self):
        copy = f"{self.view}_copy"
        for topic in (copy, f"{copy}.dead"):
            self.acl("ana", topic, masks.ALL)
        self.sql(f"CREATE MATERIALIZED VIEW {copy} WITH (start = 'latest') "
                 f'AS SELECT card FROM "{self.dead}"')
        ana, admin = self.nats("ana"), self.nats("admin")
        subject = f"kafka.{self.view}%2Edead.0"
        ana.subscribe(subject)
        ana.settle()
        self.mask()
        sid = admin.subscribe(subject)
        admin.settle()
        self.produce(masks.value(1))
        self.assertIn(MARKER, admin.next(sid).data)
        case.eventually(lambda: self.sql(
            f"SELECT 1 FROM sys.queries WHERE name = '{copy}' AND reason LIKE '%may not read%'"),
            masks.TIMEOUT_S)
        ana.settle()
        self.assertEqual(self.sql(f"SELECT * FROM {copy}", "admin"), [])
        self.assertEqual(self.define(copy, self.dead, ", rebuild = true", "ana"), 403)

    def test_no_stream_has_the_letters(self):
        """The name of a stream cannot have a dot."""
        admin = self.nats("admin")
        for name, config in ((self.dead, {}), ("M", {"mirror": {"name": self.dead}}),
                             ("S", {"sources": [{"name": self.dead}]})):
            self.assertIn("error", admin.api(f"STREAM.CREATE.{name.split('.')[0]}",
                                             {"name": name, **config}))

    def test_a_replaced_source_counts_until_the_query_is_dropped(self):
        other = f"{self.name}_other"
        self.topic(other)
        self.mask()
        self.mask(None, "unrelated", topic="unrelated")
        self.assertEqual(self.define(self.view, other, REBUILD), 200)
        self.wait_refused("READ on that source")
        self.restart()
        self.assertNotEqual(self.fetched(self.kafka("bob")), masks.REFUSED)
        self.wait_refused("READ on that source")
        self.wait_clear("bob")
        self.admin.ask("DeleteTopics", topics=[{"name": self.dead}], timeout_ms=30000)
        self.sql(f"ALTER MATERIALIZED VIEW {self.view} RESUME", "admin")
        case.eventually(lambda: self.fetched(self.kafka("bob")) == b"", masks.TIMEOUT_S)
        self.acl("ana", self.view, rights.READ)
        self.wait_refused("READ on that source", self.view)
        self.assertEqual(self.define(self.view, self.name, REBUILD), 200)
        self.wait_refused("READ on that source")
        self.wait_clear("bob")

    def test_the_log_does_not_quote_a_masked_field(self):
        self.mask()
        self.assertEqual(self.define(f"{self.view}_2", self.name, ", on_error = 'pause'"), 200)
        query = json.dumps({"sql": "SELECT reason FROM sys.queries"})
        case.eventually(lambda: MARKER in self.http("admin").post("sql", query)[1], masks.TIMEOUT_S)
        self.sql("SELECT text FROM sys.errors", "admin")

    def test_read_on_all_topics_does_not_include_the_state(self):
        self.mask()
        self.acl("eve", "*", rights.READ)
        self.addCleanup(self.revoke_read, "eve")
        self.acl("eve", self.name, rights.READ, permission=masks.DENY)
        self.sql(f"CREATE MATERIALIZED VIEW {self.view}_2 WITH (parallelism = 2, commit = '5ms') "
                 f"AS SELECT card, count(*) AS n FROM {self.name} GROUP BY card HAVING n > 9",
                 "admin")
        case.eventually(lambda: self.sql(
            f"SELECT 1 FROM sys.queries WHERE name = '{self.view}_2' AND records_in > 0", "admin"),
            masks.TIMEOUT_S)
        eve = self.kafka("eve")
        definitions = self.selected("admin", "__queries")[1].decode().replace("\\", "")
        names = re.findall(r'"(?:state|by_key)":\{"name":"([^"]+)"', definitions)
        self.assertTrue(any(name.endswith("by-key") for name in names))
        for name in set(names):
            self.assertIsInstance(self.fetched(eve, name), int)
            self.assertNotEqual(self.selected("eve", name)[0], 200)


if __name__ == "__main__":
    unittest.main()

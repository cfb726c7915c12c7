"""Continuous queries with real clients: results, crashes, bad input, targets and rights."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import shutil
import signal
import struct
import subprocess
import threading
import unittest
import urllib.request

import confluent_kafka

from lib import case
from lib import exposition
from lib import leatd
from lib.sql_cases.continuous import KILLS
from lib.sql_cases.continuous import QUICK
from lib.sql_cases.continuous import TIMEOUT_S
from lib.sql_cases.continuous import ContinuousCase
from lib.sql_cases.continuous import RightsCase
from lib.sql_cases.continuous import in_order
from lib.sql_cases.continuous import needs_leat


class UnusedTest(ContinuousCase):
    settings = "console { read_only: true }"

    def test_a_read_only_server_creates_nothing(self):
        self.make_topic(name="t")
        self.write("t", [{"a": 1}])
        self.assertEqual(self.rows("SELECT * FROM sys.queries"), [])
        self.refused("CREATE MATERIALIZED VIEW v AS SELECT a FROM t", 403, "read-only")
        tasks = pathlib.Path(f"/proc/{self.server.process.pid}/task")
        self.assertNotIn("continuous\n", [path.read_text() for path in tasks.glob("*/comm")])
        self.assertTrue(self.rows("EXPLAIN CREATE MATERIALIZED VIEW v AS SELECT a FROM t"))
        self.assertEqual(self.topics(), {"t"})
        self.assertFalse((self.server.data / "continuous").exists())


class VersionsTest(ContinuousCase):
    COUNT = "SELECT count(*) AS n FROM t"

    def test_an_unreadable_definition_pauses_only_its_query(self):
        for name in "t", "u":
            self.make_topic(name=name)
            self.write(name, [{"a": 1}])
        self.rows("CREATE SOURCE t (a INTEGER)")
        self.rows(f"CREATE MATERIALIZED VIEW kept AS {self.COUNT}")
        self.rows(f"CREATE MATERIALIZED VIEW option WITH (on_idle = 'wait', parallelism = 2) "
                  f"AS {self.COUNT}")
        self.rows(f"CREATE MATERIALIZED VIEW opaque AS {self.COUNT}")
        self.rows("CREATE SOURCE u (a DATE)")
        for name in "kept", "option", "opaque":
            self.until(name, records_in=1)
        self.rewrite((b"on_idle", b"on_next"), (b"a DATE", b"a NEXT"), (b"VIEW opaque", b'"' * 11))
        self.write("t", [{"a": 2}])
        self.until("kept", state="running", records_in=2)
        self.until("option", state="paused")
        self.refused('SELECT * FROM "option"', 400, "its plan cannot be loaded")
        for name in "option", "opaque":
            status = self.until(name, state="paused")
            self.assertIn("cannot read", status["reason"])
            for statement in (f"ALTER MATERIALIZED VIEW {name} RESUME",
                              f"CREATE OR REPLACE MATERIALIZED VIEW {name} AS {self.COUNT}"):
                self.refused(statement, 400, "can only be dropped")
            self.rows(f"DROP MATERIALIZED VIEW {name}")
        self.assertEqual(self.topics() & {"option", "opaque"}, {"opaque"})
        self.assertEqual(len(list(self.server.data.glob("continuous/*.db"))), 2)
        for statement in "CREATE MATERIALIZED VIEW v AS SELECT a FROM u", "SELECT a FROM u":
            self.refused(statement, 400, "cannot read the definition of the source u")
        self.rows("DROP SOURCE u")
        self.assertEqual(self.rows("SELECT a FROM u"), [{"a": 1}])
        self.server.restart(kill=True)
        self.until("kept", state="running", records_in=2)


class IdleTest(ContinuousCase):
    def test_idle_needs_on_idle_except_in_a_stored_statement(self):
        self.make_topic(name="t")
        statement = ("CREATE MATERIALIZED VIEW v WITH (idle = '10ms'{}) AS SELECT count(*) AS n "
                     "FROM TUMBLE(t, _timestamp, 100) GROUP BY window_start")
        self.refused(statement.format(""), 400, "needs the option on_idle")
        choice = ", on_idle = 'advance'"
        self.rows(statement.format(choice))
        pair = choice.encode(), b" " * len(choice)
        plans = {row["plan"].encode() for row in self.rows("SELECT plan FROM __queries")}
        self.assertTrue(all(pair[0] in base64.b64decode(plan) for plan in plans))
        self.rewrite(pair, *(
            (plan, base64.b64encode(base64.b64decode(plan).replace(*pair))) for plan in plans))
        self.write("t", [{"a": 1}])
        self.assertNotIn("on_idle", self.until("v", records_out=1)["statement"])


class QueriesTest(ContinuousCase):
    def test_a_filter_from_create_to_drop(self):
        self.make_topic(3, name="orders")
        orders = [{"id": n, "shop": f"s{n % 7}"} for n in range(200)]
        self.write("orders", orders[:100], key=lambda order: order["shop"])
        select = "SELECT id, shop FROM orders WHERE id % 2 = 0"
        self.assertEqual(self.rows(f"CREATE MATERIALIZED VIEW even WITH ({QUICK}) AS {select}"), [
            {"name": "even", "kind": "view", "action": "created",
             "message": "Created materialized view even."}])
        self.write("orders", orders[100:], key=lambda order: order["shop"])
        row = self.until("even", records_in=200, records_out=100, lag=0, state="running")
        self.assertEqual((row["sources"], row["target_kind"]), ('["orders"]', "topic"))
        self.assertEqual(self.values("even"), in_order(self.rows(select)))
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/metrics") as page:
            metrics = page.read().decode()
        self.assertIn('leat_query_records_out_total{query="even"} 100\n', metrics)
        exposition.read(metrics)

        self.rows("ALTER MATERIALIZED VIEW even PAUSE")
        self.write("orders", [{"id": 200, "shop": "s0"}])
        self.assertEqual(self.server.stop(), 0)
        self.server.start()
        self.until("even", state="paused", records_in=200, lag=1)
        self.rows("ALTER MATERIALIZED VIEW even RESUME")
        with self.raw() as client:
            client.create_partitions("orders", 4)
        self.write("orders", [{"id": 202, "shop": "s0"}], partition=3)
        self.until("even", records_out=102)

        files = set((self.server.data / "continuous").glob("*.db"))
        self.assertEqual(self.sql("DROP MATERIALIZED VIEW even", format="csv").text,
                         "name,kind,action,message\r\n"
                         "even,view,dropped,Dropped materialized view even.\r\n")
        self.assertFalse({"even", "even.dead"} & self.topics())
        self.assertEqual(len(files - set((self.server.data / "continuous").glob("*.db"))), 1)
        self.assertEqual(self.rows("DROP SINK IF EXISTS even")[0]["action"], "unchanged")

    def test_keys_choose_partitions_as_java_does(self):
        source, target, by_client = (self.make_topic(count) for count in (1, 5, 5))
        values = [{"k": f"key{n}"} for n in range(40)]
        self.write(source, values)
        self.write(by_client, values, key=lambda value: value["k"])
        self.rows(f'CREATE SINK rekey INTO "{target}" AS SELECT k AS _key, k FROM "{source}"')
        self.until("rekey", records_out=40)
        found, wanted = ({record.key(): record.partition() for record in self.consume(topic)}
                         for topic in (target, by_client))
        self.assertEqual(found, wanted)

    def test_other_topics_are_left_alone_and_cycles_refused(self):
        for name in ("a", "b", "mine"):
            self.make_topic(name=name)
        self.refused("CREATE MATERIALIZED VIEW mine AS SELECT * FROM a", 400, "already exists")
        self.refused("CREATE SINK loop INTO a AS SELECT * FROM a", 400, "cycle")
        self.rows("CREATE MATERIALIZED VIEW copy AS SELECT * FROM a")
        self.rows("CREATE SINK forth INTO b AS SELECT * FROM copy")
        self.refused("CREATE SINK back INTO a AS SELECT * FROM b", 400, "cycle")
        self.refused("DROP MATERIALIZED VIEW copy", 400, "must be dropped first")
        self.rows("DROP SINK forth")
        with self.raw() as client:
            client.delete_topic("copy")
        self.make_topic(name="copy")
        self.write("a", [{"x": 1}])
        self.assertIn("was deleted", self.until("copy", state="paused")["reason"])
        self.rows("DROP MATERIALIZED VIEW copy")
        self.assertLessEqual({"b", "copy"}, self.topics())
        self.assertEqual(self.consume("copy"), [])

    def test_only_the_selected_columns_of_a_wide_source_can_be_bad(self):
        self.make_topic(name="wide")
        columns = ", ".join(f"c{i} DECIMAL(5, 1)" for i in range(80))
        self.rows(f"CREATE SOURCE wide ({columns}, twice AS c75 * 2)")
        self.write("wide", [{"c70": "x", "c71": 1}, {"c71": "x"}, {"c75": "x"}, {"c71": 2}])
        for name, select, bad in (
                ("w_one", "c71 FROM wide", 1), ("w_computed", "twice FROM wide", 1),
                ("w_all", "* FROM wide", 3),
                ("w_chain", "count(*) AS n FROM (SELECT c71, count(*) FROM wide GROUP BY c71)", 1)):
            self.rows(f"CREATE MATERIALIZED VIEW {name} AS SELECT {select}")
            self.until(name, records_in=4, dead_letters=bad)

    def test_bad_records(self):
        self.make_topic(name="mixed")
        self.write("mixed", [{"a": 1}, b"oops", {"a": 2}])
        for name in ("dead_letter", "skip", "pause"):
            self.rows(f"CREATE MATERIALIZED VIEW m_{name} WITH (on_error = '{name}') "
                      "AS SELECT a FROM mixed")
        self.until("m_dead_letter", records_out=2, dead_letters=1)
        (dead,) = self.consume("m_dead_letter.dead")
        self.assertEqual(dead.value(), b"oops")
        self.assertIn(b"not_json", dict(dead.headers()).values())
        self.until("m_skip", records_out=2, skipped=1, dead_letter_topic=None)
        self.assertIn("offset 1", self.until("m_pause", state="paused", records_out=1)["reason"])
        self.rows("CREATE OR REPLACE MATERIALIZED VIEW m_pause AS SELECT a FROM mixed")
        self.until("m_pause", records_out=2, dead_letters=1)
        self.assertEqual(self.values("m_pause"), [{"a": 1}, {"a": 2}])

    def test_forms_of_other_dialects_get_the_form_that_works(self):
        self.make_topic(name="dialect")
        create = "EXPLAIN CREATE MATERIALIZED VIEW other AS SELECT "
        self.refused(create + "count(*) FROM dialect WINDOW TUMBLING (SIZE 1 MINUTE)", 400,
                     "FROM TUMBLE(")
        self.refused(create + "1 FROM dialect a JOIN dialect b WITHIN 1 HOUR ON a._key = b._key",
                     400, "BETWEEN")
        for select, operator in (
                ("count(*) FROM dialect GROUP BY tumble(_timestamp, 10)", "fold"),
                ("1 FROM dialect a JOIN dialect FOR SYSTEM_TIME AS OF PROCTIME()", "pass"),
                ("_key::int FROM dialect", "pass"),
                ("now() FROM dialect", "pass")):
            with self.subTest(select):
                self.assertEqual(self.rows(create + select)[0]["plan"], f"operator: {operator}")

    def test_timestamps_that_the_target_refuses(self):
        self.make_topic(name="times")
        self.make_topic(name="timely")
        self.write("times", [{"ts": 2**50}, {"ts": 1}])
        self.rows("CREATE SINK stamped INTO timely AS SELECT ts AS _timestamp, ts FROM times")
        self.until("stamped", records_out=1, dead_letters=1)
        self.rows("CREATE SINK open INTO timely AS SELECT count(*) FROM TUMBLE(times, _timestamp, "
                  "INTERVAL '10000' WEEK) GROUP BY window_start EMIT CHANGES")
        self.until("open", records_in=2, dead_letters=0)

    def test_changes_of_windows_show_what_holds_the_watermark(self):
        self.make_topic(2, name="half")
        self.write("half", [{"a": 1}], partition=0)
        self.rows("CREATE MATERIALIZED VIEW held WITH (idle = 'off') AS SELECT count(*) "
                  "FROM TUMBLE(half, _timestamp, 10) GROUP BY window_start EMIT CHANGES")
        self.until("held", records_in=1, watermark=None, held_by_partition=1)

    def test_avro(self):
        self.make_topic(name="typed")
        schema = {"type": "record", "name": "r", "fields": [{"name": "n", "type": "int"}]}
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.http_port}/subjects/typed-value/versions",
            json.dumps({"schema": json.dumps(schema)}).encode())
        with urllib.request.urlopen(request) as answer:
            known = json.load(answer)["id"]
        unknown = range(known + 1, known + 21)
        self.write("typed", [struct.pack(">bib", 0, known, 2)])
        self.rows("CREATE SOURCE typed (n INTEGER)")
        self.write("typed", [struct.pack(">bib", 0, number, 14) for number in (*unknown, known)])
        self.rows("CREATE MATERIALIZED VIEW plain AS SELECT n FROM typed")
        self.until("plain", records_out=2, dead_letters=20)
        self.assertEqual(self.values("plain"), [{"n": 1}, {"n": 7}])
        self.assertEqual(self.rows("SELECT name FROM sys.sources WHERE name = 'typed'"),
                         [{"name": "typed"}])

    def test_start(self):
        self.make_topic(name="history")
        for time in (1000, 2000, 3000):
            self.write("history", [{"t": time}], timestamp=time)
        for name, start in (("late", "'latest'"), ("since", "2000")):
            self.rows(f"CREATE MATERIALIZED VIEW {name} WITH (start = {start}) "
                      "AS SELECT t FROM history")
        self.write("history", [{"t": 4000}])
        self.until("late", records_out=1, lag=0)
        self.until("since", records_out=3, lag=0)
        self.assertEqual(self.values("late"), [{"t": 4000}])

    def test_lost_input_pauses_until_a_user_agrees(self):
        self.make_topic(name="short")
        self.write("short", [{"n": 0}])
        self.rows("CREATE MATERIALIZED VIEW kept AS SELECT n FROM short")
        self.until("kept", records_out=1)
        self.rows("ALTER MATERIALIZED VIEW kept PAUSE")
        self.write("short", [{"n": 1}, {"n": 2}])
        with self.raw() as client:
            client.delete_records("short", 0, 2)
        self.rows("ALTER MATERIALIZED VIEW kept RESUME")
        self.assertIn("Offsets 1 to 1", self.until("kept", state="paused")["reason"])
        self.rows("ALTER MATERIALIZED VIEW kept RESUME")
        self.until("kept", records_out=2)
        with self.raw() as client:
            client.delete_topic("short")
        self.make_topic(name="short")
        self.write("short", [{"n": 3}])
        self.until("kept", state="paused", reason="The source short was deleted and created again. "
                   "RESUME reads the new topic from its beginning.")
        self.rows("ALTER MATERIALIZED VIEW kept RESUME")
        self.until("kept", records_out=3)
        self.assertEqual(self.values("kept"), [{"n": 0}, {"n": 2}, {"n": 3}])

    def test_subjects_streams_and_buckets(self):
        client = self.nats_client()
        client.must("STREAM.CREATE.IN", {"name": "IN", "subjects": ["in.*"]})
        client.must("STREAM.CREATE.KV_last", {"name": "KV_last", "subjects": ["$KV.last.>"],
                                              "max_msgs_per_subject": 1})
        self.make_topic(name="alerts", settings={"nats.subjects": "alert"})
        sid = client.subscribe("alert")
        for number, key in enumerate(("a", "b", "a", "not a key")):
            client.request("in.x", json.dumps({"k": key, "n": number}).encode())
        self.rows('CREATE SINK alerting INTO alerts AS SELECT n FROM "IN" WHERE n = 2')
        self.assertEqual(client.next(sid).json(), {"n": 2})
        self.rows('CREATE SINK keeping INTO last AS SELECT k AS _key, n FROM "IN"')
        self.until("keeping", records_out=3, dead_letters=1, target_kind="bucket")
        stored = client.must("STREAM.MSG.GET.KV_last", {"last_by_subj": "$KV.last.a"})
        self.assertEqual(json.loads(base64.b64decode(stored["message"]["data"])), {"n": 2})

    def test_streams_that_refuse_rows(self):
        client = self.nats_client()
        self.make_topic(name="sized")
        self.write("sized", [{"s": "x" * size} for size in (12, 13, 1)])
        small = {"name": "SMALL", "subjects": ["small.*"], "max_msg_size": 20}
        client.must("STREAM.CREATE.SMALL", small)
        client.must("STREAM.CREATE.COPY", {"name": "COPY", "mirror": {"name": "SMALL"}})
        self.refused('CREATE SINK copying INTO "COPY" AS SELECT s FROM sized', 400, "is a mirror")
        self.rows('CREATE SINK fitting INTO "SMALL" AS SELECT s FROM sized')
        self.until("fitting", records_out=2, dead_letters=1, state="running")
        self.assertEqual(self.values("fitting.dead"), [{"s": "x" * 13}])
        client.must("STREAM.UPDATE.SMALL", {**small, "sealed": True})
        self.assertIn("is sealed", self.until("fitting", state="paused")["reason"])

    def test_windows_over_a_view_close_when_idle(self):
        self.make_topic(2, name="ticks")
        self.rows("CREATE SOURCE ticks (k TEXT, ts INTEGER, WATERMARK FOR ts AS ts - 5)")
        for partition in (0, 1):
            self.write("ticks", [{"k": f"k{n % 3}", "ts": n} for n in range(100)],
                       partition=partition)
        fine = "SELECT k, window_start, count(*) AS n FROM TUMBLE(ticks, ts, 10) GROUP BY 1, 2"
        coarse = "SELECT window_start, sum(n) AS n FROM TUMBLE(fine, _timestamp, 50) GROUP BY 1"
        self.rows(f"CREATE MATERIALIZED VIEW fine WITH (idle = '50ms', on_idle = 'advance', "
                  f"{QUICK}) AS {fine}")
        self.rows(f"CREATE MATERIALIZED VIEW coarse WITH (idle = '50ms', on_idle = 'advance', "
                  f"{QUICK}) AS {coarse}")
        self.until("coarse", records_out=2, dead_letters=0)
        self.assertEqual(self.values("fine"), in_order(self.rows(fine)))
        self.assertEqual(self.values("coarse"), [{"window_start": 0, "n": 100},
                                                 {"window_start": 50, "n": 100}])


class ManyTest(ContinuousCase):
    memory = "64m"

    def test_many_queries_leave_memory_for_others(self):
        self.make_topic(name="shared")
        self.write("shared", [{"n": 1}])
        for number in range(80):
            self.rows(f"CREATE MATERIALIZED VIEW v{number} WITH (on_error = 'skip') "
                      "AS SELECT n FROM shared")
        for number in range(80):
            self.until(f"v{number}", records_out=1, state="running")

    def test_a_value_that_exceeds_the_memory_is_named_as_the_reason(self):
        self.make_topic(name="sizes")
        self.write("sizes", [{"n": 3_000_000}])
        values = ", ".join(f"hex(zeroblob(n + {number}))" for number in range(24))
        self.rows("CREATE MATERIALIZED VIEW huge WITH (start = 'earliest') "
                  f"AS SELECT length(max({values})) AS size FROM sizes")
        self.addCleanup(self.rows, "DROP MATERIALIZED VIEW huge")
        self.assertIn("exceeded the memory limit", self.until("huge", state="retrying")["reason"])


class FullMemoryTest(ContinuousCase):
    memory = "32mib"

    def test_commits_make_the_caches_shrink(self):
        self.make_topic(name="keys")
        for number in range(30):
            self.rows(f"CREATE MATERIALIZED VIEW v{number} WITH (on_error = 'skip') "
                      "AS SELECT k, count(*) AS n FROM keys GROUP BY k")
        for part in range(3):
            self.write("keys", [{"k": f"{part}-{n}" + "x" * 300} for n in range(300)])
        for number in range(30):
            self.until(f"v{number}", records_in=900, state="running")


class CrashTest(ContinuousCase):
    def feed(self, stop, counts):
        """Produces until it is stopped; an idempotent producer rides out the crashes."""
        producer = confluent_kafka.Producer({**self.client_settings(), "enable.idempotence": True})
        while not stop.wait(0.002):
            for _ in range(5):
                producer.produce("events", json.dumps({"n": counts[0], "k": counts[0] % 11}))
                counts[0] += 1
        producer.flush(TIMEOUT_S)

    def test_each_row_is_written_once(self):
        self.make_topic(2, name="events")
        self.rows("CREATE SOURCE events (n INTEGER, k INTEGER)")
        self.nats_client().must("STREAM.CREATE.OUT", {"name": "OUT", "subjects": ["out"]})
        selects = {"odd": "SELECT n FROM events WHERE n % 2",
                   "sums": "SELECT k, sum(n) AS total, count(*) AS n FROM events GROUP BY k"}
        for name, select in selects.items():
            self.rows(f"CREATE MATERIALIZED VIEW {name} WITH ({QUICK}) AS {select}")
        self.rows(f"CREATE SINK streaming INTO OUT WITH ({QUICK}) AS SELECT n FROM odd")
        stop, counts = threading.Event(), [0]
        feeder = threading.Thread(target=self.feed, args=(stop, counts))
        feeder.start()
        self.addCleanup(stop.set)
        for number in range(KILLS):
            before = self.until("streaming", state="running")["records_out"]
            self.assertTrue(case.eventually(
                lambda least=before: self.status("streaming")["records_out"] > least, TIMEOUT_S))
            self.server.kill()
            for path in (self.server.data / "continuous").iterdir():
                if number % 3 == 1:
                    path.unlink()
                elif number % 3 == 2:
                    path.write_bytes(b"damaged" * 1000)
            self.server.start()
        stop.set()
        feeder.join()
        self.until("sums", records_in=counts[0], lag=0)
        self.until("odd", records_in=counts[0], lag=0)
        self.until("streaming", records_out=counts[0] // 2, state="running", lag=0)
        wanted = in_order(self.rows(selects["odd"]))
        self.assertEqual(self.values("odd"), wanted)
        self.assertEqual(self.values("OUT"), wanted)
        self.assertEqual(in_order(self.rows("SELECT k, total, n FROM sums")),
                         in_order(self.rows(selects["sums"])))

    def test_an_interrupted_statement_is_completed_or_can_be_repeated(self):
        self.make_topic(name="base")
        statements = ("CREATE MATERIALIZED VIEW brief AS SELECT * FROM base",
                      "DROP MATERIALIZED VIEW IF EXISTS brief")
        for number in range(KILLS):
            thread = threading.Thread(target=self.repeat_until_killed, args=(statements,))
            self.server.lines.clear()
            thread.start()
            words = "topic created topic=brief" if number % 2 else "topic deleted topic=brief"
            self.assertTrue(case.eventually(
                lambda words=words: any(words in line for line in self.server.lines),
                TIMEOUT_S, step_s=0.0002))
            self.server.kill()
            thread.join()
            self.server.start()
            exists = bool(self.rows("SELECT 1 FROM sys.queries WHERE name = 'brief'"))
            self.assertEqual(len({"brief", "brief.dead"} & self.topics()), 2 * exists)
            self.rows(statements[1])
            self.assertFalse({"brief", "brief.dead"} & self.topics())

    def repeat_until_killed(self, statements):
        with contextlib.suppress(OSError, http.client.HTTPException):
            for statement in itertools.cycle(statements):
                self.sql(statement)

    @needs_leat
    def test_a_backup_has_the_state_but_not_its_files(self):
        self.make_topic(name="counted")
        self.write("counted", [{"k": 1}] * 3)
        self.rows("CREATE MATERIALIZED VIEW tally AS "
                  "SELECT k, count(*) AS n FROM counted GROUP BY k")
        self.rows("CREATE FUNCTION same(x INT) RETURNS INT RETURN x")
        self.until("tally", records_in=3)
        for count in (4, 5):
            copy = self.server.folder / "copy"
            if count == 5:
                self.assertEqual(self.server.stop(), 0)
            subprocess.run([os.environ["LEAT"], "backup", "--data", self.server.data, copy],
                           check=True, capture_output=True)
            self.assertEqual(self.server.stop(), 0)
            self.assertFalse((copy / "continuous").exists())
            shutil.rmtree(self.server.data)
            copy.rename(self.server.data)
            self.server.start()
            self.write("counted", [{"k": 1}])
            self.until("tally", records_in=count)
            self.assertEqual(self.rows("SELECT same(n) AS n FROM tally"), [{"n": count}])


class EncryptionTest(ContinuousCase):
    @classmethod
    def serve(cls, **options):
        cls.settings = f"encryption {{ {leatd.ENCRYPTION} }}"
        super().serve(**options)

    def test_state_files_are_encrypted(self):
        self.make_topic(name="t")
        self.write("t", [{"k": "confidential"}])
        self.rows("CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM t GROUP BY k")
        self.until("v", records_in=1)
        self.server.kill()
        files = [path.read_bytes() for path in (self.server.data / "continuous").iterdir()]
        self.assertTrue(files)
        self.assertFalse([data for data in files if b"confidential" in data])
        self.server.start()
        self.write("t", [{"k": "confidential"}])
        self.until("v", records_in=2)
        self.assertEqual(self.rows("SELECT n FROM v"), [{"n": 2}])


class RightsTest(RightsCase):
    def test_a_query_has_the_rights_of_its_creator(self):
        self.make_topic(name="secrets")
        self.write("secrets", [{"n": 1}])
        create = "CREATE MATERIALIZED VIEW seen AS SELECT n FROM secrets"
        for operation, prefix, verb in (("read", "secrets", "read"), ("create", "seen", "create"),
                                        ("write", "seen", "write")):
            self.as_user("alice", self.refused, create, 403, f"alice may not {verb}")
            self.acl("alice", operation, prefix)
        self.as_user("alice", self.rows, create)
        self.until("seen", records_out=1, creator="alice")
        self.assertEqual(self.as_user("bob", self.rows, "SELECT * FROM sys.queries"), [])
        for statement in ("DROP MATERIALIZED VIEW seen", "ALTER MATERIALIZED VIEW seen PAUSE"):
            self.as_user("bob", self.refused, statement, 403, "bob may not")

        self.acl("alice", "read", "secrets", action=("delete", "--yes"))
        self.write("secrets", [{"n": 2}])
        self.until("seen", state="paused", reason="alice may not read the topic secrets.",
                   records_out=1)
        self.acl("alice", "read", "secrets")
        self.until("seen", state="running", records_out=2)

        config = self.server.folder / "leat.conf"
        config.write_text(config.read_text().replace("alice: secret, ", ""))
        self.server.process.send_signal(signal.SIGHUP)
        self.assertTrue(case.eventually(
            lambda: not self.rows("SELECT 1 FROM sys.users WHERE name = 'alice'"), TIMEOUT_S))
        self.write("secrets", [{"n": 3}])
        self.assertIn("can no longer log in",
                      self.until("seen", state="paused", records_out=2)["reason"])
        self.rows(create.replace("CREATE", "CREATE OR REPLACE"))
        self.until("seen", records_out=3, creator="admin")
        self.assertTrue(case.eventually(lambda: self.rows(
            "SELECT 1 FROM __audit_log WHERE _value ->> 'statement' = :text "
            "AND _value ->> 'principal' LIKE '%alice'", text=create), TIMEOUT_S))

    def test_an_error_shows_a_record_only_to_its_readers(self):
        self.make_topic(name="cards")
        self.write("cards", [{"number": "private"}])
        self.rows("CREATE MATERIALIZED VIEW cards_failing WITH (on_error = 'pause') AS "
                  "SELECT json_extract('{}', number) AS x FROM cards")
        self.addCleanup(self.rows, "DROP MATERIALIZED VIEW cards_failing")
        for operation in ("describe", "read"):
            self.acl("bob", operation, "cards")
            reason = self.as_user("bob", self.until, "cards_failing", state="paused")["reason"]
            self.assertEqual("private" in reason, operation == "read", reason)

    def test_permissions_on_subjects(self):
        self.make_topic(name="feed")
        self.make_topic(name="news", settings={"nats.subjects": "news.*"})
        self.acl("pub", "read", "feed")
        self.acl("pub", "write", "news")
        self.write("feed", [{"s": "news.ok"}])
        self.as_user("pub", self.rows, "CREATE SINK publishing INTO news WITH (on_error = 'skip') "
                     "AS SELECT s AS _subject, s FROM feed")
        self.until("publishing", records_out=1)
        self.write("feed", [{"s": "news.other"}])
        self.until("publishing", state="paused", records_out=1,
                   reason="pub may not publish to the subject news.other.")

    def test_accounts_and_internal_topics(self):
        self.as_user("carol", self.make_topic, name="own")
        self.as_user("carol", self.write, "own", [{"n": 1}])
        self.as_user("carol", self.rows, "CREATE MATERIALIZED VIEW mine AS SELECT n FROM own")
        self.as_user("carol", self.until, "mine", records_out=1, target="mine", sources='["own"]')
        self.assertEqual(self.as_user("carol", self.values, "mine"), [{"n": 1}])
        self.assertEqual(self.rows("SELECT * FROM sys.queries WHERE name = 'mine'"), [])
        self.refused("DROP MATERIALIZED VIEW mine", 400, "does not exist")

        state = self.rows("SELECT _value ->> '$.state.name' AS name FROM __queries")[-1]["name"]
        self.assertNotIn(state, self.admin().list_topics(timeout=TIMEOUT_S).topics)
        self.refused(f'SELECT * FROM "{state}"', 403, "may not read")
        with self.assertRaises(AssertionError):
            self.write("__queries", [{"version": 1}], key=lambda _: "qforged")


if __name__ == "__main__":
    unittest.main()

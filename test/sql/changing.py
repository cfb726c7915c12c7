"""Queries over changing inputs: keys, Debezium, missed tombstones, sinks, rebuilds and masks."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib import case
from lib.sql_cases import continuous
from lib.sql_cases.changing import COMPACT
from lib.sql_cases.changing import ChangingCase
from lib.sql_cases.changing import RightsCase

UNCHANGED = "__debezium_unavailable_value"


def event(operation, **row):
    return {"before": None, "after": row or None, "op": operation}


class InputTest(ChangingCase):
    kafka = ChangingCase.kafka + ", log.cleaner.backoff.ms: 20, log.retention.check.interval.ms: 20"

    def test_a_condition_protects_a_cast(self):
        self.table("guarded")
        self.put("guarded", (1, "2", 2), (2, "n/a", 2), (3, "7", 7))
        cast = "CAST(a.k AS DECIMAL(5, 1))"
        count = f"(SELECT count(*) FROM guarded b WHERE b.v = {cast})"
        for i, (select, rows) in enumerate((
                (f"sum({cast}) FILTER (WHERE k <> 'n/a') AS x, count(*) AS y", [(9, 3)]),
                (f"id AS x, CASE WHEN k = 'n/a' THEN -1 WHEN id = 1 THEN {count} "
                 f"ELSE {count} * 10 END AS y", [(1, 2), (2, -1), (3, 10)]))):
            self.view(f"guarded{i}", f"SELECT {select} FROM guarded a")
            self.becomes(f"SELECT x, y FROM guarded{i}", rows)
        self.view("guarded2", "SELECT a.id AS x, b.id AS y FROM guarded a "
                              "JOIN guarded b ON (a.v, b.id) = (b.v, a.id + 1)")
        self.becomes("SELECT x, y FROM guarded2", [(1, 2)])

    def test_the_primary_key_identifies_a_row(self):
        self.table("spelled", partitions=3)
        self.view("spellings", "SELECT id, v FROM spelled")
        self.append("spelled", 0, [("1", {"v": 1}), ('{"id": 1}', {"id": 1, "v": 2}),
                                   ("2", {"v": 3}), ('{"schema":{},"payload":{"id":2}}', None),
                                   ("3", {"v": 4}), ("[3]", {"id": "3", "v": 5})])
        for name in ("spellings", "spelled"):
            self.becomes(f"SELECT id, v FROM {name}", [(1, 2), (3, 5)])
        self.append("spelled", 0, [("1", {"id": 3, "v": 6})])
        self.becomes("SELECT id, v FROM spellings", [(3, 5)])
        self.until("spellings", dead_letters=1)
        with self.raw() as client:
            self.assertEqual([client.list_offset("spellings", index, -1)[0] for index in range(3)],
                             [0, 0, 0])

    def test_values_that_look_alike_keep_their_rows(self):
        self.table("alike", "id INT PRIMARY KEY, k ANY, v INT")
        self.make_topic(1, COMPACT, "named")
        self.put("alike", (1, 1, 7), (2, "1", 8))
        self.append("named", 0, [("7", {"name": "a"}), ("07", {"name": "b"})])
        join = "SELECT id, name FROM alike JOIN LATEST(named) n ON n._key = v"
        self.view("joined", join)
        self.view("twins", "SELECT k, sum(v) AS v FROM alike GROUP BY k")
        for select in (join, "SELECT id, name FROM joined"):
            self.becomes(select, [(1, "a"), (1, "b")])
        self.becomes("SELECT _key, v FROM twins", [("1", 7), ('["1"]', 8)])
        self.put("alike", 1, (3, "1", 1))
        self.becomes("SELECT _key, v FROM twins", [('["1"]', 9)])

    def test_debezium_sends_a_json_scalar_as_a_string(self):
        self.make_topic(1, name="spelt")
        self.rows("CREATE SOURCE spelt (id INT PRIMARY KEY, j JSON) WITH (envelope = 'debezium')")
        sent = {"true": "boolean", "7": "number", '"7"': "string", "[7]": "array", "x": "string"}
        self.append("spelt", 0, [(str(i), event("c", id=i, j=j)) for i, j in enumerate(sent)])
        select = "SELECT id, jsonb_typeof(j) AS kind FROM spelt"
        self.assertIsNone(
            self.sql(f"CREATE MATERIALIZED VIEW kinds AS {select}", dialect="postgres").error)
        self.becomes("SELECT id, kind FROM kinds", list(enumerate(sent.values())))
        self.assertCountEqual([tuple(row.values()) for row in
                               self.sql(select, dialect="postgres").rows], enumerate(sent.values()))

    def test_debezium(self):
        self.debezium("events")
        self.view("notes", "SELECT note, sum(total) AS total FROM events GROUP BY note")
        select = "SELECT note, CAST(total AS TEXT) FROM notes"
        self.append("events", 0, [
            ('{"id":1}', event("r", id=1, note="long", total="12345678901234567.10")),
            ('{"id":2}', {"schema": {}, "payload": event("c", id=2, note="long", total="0.20")}),
            ('{"id":3}', event("c", id=3, note="short", total=1)),
            ('{"id":2}', event("u", id=2, note=UNCHANGED, total="0.21")),
            ('{"id":3}', event("d")), ('{"id":3}', None)])
        self.becomes(select, [("long", "12345678901234567.31")])
        self.append("events", 0, [event("t"), ('{"id":2}', event("c", id=2, note="new", total=2))])
        self.becomes(select, [("new", "2.00")])
        self.until("notes", dead_letters=0)

    def test_debezium_ad_hoc(self):
        def check(wanted):
            for rest in ("ORDER BY id", "WHERE id IN (1, 2, 3, 4) ORDER BY id",
                         "WHERE note LIKE '%' ORDER BY _timestamp DESC, id LIMIT 9"):
                rows = self.rows(f"SELECT id, note FROM toast {rest}")
                self.assertCountEqual([(row["id"], row["note"]) for row in rows], wanted, rest)

        self.debezium("toast")
        self.append("toast", 0, [
            ("1", event("c", id=1, note="a")), ("2", event("c", id=2, note="b")),
            ("3", event("u", id=3, note=UNCHANGED)), ("3", event("d")),
            ("1", event("u", id=1, note="c")), ('{"id":1}', event("u", id=1, note=UNCHANGED)),
            ("2", event("u", id=2, note=UNCHANGED)), ("1", event("u", id=1, note=UNCHANGED))])
        check([(1, "c"), (2, "b")])
        self.append("toast", 0, [event("t")])
        check([])
        self.append("toast", 0, [("4", event("c", id=4, note="d")),
                                 ("4", event("u", id=4, note=UNCHANGED))])
        check([(4, "d")])
        self.append("toast", 0, [("1", event("u", id=1, note=UNCHANGED))])
        self.refused("SELECT note FROM toast ORDER BY id", 400, "REPLICA IDENTITY FULL")
        self.assertEqual(self.rows("SELECT count(*) AS n FROM toast"), [{"n": 2}])

    def test_a_lookup_continues_after_a_truncate_event_among_partitions(self):
        self.debezium("prices", 2)
        self.make_topic(name="asked")
        self.append("prices", 1, [("1", event("c", id=1, note="a"))], 1000)
        self.append("asked", 0, [{"n": 1}])
        self.view("answered", "SELECT n, note FROM asked LEFT JOIN LATEST(prices) p ON p.id = n")
        self.until("answered", records_out=1)
        self.append("prices", 0, [event("t")], 2000)
        self.assertIn("RESUME", self.until("answered", state="paused")["reason"])
        self.rows("ALTER MATERIALIZED VIEW answered RESUME")
        self.append("asked", 0, [{"n": 1}])
        self.becomes("SELECT n, ifnull(note, '') FROM answered", [(1, ""), (1, "a")])

    def test_a_statement_has_taken_effect_when_it_returns(self):
        """With three tasks, some run on another node of a cluster."""
        self.make_topic(3, name="ticks")
        self.make_topic(name="ticked")

        def tick(n):
            for partition in range(3):
                self.append("ticks", partition, [{"n": n}])

        tick(0)
        for n in range(3):
            self.sink("ticked", f"SELECT n, {n} AS version FROM ticks", "parallelism = 3",
                      "keep_old_rows = true")
            if n > 0:
                tick(n)
            self.until("ticked_sink", records_out=3 * n + 3)
        self.rows("ALTER SINK ticked_sink PAUSE")
        tick(3)
        self.sink("ticked", "SELECT n, 3 AS version FROM ticks", "parallelism = 3",
                  "keep_old_rows = true")
        self.rows("ALTER SINK ticked_sink RESUME")
        self.until("ticked_sink", records_out=12)
        self.rows("DROP SINK ticked_sink")
        tick(4)
        self.sink("ticked", "SELECT n, 4 AS version FROM ticks WHERE n = 4")
        self.until("ticked_sink", records_out=3)
        self.becomes("SELECT n, version FROM ticked", [(n, n) for n in range(5) for _ in range(3)])

    def test_a_truncate_event_among_partitions_needs_consent(self):
        self.debezium("parted", 2)
        self.view("remaining", "SELECT id FROM parted")
        self.append("parted", 1, [("1", event("c", id=1))], 1000)
        self.becomes("SELECT id FROM remaining", [(1,)])
        self.append("parted", 0, [("2", event("c", id=2)), event("t")], 2000)
        self.append("parted", 1, [("3", event("c", id=3))], 3000)
        self.assertIn("truncated", self.until("remaining", state="paused")["reason"])
        self.refused("SELECT id FROM parted", 400, "Query a materialized view")
        self.rows("ALTER MATERIALIZED VIEW remaining RESUME")
        self.becomes("SELECT id FROM remaining", [(3,)])

    def test_a_tombstone_that_was_removed_during_a_pause(self):
        self.table("brief", **{"delete.retention.ms": "1", "segment.ms": "1",
                               "min.cleanable.dirty.ratio": "0"})
        self.put("brief", (1, "a", 1), (2, "a", 2))
        self.view("complete", "SELECT id FROM brief WHERE k = 'a'")
        self.until("complete", records_out=2)
        self.pause("complete")
        self.put("brief", 1)
        times = iter(range(2000, 10 ** 9, 1000))

        def is_removed():
            self.append("brief", 0, [("9", {"k": "b"})], next(times))
            return "1" not in dict(self.history("brief"))
        case.eventually(is_removed, continuous.TIMEOUT_S, 0.1)
        self.rows("ALTER MATERIALIZED VIEW complete RESUME")
        self.becomes("SELECT id FROM complete", [(2,)])
        self.assertEqual(self.history("complete")[2:], [("1", None)])

    def test_lost_and_replaced_input(self):
        self.debezium("kept")
        self.append("kept", 0, [("1", event("c", id=1))])
        self.view("keeper", "SELECT id FROM kept")
        self.until("keeper", records_out=1)
        self.pause("keeper")
        self.append("kept", 0, [("2", event("c", id=2)), ("3", event("c", id=3))])
        self.assertEqual(self.raw().delete_records("kept", 0, 2), (2, 0))
        self.rows("ALTER MATERIALIZED VIEW keeper RESUME")
        self.resume_after("keeper", "deleted before the query read them")
        self.becomes("SELECT id FROM keeper", [(1,), (3,)])
        self.raw().delete_topic("kept")
        self.make_topic(name="kept")
        self.append("kept", 0, [("3", event("r", id=3)), ("4", event("r", id=4))])
        self.resume_after("keeper", "created again")
        self.becomes("SELECT id FROM keeper", [(3,), (4,)])
        self.until("keeper", records_out=4)

    def resume_after(self, name, reason):
        case.eventually(lambda: reason in (self.status(name)["reason"] or ""), continuous.TIMEOUT_S,
                        what=lambda: self.status(name))
        self.rows(f"ALTER MATERIALIZED VIEW {name} RESUME")

    def test_a_lookup_in_an_aggregate_counts_every_record(self):
        for name in ("visits", "asks"):
            self.make_topic(name=name)
        self.append("visits", 0, [{"k": "a"}] * 3)
        self.append("asks", 0, [{"k": "a"}])
        self.view("answers", "SELECT t.n FROM asks JOIN (SELECT k, count(*) AS n FROM visits "
                             "GROUP BY k) FOR SYSTEM_TIME AS OF PROCTIME() t ON t.k = asks.k")
        self.becomes("SELECT n FROM answers", [(3,)])

    def test_the_first_result_is_complete(self):
        self.table("shops")
        self.make_topic(name="sales")
        self.put("shops", (1, "a", 0))
        self.view("relay", "SELECT shop FROM sales")
        self.pause("relay")
        self.append("sales", 0, [{"shop": 1}] * 3)
        self.view("sold", "SELECT k, count(shop) AS n FROM shops LEFT JOIN relay ON shop = id "
                          "GROUP BY k")
        self.view("most", "SELECT max(n) AS n FROM sold")
        self.until("sold", records_in=1, backfilling=1, records_out=0)
        self.server.restart(kill=True)
        self.rows("ALTER MATERIALIZED VIEW relay RESUME")
        self.until("most", backfilling=0)
        self.assertEqual(self.history("sold"), [("a", {"k": "a", "n": 3})])
        self.assertEqual(self.history("most"), [("[]", {"n": 3})])


class OutputTest(ChangingCase):
    def test_targets(self):
        self.table("items")
        self.put("items", (1, "a", 5), (2, "b", 6))
        client = self.nats_client()
        client.must("STREAM.CREATE.KV_sums", {"name": "KV_sums", "subjects": ["$KV.sums.>"],
                                              "max_msgs_per_subject": 1})
        for name in ("plain", "encoded", "packed"):
            self.make_topic(name=name)
        self.make_topic(1, {**COMPACT, "nats.subjects": "parts.>"}, "parts")
        select = "SELECT k, sum(v) AS v FROM items GROUP BY k"
        self.refused(f"CREATE SINK s INTO plain AS {select}", 400, "envelope = 'debezium'")
        self.sink("plain", select, "envelope = 'debezium'")
        self.sink("encoded", select, "envelope = 'debezium'", "format = 'avro'")
        self.sink("packed", select, "envelope = 'debezium'", "format = 'protobuf'")
        self.sink("sums", select)
        self.sink("parts", "SELECT 'i' || id AS _key, 'parts.' || k AS _subject, v AS _timestamp, "
                           "json_object('h', k) AS _headers, v FROM items")
        for name in ("encoded", "packed"):
            self.rows(f"CREATE SOURCE {name} (k TEXT PRIMARY KEY, v INT) "
                      "WITH (envelope = 'debezium')")
        self.view("decoded", "SELECT k, v FROM encoded")
        self.view("unpacked", "SELECT _key AS k, v FROM LATEST(KV_sums)")
        for rows, wanted in (((), [("a", 5), ("b", 6)]), ((1, (2, "b", 7)), [("b", 7)])):
            self.put("items", *rows)
            for name in ("decoded", "packed", "unpacked"):
                self.becomes(f"SELECT k, v FROM {name}", wanted)
            self.until("plain_sink", records_out=4 if rows else 2)
        self.assertEqual([(key, value["op"], value["before"], value["after"])
                          for key, value in self.history("plain")[2:]],
                         [("a", "d", {"k": "a", "v": 5}, None),
                          ("b", "u", {"k": "b", "v": 6}, {"k": "b", "v": 7})])
        self.becomes("SELECT _key, _subject, _timestamp, _headers ->> 'h', v FROM LATEST(parts)",
                     [("i2", "parts.b", 7, "b", 7)])
        self.sink("plain", select.replace("sum", "count"), "envelope = 'debezium'",
                  "rebuild = true", "keep_old_rows = true")
        self.until("plain_sink", records_out=5)
        self.assertEqual(self.history("plain")[4][1]["after"], {"k": "b", "v": 1})

    def test_a_row_that_the_target_refuses_deletes_the_previous_one(self):
        self.table("texts")
        self.nats_client().must("STREAM.CREATE.KV_small", {
            "name": "KV_small", "subjects": ["$KV.small.>"], "max_msg_size": 200})
        self.sink("small", "SELECT k FROM texts")
        self.put("texts", (1, "short", 0))
        self.becomes("SELECT _value ->> 'k' FROM LATEST(KV_small)", [("short",)])
        self.put("texts", (1, "long" * 100, 0))
        self.until("small_sink", dead_letters=1)
        self.becomes("SELECT _key FROM LATEST(KV_small)", [])

    def test_rebuilds_between_operators(self):
        self.make_topic(1, COMPACT, "log")
        self.put("log", (1, "a", 1), (2, "b", 2), (1, "a", 3))
        replace = "CREATE OR REPLACE MATERIALIZED VIEW totals WITH (commit = '5ms'{}) AS {}"
        fold = "SELECT k, sum(v) AS v FROM log GROUP BY k"
        chain = fold.replace("log", "LATEST(log)")
        self.view("totals", fold)
        self.until("totals", records_out=2)
        for number, (select, wanted) in enumerate((
                (chain, [("a", 3), ("b", 2)]), (chain + " HAVING sum(v) > 2", [("a", 3)]),
                (chain, [("a", 3), ("b", 2)]), (fold, [("a", 4), ("b", 2)]))):
            self.rows(replace.format(", rebuild = true", select))
            self.becomes("SELECT k, v FROM totals", wanted)
            self.until("totals", records_out=3 + number, backfilling=0)
            if select == chain:
                self.rows(replace.format(", on_error = 'skip'", chain))
                self.refused(replace.format("", chain.replace("AS v", "AS w")), 400, "rebuild")

    def test_a_rebuilt_join_of_streams_repeats_nothing(self):
        self.make_topic(name="pairs")
        self.make_topic(1, COMPACT, "labels")
        self.append("labels", 0, [("x", {"v": 5})])
        self.append("pairs", 0, [{"id": 1}])
        select = ("SELECT {} AS n FROM pairs a "
                  "JOIN pairs b ON a.id = b.id JOIN LATEST(labels) l ON l._key = 'x'")
        self.view("paired", select.format("a.id"))
        self.until("paired", records_out=1)
        self.pause("paired")
        self.rows("CREATE OR REPLACE MATERIALIZED VIEW paired "
                  "WITH (rebuild = true, keep_old_rows = true) AS " + select.format("a.id + l.v"))
        self.append("pairs", 0, [{"id": 2}])
        self.rows("ALTER MATERIALIZED VIEW paired RESUME")
        self.becomes("SELECT n FROM paired", [(1,), (7,)])


class RightsTest(RightsCase):
    @continuous.needs_leat
    def test_a_table_is_read_through_the_mask_of_the_creator(self):
        self.leat("topic", "create", "cards", "-c", "cleanup.policy=compact")
        self.rows("CREATE SOURCE cards (id INT PRIMARY KEY, card TEXT)")
        self.write("cards", [{"id": 1, "card": "4111"}], lambda row: str(row["id"]))
        for operation in ("create", "write"):
            self.leat("acl", "allow", "ana", operation, "--prefix", "seen")
        create = "CREATE MATERIALIZED VIEW seen AS SELECT id, card FROM cards"
        self.as_ana(self.refused, create, 403, "cards")
        self.leat("mask", "create", "cards", "cards", "card=const:x", "key=keep",
                  "--others", "keep")
        self.leat("mask", "allow", "cards", "ana")
        self.as_ana(self.rows, create)
        self.becomes("SELECT id, card FROM seen", [(1, "x")])
        self.leat("acl", "allow", "ana", "read", "--prefix", "cards")
        self.write("cards", [{"id": 2, "card": "4222"}], lambda row: str(row["id"]))
        self.assertIn("mask", self.until("seen", state="paused")["reason"])

    @continuous.needs_leat
    def test_a_json_column_is_read_through_the_mask(self):
        self.leat("topic", "create", "pins")
        create = "CREATE SOURCE pins (pin JSON, doc JSON, copy AS pin, part AS doc -> 'pin')"
        self.assertIsNone(self.sql(create, dialect="postgres").error)
        self.write("pins", [{"pin": "4111", "doc": {"pin": "4111"}}], lambda row: "key")
        self.leat("mask", "create", "pins", "pins", "pin=const:x", "doc.pin=const:x")
        self.leat("mask", "allow", "pins", "ana")

        def check(shown, count):
            select = "SELECT pin::text AS a, copy::text AS b, part::text AS c FROM pins"
            self.assertEqual(self.sql(select, dialect="postgres").rows,
                             [dict.fromkeys("abc", shown)])
            guess = select + """ WHERE pin = '"4111"' OR part = '"4111"'"""
            self.assertEqual(len(self.sql(guess, dialect="postgres").rows), count)

        check('"4111"', 1)
        self.as_ana(check, '"x"', 0)


if __name__ == "__main__":
    unittest.main()

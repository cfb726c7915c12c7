"""The forms of continuous queries: sources, special columns, EXPLAIN, OR REPLACE and watermarks."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import struct
import unittest
import urllib.request

from lib.sql_cases import continuous


class FormsTest(continuous.ContinuousCase):
    def test_declared_types_apply_to_ad_hoc_queries(self):
        self.make_topic(name="loose")
        self.write("loose", [{"n": "7", "r": 1, "s": 5, "b": True, "j": {"x": 1}, "other": 0}])
        self.rows("CREATE SOURCE loose (n INTEGER, r REAL, s TEXT, b BOOLEAN, j JSON)")
        select = "SELECT n, r / 2 AS half, s, b, j FROM loose"
        wanted = [{"n": 7, "half": 0.5, "s": "5", "b": True, "j": {"x": 1}}]
        self.assertEqual(self.rows(select), [{**wanted[0], "b": 1, "j": '{"x": 1}'}])
        self.assertEqual(self.sql("SELECT other FROM loose").status, 400)
        self.rows(f"CREATE MATERIALIZED VIEW strict AS {select}")
        self.until("strict", records_out=1)
        self.assertEqual(json.dumps(self.values("strict")), json.dumps(wanted))
        self.rows("DROP SOURCE loose")
        self.assertEqual(self.rows("SELECT n, other FROM loose"), [{"n": "7", "other": 0}])

    def test_or_replace_keeps_the_state(self):
        self.make_topic(2, name="sales")
        self.rows("CREATE SOURCE sales (k TEXT, v INTEGER)")
        create = ("CREATE OR REPLACE MATERIALIZED VIEW totals WITH (parallelism = {}) AS "
                  "SELECT k, {} AS s FROM sales GROUP BY k")
        self.rows(create.format(2, "sum(v)"))
        self.assertEqual(self.rows("SELECT k, s FROM totals"), [])
        self.write("sales", [{"k": "a", "v": 1}])
        self.until("totals", records_out=1)
        self.assertEqual(self.rows(create.format(2, "sum(v) * 10"))[0]["action"], "replaced")
        self.until("totals", records_out=2)
        self.write("sales", [{"k": "a", "v": 2}])
        self.until("totals", records_in=2, records_out=3)
        self.assertEqual(self.rows("SELECT k, s FROM totals"), [{"k": "a", "s": 30}])
        for changed in (create.format(2, "max(v)"), create.format(3, "sum(v)")):
            self.refused(changed, 400, "Drop the query")

    def test_explain(self):
        self.make_topic(name="clicks")
        self.rows("CREATE SOURCE clicks (ts INTEGER, WATERMARK FOR ts AS ts - INTERVAL '2' SECOND)")
        lines = [row["plan"] for row in self.rows(
            "EXPLAIN CREATE MATERIALIZED VIEW counted AS SELECT window_end, count(*) AS n "
            "FROM TUMBLE(clicks, ts, 10) GROUP BY 1")]
        self.assertEqual(lines[:2], [
            "operator: fold", "stream: clicks, with the time ts and a watermark 2 s behind it"])
        self.assertNotIn("counted", self.topics())

    def test_headers_and_subjects(self):
        self.make_topic(name="plain")
        self.make_topic(name="routed", settings={"nats.subjects": "to.*"})
        client = self.nats_client()
        sid = client.subscribe("to.*")
        client.settle()
        self.write("plain", [{"s": "elsewhere", "n": 1}, {"s": "to.b", "n": 2}])
        self.rows("CREATE SINK routing INTO routed AS SELECT s AS _subject, n, 5000 AS _timestamp, "
                  "json_object('text', 'a\"b', 'number', n) AS _headers FROM plain")
        message = client.next(sid)
        self.assertEqual((message.subject, message.json(), message.header("text")),
                         ("to.b", {"n": 2}, 'a"b'))
        self.until("routing", records_out=1, dead_letters=1)
        (record,) = self.consume("routed")
        self.assertEqual((dict(record.headers())["number"], record.timestamp()[1]), (b"2", 5000))
        client.must("STREAM.CREATE.KEPT", {"name": "KEPT", "subjects": ["kept.*"]})
        self.rows("CREATE SINK keeping INTO KEPT AS SELECT 'kept.' || n AS _subject, n, "
                  "json_object('text', s) AS _headers FROM plain")
        self.until("keeping", records_out=2)
        stored = client.must("STREAM.MSG.GET.KEPT", {"last_by_subj": "kept.2"})["message"]
        self.assertIn(b"\r\ntext: to.b\r\n", base64.b64decode(stored["hdrs"]))

    def test_protobuf(self):
        self.make_topic(name="proto")
        schema = 'syntax = "proto3"; message M { int32 n = 1; string s = 2; }'
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.http_port}/subjects/proto-value/versions",
            json.dumps({"schema": schema, "schemaType": "PROTOBUF"}).encode())
        with urllib.request.urlopen(request) as answer:
            head = struct.pack(">bib", 0, json.load(answer)["id"], 0)
        self.write("proto", [head + b"\x08\x03\x12\x01a", head + b"\x08\x04\x12\x01a"])
        self.rows("CREATE MATERIALIZED VIEW added AS SELECT s, sum(n) AS n FROM proto GROUP BY s")
        self.until("added", records_in=2)
        self.assertEqual(self.rows("SELECT s, n FROM added"), [{"s": "a", "n": 7}])

    def test_a_bucket_as_a_table_and_as_a_stream(self):
        client = self.nats_client()
        client.must("STREAM.CREATE.KV_names", {"name": "KV_names", "subjects": ["$KV.names.>"],
                                               "max_msgs_per_subject": 1})
        self.rows("CREATE MATERIALIZED VIEW puts WITH (commit = '5ms') AS "
                  "SELECT _value FROM KV_names")
        for count, (key, name) in enumerate(zip("abac", ("Ann", "Bo", "Al", "Cy"), strict=True), 1):
            client.request(f"$KV.names.{key}", json.dumps({"name": name}).encode())
            self.until("puts", records_out=count)
        client.request("$KV.names.b", b"", [("KV-Operation", "DEL")])
        self.make_topic(name="calls")
        self.write("calls", [{"who": key} for key in "abc"])
        select = ("SELECT who, name, t._key AS found FROM calls "
                  "LEFT JOIN LATEST(KV_names) t ON who = t._key")
        self.rows(f"CREATE MATERIALIZED VIEW callers AS {select}")
        self.until("callers", records_out=3)
        wanted = [{"who": "a", "name": "Al", "found": "a"},
                  {"who": "b", "name": None, "found": None},
                  {"who": "c", "name": "Cy", "found": "c"}]
        self.assertEqual(self.values("callers"), continuous.in_order(wanted))
        self.assertCountEqual(self.rows(select), wanted)

    def test_an_idle_task_does_not_hold_back_a_view_over_its_view(self):
        self.make_topic(2, name="beats")
        self.rows("CREATE SOURCE beats (ts INTEGER, WATERMARK FOR ts AS ts - 0)")
        self.write("beats", [{"ts": ts} for ts in range(25)], partition=0)
        self.rows("CREATE MATERIALIZED VIEW relay WITH (parallelism = 3, idle = '20ms', "
                  "on_idle = 'advance') AS "
                  "SELECT ts FROM beats")
        self.rows("CREATE MATERIALIZED VIEW tens WITH (idle = 'off') AS "
                  "SELECT window_start, count(*) AS n FROM TUMBLE(relay, ts, 10) GROUP BY 1")
        self.until("tens", records_out=2, watermark=24, dead_letters=0)


if __name__ == "__main__":
    unittest.main()

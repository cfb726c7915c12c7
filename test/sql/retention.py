"""The retention of a topic deletes no row that a sink has just written, and no row of a table."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import re
import subprocess
import time
import unittest

from lib import api
from lib import case
from lib.sql_cases import continuous
from lib.sql_cases import pipelines

DAY_MS = 86400000
DELETE, INVALID_CONFIG = 1, 40
REMEDY = "leat topic config {} retention.ms=-1"


def ago(days):
    return int(time.time() * 1000) - days * DAY_MS


@continuous.needs_leat
class RetentionTest(pipelines.PipelineCase):
    kafka = "transaction.state.log.num.partitions: 1"  # topics keep their records for seven days

    def run_command(self, message):
        """Runs the command that the message names."""
        words = re.search(r"leat (topic config \S+( [\w.]+=[-\w]+)+)", message)[1].split()
        subprocess.run([os.environ["LEAT"], *words], check=True, capture_output=True,
                       env={"LEAT_BOOTSTRAP": self.server.address})

    def accepted_after_its_remedy(self, statement, remedy):
        answer = self.sql(statement)
        self.assertEqual(answer.status, 400, answer.text)
        self.assertIn(remedy, answer.error["message"])
        self.run_command(answer.error["message"])
        case.eventually(lambda: self.sql(statement).status == 200, continuous.TIMEOUT_S)

    def test_a_sink_with_old_windows_is_refused(self):
        self.make_topic(2, name="orders")
        self.make_topic(name="report")
        self.append("orders", 0, [{"ts": ago(n)} for n in range(60, 30, -1)], ago(0))
        self.accepted_after_its_remedy(
            "CREATE SINK daily INTO report WITH (idle = '100ms', on_idle = 'advance') "
            "AS SELECT count(*) AS n "
            "FROM TUMBLE(orders, ts, INTERVAL '1' DAY) GROUP BY window_start",
            REMEDY.format("report"))
        self.becomes("SELECT count(*) FROM report", [(29,)])

    def test_only_the_times_of_the_rows_count(self):
        self.make_topic(settings={"retention.ms": "-1"}, name="history")
        self.append("history", 0, [{"n": 1}], ago(30))
        self.append("history", 0, [{"n": 2}], ago(0))
        self.make_topic(name="plain")
        self.make_topic(settings={"message.timestamp.type": "LogAppendTime"}, name="stamped")
        self.make_topic(settings={"cleanup.policy": "compact"}, name="compacted")
        create = "CREATE SINK {} INTO {} {} AS SELECT 'k' AS _key, n FROM history {}"
        self.refused(create.format("s0", "plain", "", ""), 400, REMEDY.format("plain"))
        self.rows(create.format("s1", "plain", "", "WHERE n > 1"))
        self.rows(create.format("s2", "plain", f"WITH (start = {ago(1)})", ""))
        self.rows(create.format("s3", "stamped", "", ""))
        self.rows(create.format("s4", "compacted", "", ""))
        for name, count in ("s1", 1), ("s2", 1), ("s3", 2), ("s4", 2):
            self.until(name, state="running", records_out=count)

    def test_a_running_sink_pauses_and_loses_nothing(self):
        self.make_topic(settings={"retention.ms": "-1"}, name="events")
        self.make_topic(name="copies")
        self.rows("CREATE SINK copying INTO copies WITH (on_error = 'skip') AS "
                  "SELECT n FROM events")
        for number, days in enumerate((0, 8, 0)):
            self.append("events", 0, [{"n": number}], ago(days))
        reason = self.until("copying", state="paused")["reason"]
        self.assertIn(REMEDY.format("copies"), reason)
        self.run_command(reason)
        self.until("copying", state="running", records_out=3)
        self.becomes("SELECT n FROM copies", [(0,), (1,), (2,)])

    def test_a_table_needs_a_topic_that_keeps_its_rows(self):
        for name, definition, settings, remedy in (
                ("keyed", "(k TEXT PRIMARY KEY)", {}, "retention.ms=-1,"),
                ("captured", "WITH (envelope = 'debezium')", {"retention.bytes": "9999999"},
                 "retention.ms=-1 retention.bytes=-1,"),
                ("both", "(k TEXT PRIMARY KEY)", {"cleanup.policy": "compact,delete"}, "")):
            self.make_topic(settings=settings, name=name)
            self.rows(f"CREATE SOURCE {name} (k TEXT)")
            self.accepted_after_its_remedy(f"CREATE OR REPLACE SOURCE {name} {definition}",
                                           f"leat topic config {name} {remedy}")

    def setting(self, topic, name):
        with api.Client(self.server.port) as kafka:
            return kafka.describe_topic(topic)[name]

    def test_a_table_never_inherits_a_retention(self):
        self.make_topic(settings={"cleanup.policy": "compact"}, name="stock")
        self.rows("CREATE SOURCE stock (k TEXT PRIMARY KEY)")
        case.eventually(lambda: self.setting("stock", "retention.ms") == "-1", continuous.TIMEOUT_S)
        self.view("counted", "SELECT k, count(*) AS n FROM stock GROUP BY k")
        with api.Client(self.server.port) as kafka:
            self.assertEqual(kafka.alter_topic("stock", "cleanup.policy", "compact,delete")[0], 0)
            case.eventually(lambda: "delete" in self.setting("stock", "cleanup.policy"),
                            continuous.TIMEOUT_S)
            for change in (("stock", "retention.ms", None, DELETE),
                           ("counted", "cleanup.policy", "delete"),
                           ("counted", "cleanup.policy", None, DELETE)):
                code, message = kafka.alter_topic(*change)
                self.assertEqual(code, INVALID_CONFIG, change)
                self.assertIn("set retention.ms too", message)
            answer = kafka.ask("AlterConfigs", resources=[{
                "resource_type": 2, "resource_name": "stock",
                "configs": [{"name": "segment.ms", "value": "60000"}]}])
            self.assertEqual(answer["responses"][0]["error_code"], 0)
        case.eventually(lambda: self.setting("stock", "segment.ms") == "60000",
                        continuous.TIMEOUT_S)
        self.assertEqual(self.setting("stock", "retention.ms"), "-1")
        self.run_command("leat topic config counted cleanup.policy=delete retention.ms=5000")

    def test_a_later_default_does_not_reach_a_keyed_source(self):
        self.make_topic(settings={"retention.ms": "-1"}, name="sized")
        self.rows("CREATE SOURCE sized (k TEXT PRIMARY KEY)")
        self.becomes("SELECT value FROM sys.settings WHERE topic = 'sized' "
                     "AND name = 'retention.bytes' AND NOT is_default", [("-1",)])

    def test_a_compacted_table_cannot_grow(self):
        self.make_topic(settings={"cleanup.policy": "compact"}, name="fixed")
        self.rows("CREATE SOURCE fixed (k TEXT PRIMARY KEY)")

        def grow():
            with api.Client(self.server.port) as kafka:
                topic = {"name": "fixed", "count": 3, "assignments": None}
                return kafka.ask("CreatePartitions", topics=[topic], timeout_ms=30000,
                                 validate_only=True)["results"][0]["error_message"] or ""
        case.eventually(lambda: "deleted rows would return" in grow(), continuous.TIMEOUT_S)
        self.rows("DROP SOURCE fixed")
        case.eventually(lambda: not grow(), continuous.TIMEOUT_S)

    def test_a_source_lifts_the_default_retention_of_its_new_topic(self):
        names = [f"again{n}" for n in range(5)]
        for name in names:
            self.make_topic(settings={"retention.ms": "-1"}, name=name)
            self.rows(f"CREATE SOURCE {name} (k TEXT PRIMARY KEY)")
        self.rows("CREATE OR REPLACE SOURCE again1 (k TEXT)")
        with api.Client(self.server.port) as kafka:
            for name in names:
                self.assertEqual(kafka.delete_topic(name), 0)
                chosen = {"retention.ms": "5000"} if name == "again0" else {}
                self.assertEqual(kafka.create_topic(name, settings=chosen)[0], 0)
        expected = ["5000", str(7 * DAY_MS), "-1", "-1", "-1"]
        case.eventually(lambda: [self.setting(name, "retention.ms") for name in names] == expected,
                        continuous.TIMEOUT_S)

    def test_the_max_age_of_a_stream_counts_from_the_write(self):
        client = self.nats_client()
        for name in "AGED", "KV_aged":
            subject = "$KV.aged.>" if name == "KV_aged" else "aged"
            self.assertNotIn(b'"error"', client.request(f"$JS.API.STREAM.CREATE.{name}", json.dumps(
                {"name": name, "subjects": [subject], "max_age": DAY_MS * 10**6})).data)
        self.make_topic(settings={"retention.ms": "-1"}, name="past")
        self.append("past", 0, [{"n": 1}], ago(30))
        start = ago(0)
        self.rows('CREATE SINK aging INTO "AGED" AS SELECT n FROM past')
        self.until("aging", records_out=1)
        self.becomes(f'SELECT n FROM "AGED" WHERE _timestamp >= {start}', [(1,)])
        self.refused('CREATE SOURCE "AGED" (n INT PRIMARY KEY)', 400, "edit AGED --max-age 0")
        self.rows('CREATE SOURCE "KV_aged" (n INT PRIMARY KEY)')

    def test_a_dead_letter_of_an_old_record_gets_its_whole_retention(self):
        self.make_topic(settings={"retention.ms": "-1"}, name="mixed")
        self.view("timed",
                  "SELECT count(*) FROM TUMBLE(mixed, _timestamp, 1) GROUP BY window_start")
        self.rows("ALTER MATERIALIZED VIEW timed PAUSE")
        self.run_command(f"leat topic config timed.dead retention.ms={DAY_MS}")
        self.rows("ALTER MATERIALIZED VIEW timed RESUME")
        start = ago(0)
        self.append("mixed", 0, [{}], start)
        self.until("timed", records_in=1)
        self.append("mixed", 0, [{}], ago(30))
        self.becomes(f'SELECT count(*) FROM "timed.dead" WHERE _timestamp >= {start}', [(1,)])


if __name__ == "__main__":
    unittest.main()

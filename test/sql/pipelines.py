"""Views over views, idle partitions, slow queries and moved keys give complete results."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib import case
from lib.sql_cases import continuous
from lib.sql_cases.pipelines import PipelineCase

END_MS = 10 ** 9


class CompletenessTest(PipelineCase):
    def test_a_lookup_waits_for_the_views_before_it(self):
        self.make_topic(2, name="contacts")
        self.make_topic(name="mails")
        self.view("cleaned", "SELECT id, country FROM contacts")
        self.view("by_id", "SELECT id AS _key, max(country) AS country FROM cleaned GROUP BY id",
                  "parallelism = 2")
        self.until("by_id", backfilling=0)
        self.rows("ALTER MATERIALIZED VIEW cleaned PAUSE")
        for partition in (0, 1):
            self.append("contacts", partition,
                        [{"id": n, "country": "no"} for n in range(partition, 4000, 2)])
        self.append("mails", 0, [{"contact": n} for n in range(0, 4000, 40)])
        self.view("sent", "SELECT c.country FROM mails m JOIN LATEST(by_id) c "
                          "ON c._key = m.contact")
        self.until("sent", state="running", backfilling=1, records_in=0)
        self.server.restart(kill=True)
        self.until("sent", state="running", backfilling=1, records_in=0)
        self.rows("ALTER MATERIALIZED VIEW cleaned RESUME")
        self.assertEqual(self.until("sent", backfilling=0, records_in=100)["records_out"], 100)

        self.rows("ALTER MATERIALIZED VIEW by_id PAUSE")  # only the first wait is for the view
        self.server.restart(kill=True)
        self.append("mails", 0, [{"contact": 1}])
        self.until("sent", backfilling=0, records_out=101)

    def test_a_window_over_a_computed_time_rejects_nothing_of_a_backlog(self):
        def feed(start):
            for partition in range(4):
                self.append("micros", partition, [{"k": n % 7, "us": n * 100000} for n in
                                                  range(start + partition, start + 12000, 4)])
        self.make_topic(4, name="micros")
        feed(0)
        self.view("millis", "SELECT k AS _key, us / 1000 AS ts FROM micros")
        self.view("minutes", "SELECT window_start, count(*) AS n "
                             "FROM TUMBLE(millis, ts, 60000) GROUP BY 1")
        self.assertEqual(self.until("minutes", records_in=12000)["dead_letters"], 0)
        self.rows("ALTER MATERIALIZED VIEW millis PAUSE")
        feed(12000)
        self.append("micros", 0, [{"k": k, "us": END_MS * 1000} for k in range(40)])
        self.rows("ALTER MATERIALIZED VIEW millis RESUME")
        self.assertEqual(self.until("minutes", records_in=24040)["dead_letters"], 0)
        self.becomes("SELECT n, count(*) FROM minutes GROUP BY n", [(600, 40)])


class IdleTest(PipelineCase):
    COUNT = "SELECT window_start, count(*) AS n FROM TUMBLE({}, ts, 200) GROUP BY 1"

    def test_the_clock_closes_a_window_only_on_request(self):
        self.timed("stalls", 1)
        self.append("stalls", 0, [{"ts": 0}])
        self.view("waits", self.COUNT.format("stalls"), "on_idle = 'wait'", "idle = '10ms'")
        self.view("advances", self.COUNT.format("stalls"), "idle = '500ms'", "on_idle = 'advance'")
        self.until("advances", records_out=1)
        self.append("stalls", 0, [{"ts": 1}, {"ts": 200}])
        self.becomes("SELECT n FROM waits", [(2,)])
        self.refused("CREATE MATERIALIZED VIEW v WITH (on_idle = 'go') AS SELECT ts FROM stalls",
                     400, "'wait' or 'advance'")

    def test_the_first_partition_after_a_stall_does_not_overtake_the_others(self):
        self.timed("resumes", 2)
        for partition in (0, 1):
            self.append("resumes", partition, [{"ts": 0}])
        self.view("resumed", self.COUNT.format("resumes"), "on_idle = 'wait'",
                  f"idle = '{int(2000 * case.SLOWER)}ms'")
        self.until("resumed", records_in=2, held_by_topic=None)
        self.append("resumes", 0, [{"ts": 500}])
        self.assertEqual(self.until("resumed", records_in=3)["watermark"], 0)
        self.append("resumes", 1, [{"ts": 1}, {"ts": 500}])
        self.becomes("SELECT n FROM resumed", [(3,)])

    def test_a_paused_view_is_not_idle(self):
        self.timed("held", 1)
        self.append("held", 0, [{"ts": 0}])
        self.view("relay", "SELECT ts + 0 * length(_value) AS ts FROM held")
        self.until("relay", records_out=1)
        self.rows("ALTER MATERIALIZED VIEW relay PAUSE")
        self.view("behind", self.COUNT.format("relay"),
                  "idle = '10ms', on_idle = 'advance'")
        self.until("behind", records_in=1)
        self.view("clock", self.COUNT.format("held").replace("200", "600"),
                  "idle = '10ms', on_idle = 'advance'")
        self.until("clock", records_out=1)
        self.assertEqual(self.status("behind")["records_out"], 0)

    def test_a_record_counts_in_the_hopping_windows_that_are_open(self):
        self.timed("hops", 1)
        self.append("hops", 0, [{"ts": 125}])
        names = {"folded": "count(*)", "kept": "length(group_concat('x', ''))"}
        for name, count in names.items():
            self.view(name, f"SELECT window_start AS w, {count} AS n FROM HOP(hops, ts, 10, 30) "
                            "GROUP BY 1")
            self.until(name, watermark=125)
        self.append("hops", 0, [{"ts": 105}, {"ts": 95}, {"ts": 500}])
        for name in names:
            self.becomes(f"SELECT w, n FROM {name}", [(100, 2), (110, 1), (120, 1)])
            self.until(name, dead_letters=1)


class SlowTest(PipelineCase):
    COUNT = ("(WITH RECURSIVE r(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM r WHERE i <> n) "
             "SELECT count(*) FROM r)")

    def test_endless_records_stop_nothing_else(self):
        for name in ("poison", "live"):
            self.make_topic(name=name)
        self.append("poison", 0, [{"n": -1}])
        for number in range(3):
            self.view(f"endless{number}", f"SELECT {self.COUNT} AS c FROM poison")
        self.append("live", 0, [{"n": 1}])
        self.view("good", "SELECT n FROM live")
        self.until("good", records_out=1)
        self.until("endless0", lag=1)
        self.append("poison", 0, [{"n": 1}] * 5)
        self.until("endless0", lag=6)
        for number in range(3):
            self.rows(f"DROP MATERIALIZED VIEW endless{number}")

    def test_slow_records_are_committed_in_parts(self):
        self.make_topic(name="heavy")
        self.append("heavy", 0, [{"n": 300000}] * 500)
        self.view("counted", f"SELECT {self.COUNT} AS c FROM heavy")
        done = case.eventually(lambda: self.status("counted")["records_out"], continuous.TIMEOUT_S)
        self.assertLess(done, 500)
        self.rows("DROP MATERIALIZED VIEW counted")


class KeysTest(PipelineCase):
    def grow(self, topic, count):
        with self.raw() as client:
            client.create_partitions(topic, count)
        self.becomes(f"SELECT count(*) FROM sys.partitions WHERE topic = '{topic}'", [(count,)])

    def test_a_view_keeps_one_row_for_a_key_when_it_grows(self):
        self.make_topic(name="clicks")
        self.view("totals", "SELECT k, count(*) AS n FROM clicks GROUP BY k")
        clicks = [{"k": f"k{n}"} for n in range(10)]
        self.append("clicks", 0, clicks)
        self.until("totals", records_in=10)
        self.grow("totals", 4)
        self.append("clicks", 0, clicks, timestamp=500)
        self.until("totals", records_in=20)
        self.becomes("SELECT n FROM totals", [(2,)] * 10)

    def test_the_later_timestamp_wins_among_partitions(self):
        self.make_topic(3, name="prices")
        self.make_topic(name="sales")
        for partition, timestamp, key, price in (
                (0, 1, "up", 1), (1, 2, "up", 2), (1, 1, "down", 1), (0, 2, "down", 2),
                (0, 1, "tie", 1), (1, 1, "tie", 2), (2, 9, "same", 1), (2, 1, "same", 2),
                (0, 1, "gone", 1), (1, 2, "gone", None), (2, 1, "gone", 1),
                (0, 1, "back", None), (1, 2, "back", 2), (2, 1, "back", None)):
            self.append("prices", partition, [(key, price and {"price": price})], timestamp)
        self.append("sales", 0, [{"k": k} for k in ("up", "down", "tie", "same", "gone", "back")])
        select = "SELECT k, price FROM sales JOIN LATEST(prices) p ON p._key = k"
        self.view("priced", select)
        self.until("priced", records_in=6)
        for query in (select, "SELECT k, price FROM priced"):
            self.becomes(query, [(k, 2) for k in ("back", "down", "same", "tie", "up")])

    def test_a_number_and_its_text_have_different_keys(self):
        self.make_topic(name="mixed")
        self.view("groups", "SELECT count(*) AS n FROM mixed GROUP BY k")
        self.append("mixed", 0, [{"k": k} for k in (1, "2", "3", 4, 0.5, "01", "[null]", None)])
        self.until("groups", records_in=8)
        for total in (11, 14):
            self.append("mixed", 0, [{"k": k} for k in ("1", 2, "0.5")])
            self.until("groups", records_in=total)
        self.becomes("SELECT CAST(_raw_key AS TEXT) AS k, n FROM groups", [
            ("0.5", 1), ("01", 1), ("1", 1), ("2", 1), ("3", 1), ("4", 1),
            ('["0.5"]', 2), ('["1"]', 2), ('["[null]"]', 1), ("[2]", 2), ("[null]", 1)])
        self.view("medians", "SELECT median(1) AS n FROM mixed GROUP BY k")
        self.becomes("SELECT count(*) AS n FROM medians", [(11,)])


if __name__ == "__main__":
    unittest.main()

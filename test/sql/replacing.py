"""CREATE OR REPLACE keeps or rebuilds the state of a query, and writes only what differs."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import random
import unittest

from lib import case
from lib.sql_cases import continuous
from lib.sql_cases import pipelines

ROUNDS = int(os.environ.get("LEAT_REBUILDS", "3"))
REBUILD = "rebuild = true"
KEEP = "keep_old_rows = true"


class ReplacingCase(pipelines.PipelineCase):
    def statement(self, name, select, *options, into=None):
        what = f"SINK {name} INTO {into}" if into else f"MATERIALIZED VIEW {name}"
        options = ", ".join((continuous.QUICK, "idle = 'off'", *options))
        return f"CREATE OR REPLACE {what} WITH ({options}) AS {select}"

    def define(self, *arguments, **options):
        return self.rows(self.statement(*arguments, **options))[0]


class KeepTest(ReplacingCase):
    def records(self, view):
        return [(record.key().decode(), record.value() and json.loads(record.value()))
                for record in self.consume(view)]

    def test_a_reader_depends_on_the_columns(self):
        self.make_topic(name="money")
        self.rows("CREATE SOURCE money (k TEXT, a DECIMAL(10, 2))")
        select = "SELECT k, a::decimal(10, {}) AS {} FROM money"
        self.define("rounded", select.format(0, "s"))
        self.define("summed", "SELECT sum(s) AS t FROM rounded")
        self.refused(self.statement("rounded", select.format(2, "s")), 400,
                     "summed reads the column s with its present type")
        self.refused(self.statement("summed", "SELECT sum(s) * 2 AS t FROM rounded"), 400,
                     "Add the option rebuild")
        self.assertIn("summed reads the column s, which is NULL",
                      self.define("rounded", select.format(0, "other"), KEEP)["message"])

    def test_a_fold_keeps_its_state_without_its_input(self):
        self.make_topic(name="sales")
        self.append("sales", 0, [{"shop": s, "n": n} for s, n in zip("abbccc", range(1, 7))])
        grouped = "SELECT shop, {} FROM sales GROUP BY shop {}"
        self.define("shops", grouped.format("min(n) AS low, count(*) AS c, sum(n) AS s", ""))
        self.until("shops", records_out=3)
        with self.raw() as client:
            client.delete_records("sales", 0, 6)

        self.define("shops", grouped.format("min(n) AS low, count(*) AS c, sum(n) AS s",
                                            "HAVING count(*) > 1"))
        self.until("shops", records_out=4)
        self.assertEqual(self.records("shops")[3:], [("a", None)])

        self.define("shops", grouped.format("sum(n) / count(*) AS mean", ""))
        self.becomes("SELECT shop, mean FROM shops", [("a", 1), ("b", 2), ("c", 5)])
        self.server.restart(kill=True)
        self.append("sales", 0, [{"shop": "a", "n": 9}])
        self.becomes("SELECT shop, mean FROM shops", [("a", 5), ("b", 2), ("c", 5)])
        self.until("shops", records_in=7, records_out=8)

        removed = grouped.format("min(n) AS low, count(*) AS c, sum(n) AS s", "")
        self.refused(self.statement("shops", removed), 400, "rebuild = true")
        self.refused(self.statement("shops", removed, REBUILD), 400, "start = 'earliest'")
        self.define("shops", removed, REBUILD, "start = 'earliest'")
        self.becomes("SELECT shop, low FROM shops", [("a", 9)])

    def test_an_aggregate_is_known_by_its_value_and_not_by_its_name(self):
        self.make_topic(name="parts")
        self.append("parts", 0, [{"k": "a", "x": 2, "y": 7}])
        select = "SELECT k, sum(x) AS s FROM {} GROUP BY k"
        for source in "parts", "(SELECT * FROM parts)", "(SELECT y, x, k FROM parts)":
            self.define("sums", select.format(source))
            self.becomes("SELECT k, s FROM sums", [("a", 2)])
        self.append("parts", 0, [{"k": "a", "x": 3, "y": 7}])
        self.becomes("SELECT k, s FROM sums", [("a", 5)])
        for source in "(SELECT k, y AS x FROM parts)", "(SELECT y AS k, x FROM parts)":
            self.refused(self.statement("sums", select.format(source)), 400, "rebuild = true")

    def test_the_same_text_is_accepted_after_the_sample_has_changed(self):
        self.make_topic(name="drift")
        self.append("drift", 0, [{"k": "a", "x": 1, "ts": 0}])
        selects = {
            "listed": "SELECT k, length(group_concat(x, '')) AS n FROM drift GROUP BY k",
            "most": "SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY x DESC) "
                    "AS n FROM drift) WHERE n = 1",
            "visits": "SELECT k, count(*) AS n FROM SESSION(drift PARTITION BY k, ts, 1000) "
                      "GROUP BY k, window_start"}
        for name, select in selects.items():
            self.define(name, select)
        self.append("drift", 0, [{"z": 0, "ts": 1, "x": 2, "k": "a"}] * 200)
        for name, select in selects.items():
            self.assertEqual(self.define(name, select)["action"], "replaced")
        self.append("drift", 0, [{"k": "a", "x": 3, "ts": 10**6}])
        self.becomes("SELECT k, n FROM listed", [("a", 202)])
        self.becomes("SELECT k, x FROM most", [("a", 3)])
        self.becomes("SELECT k, n FROM visits", [("a", 201)])

    def test_a_changed_source_without_columns_is_not_taken_for_a_sample(self):
        self.make_topic(name="rekeyed")
        self.append("rekeyed", 0, [{"a": 1, "b": 2}])
        self.rows("CREATE SOURCE rekeyed (PRIMARY KEY (a))")
        select = "SELECT count(*) AS n FROM rekeyed"
        self.define("keys", select)
        self.rows("CREATE OR REPLACE SOURCE rekeyed (PRIMARY KEY (b))")
        self.refused(self.statement("keys", select), 400, "rebuild = true")

    def test_a_rank_writes_the_places_that_differ(self):
        self.make_topic(name="scores")
        self.append("scores", 0, [{"v": n} for n in (5, 30, 20, 10)])
        ranked = ("SELECT {} AS v FROM (SELECT v, row_number() OVER (ORDER BY v DESC) AS n "
                  "FROM scores) WHERE n <= 3")
        self.define("best", ranked.format("v"))
        self.until("best", records_out=3)
        self.define("best", ranked.format("min(v, 20)"))
        self.becomes("SELECT v FROM best", [(10,), (20,), (20,)])
        self.until("best", records_in=4, records_out=4)

    def test_the_tasks_of_a_parallel_view_keep_the_rows_of_each_other(self):
        self.make_topic(2, name="wide")
        self.append("wide", 1, [{"k": n % 8} for n in range(20)])
        counted = "SELECT k, count(*) AS c FROM wide GROUP BY k "
        self.define("counts", counted, "parallelism = 2")
        self.until("counts", records_out=8)
        self.define("counts", counted + "HAVING count(*) > 2", "parallelism = 2")
        self.becomes("SELECT k, c FROM counts", [(k, 3) for k in range(4)])
        self.refused(self.statement("counts", counted, REBUILD), 400, "parallelism")

    def test_another_key_needs_a_rebuild(self):
        self.make_topic(name="keyed")
        self.append("keyed", 0, [{"k": "a"}, {"k": "b"}])
        counted = "SELECT {} AS _key, count(*) AS c FROM keyed GROUP BY k"
        self.define("by_key", counted.format("k"))
        self.until("by_key", records_out=2)
        renamed = counted.format("replace(k, 'b', 'x')")
        self.refused(self.statement("by_key", renamed), 400, "rebuild = true")
        self.refused(self.statement("by_key", "SELECT k FROM keyed", REBUILD), 400, "only appends")
        self.define("by_key", renamed, REBUILD)
        self.until("by_key", backfilling=0, records_out=4)
        self.assertEqual(self.records("by_key")[2:], [("b", None), ("x", {"c": 1})])


class OldRowsTest(ReplacingCase):
    def refused_for_old_rows(self, alternative, *arguments, **options):
        self.refused(self.statement(*arguments, **options), 400, f"{KEEP} to keep them, or "
                     f"{alternative}")

    def test_a_state_that_another_filter_has_computed(self):
        self.make_topic(name="parcels")
        self.append("parcels", 0, [{"k": "a", "v": n} for n in range(1, 5)])
        selects = {
            "counts": "SELECT k, count(*) AS v FROM parcels {} GROUP BY k",
            "least": "SELECT v FROM (SELECT v, row_number() OVER (ORDER BY v) AS n "
                     "FROM parcels {}) WHERE n = 1"}
        for name, select in selects.items():
            self.define(name, select.format(""))
            self.until(name, records_in=4)
            self.refused_for_old_rows(REBUILD, name, select.format("WHERE v > 2"))
            self.define(name, select.format("\n/* the same */"), "on_error = 'skip'")
            self.define(name, select.format("WHERE v > 2"), REBUILD)
        self.becomes("SELECT counts.v AS c, least.v FROM counts, least", [(2, 3)])
        self.define("counts", selects["counts"].format("WHERE v > 9"), KEEP)
        self.append("parcels", 0, [{"k": "a", "v": 9}, {"k": "a", "v": 10}])
        self.becomes("SELECT v FROM counts", [(3,)])

    def test_windows_that_have_been_written(self):
        self.timed("prices", 1)
        self.append("prices", 0, [{"ts": ts, "v": 1} for ts in (0, 1000)])
        summed = "SELECT sum(v) * {} AS s FROM TUMBLE(prices, ts, 1000) GROUP BY window_start"
        self.define("gross", summed.format(191))
        self.until("gross", records_out=1)
        for options in (), (REBUILD,), (REBUILD, "start = 'earliest'"):
            self.refused_for_old_rows("drop the view", "gross", summed.format(119), *options)
        self.assertIn("stay as they are",
                      self.define("gross", summed.format(191), REBUILD)["message"])
        self.define("gross", summed.format(119), KEEP)
        self.append("prices", 0, [{"ts": 2000, "v": 1}])
        self.becomes("SELECT s FROM gross", [(119,), (191,)])

    def test_keys_that_a_sink_has_written(self):
        self.make_topic(name="visits")
        self.make_topic(settings={"cleanup.policy": "compact"}, name="visitors")
        self.append("visits", 0, [{"k": "a"}])
        counted = "SELECT k, count(*) {} AS n FROM visits {} GROUP BY k"
        self.define("counting", counted.format("", ""), into="visitors")
        self.define("counting", counted.format("+ 1", ""), into="visitors")
        for options in (), (REBUILD,):
            self.refused_for_old_rows("drop the sink", "counting",
                                      counted.format("", "WHERE k > 'a'"), *options,
                                      into="visitors")

    def test_the_same_text_over_another_source_or_plain_view(self):
        self.make_topic(name="net")
        source = "CREATE OR REPLACE SOURCE net (v INT, tax AS v * {}, gross AS v + tax{})"
        plain = "CREATE OR REPLACE VIEW taxed AS SELECT gross FROM net WHERE v > {}"
        select = "SELECT gross FROM taxed"
        self.rows(source.format(1, ""))
        self.rows(plain.format(0))
        self.define("billed", select)
        self.rows(source.format(1, ", unused TEXT"))
        self.define("billed", select)
        for change in source.format(2, ""), plain.format(1):
            self.rows(change)
            self.refused_for_old_rows("drop the view", "billed", select)
            self.define("billed", select, KEEP)


class RebuildTest(ReplacingCase):
    def disturb(self, name):
        """Kills the server after some steps of the rebuild, or before the first."""
        wanted = (self.status(name)["records_in"] or 0) + random.randrange(-3000, 12000)
        case.eventually(lambda: (status := self.status(name))["backfilling"] == 0 or
                        (status["records_in"] or 0) >= wanted, continuous.TIMEOUT_S, 0.002)
        self.server.restart(kill=True)

    def test_a_view_gets_only_the_differences_across_kills(self):
        self.make_topic(2, name="facts")
        for partition in (0, 1):
            self.append("facts", partition, [{"k": n, "v": 1} for n in range(5000)])
        summed = "SELECT k, sum(iif(k % 10 = {}, 2, v)) AS s FROM facts GROUP BY k"
        self.define("sums", summed.format(-1))
        self.until("sums", backfilling=0, lag=0)
        for number in range(ROUNDS):
            before = self.status("sums")["records_out"]
            self.define("sums", summed.format(number % 10), REBUILD)
            self.disturb("sums")
            self.until("sums", backfilling=0, records_out=before + (1000 if number else 500))
            self.becomes("SELECT k % 10 AS r, s, count(*) FROM sums GROUP BY 1, 2",
                         [(r, 4 if r == number % 10 else 2, 500) for r in range(10)])

    def test_a_sink_repeats_no_window_across_kills(self):
        self.timed("ticks", 2)
        self.make_topic(name="seconds")
        counted = ("SELECT window_start AS w, count(*) AS c, sum({0}) / count(*) AS version "
                   "FROM TUMBLE(ticks, ts, 1000) GROUP BY window_start")
        self.define("per_second", counted.format(0), into="seconds")
        for number in range(ROUNDS + 1):
            for partition in (0, 1):  # each round leaves half a window open
                self.append("ticks", partition, [{"ts": ts} for ts in range(
                    max(number * 3000 - 500, 0), number * 3000 + 2500)])
            self.until("per_second", backfilling=0, lag=0, records_out=number * 3 + 2)
            self.define("per_second", counted.format(-1), REBUILD, KEEP, into="seconds")
            self.define("per_second", counted.format(number + 1), REBUILD, KEEP, into="seconds")
            self.disturb("per_second")
        self.until("per_second", backfilling=0, dead_letters=0)
        self.assertEqual([json.loads(record.value()) for record in self.consume("seconds")], [
            {"w": w * 1000, "c": 2000, "version": (w + 1) // 3} for w in range(ROUNDS * 3 + 2)])

    def test_records_of_a_pause_are_written_by_the_new_query(self):
        self.make_topic(name="names")
        self.make_topic(name="more")
        self.append("names", 0, [{"n": 1}, {"n": 2}, {"bad": 1}])
        self.append("more", 0, [{"n": 7}])
        self.define("copied",
                    "SELECT n, abs(iif(bad, -9223372036854775807 - 1, 0)) AS z FROM names",
                    "on_error = 'pause'")
        self.until("copied", state="paused", records_out=2)  # in the middle of a batch
        self.define("copied", "SELECT n FROM more UNION ALL SELECT coalesce(n, 3) FROM names",
                    REBUILD, KEEP)
        self.becomes("SELECT n FROM copied", [(1,), (2,), (3,), (7,)])


if __name__ == "__main__":
    unittest.main()

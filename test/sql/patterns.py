"""MATCH_RECOGNIZE, ad hoc and continuously. LEAT_PATTERN_ROUNDS and LEAT_PATTERN_SEED vary it."""
# SPDX-License-Identifier: Apache-2.0
import collections
import json
import os
import random
import unittest

from lib import case
from lib import streaming
from lib.sql_cases import pattern_model
from lib.sql_cases import pipelines

ROUNDS = int(os.environ.get("LEAT_PATTERN_ROUNDS", "20"))
SEED = int(os.environ.get("LEAT_PATTERN_SEED", "1"))
VIEWS_AT_ONCE = 20
WAIT_S = 60 * case.SLOWER
UNPAID = """MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts MEASURES O.ts AS placed, P.ts AS paid
    ONE ROW PER MATCH SHOW TIMEOUT MATCHES AFTER MATCH SKIP PAST LAST ROW
    PATTERN (O X*? P) WITHIN INTERVAL '10 ms' DEFINE O AS v = 1, P AS v = 2)"""


class PatternCase(pipelines.PipelineCase):
    def declare(self, partitions=1, columns="k TEXT, id INTEGER, v INTEGER, ts INTEGER"):
        name = self.make_topic(partitions, name=self.topic_name().replace("-", "_"))
        self.rows(f"CREATE SOURCE {name} ({columns}, WATERMARK FOR ts AS ts)")
        return name

    def add(self, topic, *rows):
        self.append(topic, 0, [{"k": k, "ts": ts, "v": v} for k, ts, v in rows])

    def tuples(self, select, **more):
        answer = self.sql(select, **more)
        self.assertEqual((answer.status, answer.error), (200, None), f"{select}: {answer.text}")
        return [tuple(row.values()) for row in answer.rows]

    def refusal(self, statement):
        answer = self.sql(statement)
        self.assertTrue(answer.status != 200 or answer.error, statement)
        return answer.text


def fitting(rng, rows, count, *, is_ad_hoc):
    """Yields queries with their rows."""
    while count > 0:
        query = pattern_model.Query(rng, is_ad_hoc)
        try:
            expected = query.expected(rows)
        except pattern_model.UnfitError:
            continue
        if is_ad_hoc or query.within:
            count -= 1
            yield query, expected


class RandomTest(PatternCase):
    def test_ad_hoc_queries_equal_a_backtracking_search(self):
        rng, found_count = random.Random(SEED), 0
        for _ in range(0, ROUNDS, 5):
            topic, rows = self.declare(2), pattern_model.random_rows(rng, 40)
            for partition in range(2):
                self.append(topic, partition, rows[partition::2])
            for query, expected in fitting(rng, rows, 50, is_ad_hoc=True):
                self.assertEqual(self.tuples(query.sql(topic)), expected, query.sql(topic))
                found_count += bool(expected)
        self.assertGreater(found_count, 5 * ROUNDS)

    def test_views_equal_that_search_across_kills(self):
        rng = random.Random(SEED)
        for _ in range(0, ROUNDS, VIEWS_AT_ONCE):
            topic, rows = self.declare(2), pattern_model.random_rows(rng, 90)
            views = {f"{topic}_{i}": each
                     for i, each in enumerate(fitting(rng, rows, VIEWS_AT_ONCE, is_ad_hoc=False))}
            for name, (query, _) in views.items():
                self.view(name, query.sql(topic), "idle = 'off'",
                          f"parallelism = {rng.choice([1, 1, 1, 2])}")
            for at in range(0, len(rows), 30):
                for partition in range(2):
                    self.append(topic, partition, rows[at + partition:at + 30:2])
                self.until(rng.choice(list(views)), lag=0)
                self.server.kill()
                self.server.start()
            for partition in range(2):
                self.append(topic, partition, [{"k": "end", "ts": 1000, "id": 0}])
            for name, (query, expected) in views.items():
                self.until(name, watermark=1000, lag=0, dead_letters=0)
                select = f"SELECT k, id, number, label, began, m0, m1, m2 FROM {name}"
                case.eventually(
                    lambda select=select, expected=expected:
                    streaming.bag(self.rows(select)) == collections.Counter(expected),
                    WAIT_S, 0.05, lambda query=query: query.sql("t"))
                self.rows(f"DROP MATERIALIZED VIEW {name}")


class AdHocTest(PatternCase):
    def letters(self, text, clause):
        rows = ", ".join(f"({i}, '{letter}')" for i, letter in enumerate(text))
        return f"SELECT * FROM (VALUES {rows}) t(i, c) MATCH_RECOGNIZE (ORDER BY i {clause}) AS m"

    def test_all_rows_have_the_keys_the_order_the_measures_and_the_other_fields(self):
        topic = self.make_topic(1, name="undeclared")
        self.append(topic, 0, [{"v": 1, "ok": True, "ts": 2, "k": "a", "at": {"city": "Oslo"}}])
        self.assertEqual([list(row.items()) for row in self.rows(
            f"SELECT * FROM {topic} MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts MEASURES "
            "a.at.city AS city, CLASSIFIER() AS c ALL ROWS PER MATCH "
            "PATTERN (a) DEFINE a AS v > :least)", least=0)], [[
                ("k", "a"), ("ts", 2), ("city", "Oslo"), ("c", "A"), ("v", 1),
                ("ok", 1), ("at", '{"city": "Oslo"}')]])
        self.append(topic, 0, [{"v": 0, "ts": 99999, "k": "a"}])
        self.view("marked", f"SELECT * FROM {topic} MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts "
                  "MEASURES A.ok AS fine, A.at AS place, A.at -> 'city' AS city PATTERN (A))",
                  "idle = 'off'")
        self.until("marked", records_out=1)
        self.assertEqual(json.loads(self.consume("marked")[0].value()),
                         {"k": "a", "fine": True, "place": {"city": "Oslo"}, "city": "Oslo"})

    def test_signs_that_are_one_token_in_sql(self):
        for pattern, counts in (("A?|B", [1, 1, 0]), ("A+?B$", [3]), ("^A{1,}/* c */\"B\"?", [3])):
            self.assertEqual(self.tuples(self.letters(
                "aab", f"MEASURES count(*) AS n PATTERN ({pattern}) "
                "DEFINE A AS c = 'a', B AS c = 'b'")), [(n,) for n in counts])

    def test_a_pattern_without_variables_matches_at_every_row(self):
        self.assertEqual(self.tuples(self.letters("ab", "MEASURES MATCH_NUMBER() AS n, "
                                                  "MATCH_ROWTIME(i) AS i PATTERN (())")),
                         [(1, 0), (2, 1)])

    def test_a_pattern_is_a_table_like_any_other(self):
        runs = self.letters("aabaaab", "MEASURES count(A.*) AS n PATTERN (A+ B) DEFINE "
                            "A AS c IN (SELECT 'a'), B AS c > PREV(c) || :more")
        self.rows(f"CREATE VIEW runs AS {runs.replace(':more', repr(''))}")
        for select, expected in (
                (f"WITH r AS ({runs}) SELECT a.n, b.n AS m FROM r a LEFT JOIN r b ON a.n < b.n",
                 [(2, 3), (3, None)]),
                ("WITH r AS (SELECT * FROM runs MATCH_RECOGNIZE (MEASURES sum(n) AS n "
                 "PATTERN (A+))) SELECT * FROM r", [(5,)]),
                ("WITH r AS (SELECT * FROM generate_series(1, 2) MATCH_RECOGNIZE (MEASURES "
                 "sum(value) AS n PATTERN (A+))) SELECT * FROM r", [(3,)]),
                ("SELECT count(*), sum(n) FROM runs", [(2, 5)]),
                ("SELECT value FROM generate_series(1, 4) WHERE EXISTS "
                 "(SELECT 1 FROM runs WHERE n = value)", [(2,), (3,)]),
                ("SELECT * FROM runs MATCH_RECOGNIZE (ORDER BY n DESC MEASURES A.n - B.n AS d "
                 "PATTERN (A B))", [(1,)])):
            self.assertEqual(self.tuples(select, params={"more": ""}), expected)

    def test_types_are_kept_in_both_dialects(self):
        topic = self.declare(columns="price DECIMAL(10, 2), ts TIMESTAMP(6), n INTEGER")
        self.append(topic, 0, [{"price": price, "ts": f"2027-01-01T00:00:0{n}.000001Z", "n": n}
                               for n, price in enumerate(("0.10", "0.20", "0.40", "9", "1"))])
        values = ("sum({0}price) AS s, avg({0}price) AS a, max({0}ts) AS t, sum({0}n) AS i, "
                  "avg({0}n) AS r, timestampdiff(second, min({0}ts), max({0}ts)) AS d")
        select = (f"SELECT * FROM {topic} MATCH_RECOGNIZE (ORDER BY ts MEASURES "
                  f"{values.format('A.')} AFTER MATCH SKIP PAST LAST ROW PATTERN (A{{2,}}) WITHIN "
                  "INTERVAL '3' SECOND DEFINE A AS sum(A.price) <= 0.7)")
        for dialect in ("sqlite", "postgres"):
            expected = self.tuples(f"SELECT {values.format('')} FROM {topic} WHERE n < 3",
                                   dialect=dialect)
            self.assertEqual(self.tuples(select, dialect=dialect), expected)
            self.view(f"typed_{dialect}", select, f"dialect = '{dialect}'", "idle = 'off'")
            self.becomes(f"SELECT s, a, t, i, r, d FROM typed_{dialect}", expected)

    def test_comparisons_convert_as_with_the_columns_of_the_topic(self):
        topic = self.declare()
        self.add(topic, ("10", 0, 7), ("10", 1, 7), ("10", 2, "seven"), ("z", 9, 0))
        for number, (condition, where, times) in enumerate((
                ("A.v = '7'", "1", [1, 2]), ("v = '7' OR PREV(v) = 99", "1", [1]),
                ("10 = A.k AND A.v IN ('7', 'x')", "1", [1, 2]), ("A.v < k", "1", [1, 2]),
                ("A.v BETWEEN '1' AND '10'", "k = 10 AND v = '7'", [1]))):
            select = (f"SELECT t FROM {topic} MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts MEASURES "
                      "B.ts AS t, B.v AS v AFTER MATCH SKIP TO NEXT ROW PATTERN (A B) DEFINE B AS "
                      f"{condition}) WHERE {where}")
            self.assertEqual(self.tuples(select), [(ts,) for ts in times], condition)
            self.view(f"converted_{number}", select, "idle = 'off'")
            self.until(f"converted_{number}", watermark=9)
            self.becomes(f"SELECT t FROM converted_{number}", [(ts,) for ts in times])

    def test_undeclared_times_in_strings_are_times(self):
        topic = self.make_topic(1, name="iso")
        self.append(topic, 0, [{"ts": "2027-01-01T02:00:00+02:00"}, {"ts": "2027-01-01T00:01:00Z"}])
        self.assertEqual(self.tuples(f"SELECT * FROM {topic} MATCH_RECOGNIZE (ORDER BY ts MEASURES "
                                     "B.ts - A.ts AS d PATTERN (A B))"), [(60000,)])

    def test_a_failing_search_does_not_read_its_rows_again(self):
        # Starting at each of these rows would take 4 billion steps.
        self.assertEqual(self.tuples(
            "SELECT count(*) FROM generate_series(1, 900000) MATCH_RECOGNIZE (MEASURES 1 AS one "
            "PATTERN ((A | A A)+ B) DEFINE A AS value % 9000 > 0, B AS value < 0)"), [(0,)])

    def test_limits(self):
        def count(rows, rest):
            return (f"SELECT * FROM generate_series(1, {rows}) MATCH_RECOGNIZE (ORDER BY value "
                    f"MEASURES count(*) AS n {rest})")
        self.assertEqual(self.tuples(count(10000, "PATTERN (A+)")), [(10000,)])
        many = " ".join(f"V{i}" for i in range(65))
        for statement, words in (
                (count(10001, "PATTERN (A+)"), "more than 10,000 rows"),
                (count(99, "PATTERN ((A | B)+ C) DEFINE C AS sum(A.value) < 0"), "1,000 alter"),
                (count(1, "PATTERN ((A{999}){999})"), "too large"),
                (count(1, "PATTERN (((){99999}){99999})"), "too large"),
                (count(1, f"PATTERN ({'(' * 200}A{')' * 200})"), "nested too deeply"),
                (count(1, f"PATTERN ({many})"), "at most 64 variables"),
                (count(1, "PATTERN (A) DEFINE A AS PREV(value, 1001) = 1"), "from 0 to 1,000")):
            self.assertIn(words, self.refusal(statement))
        wide = ", ".join(f"value + {i} AS c{i}" for i in range(250))
        self.assertEqual(self.tuples(count(1, f", {wide} PATTERN (A)")), [(1, *range(1, 251))])

    def test_refusals_name_their_cause(self):
        for clause, words in (
                ("PATTERN (PERMUTE(A, B))", "PERMUTE is not supported"),
                ("PATTERN (A {- B -})", "An exclusion"),
                ("PATTERN (A{3,2})", "upper bound"),
                ("PATTERN (A |)", "expected a variable"),
                ("PATTERN (A) DEFINE B AS 1", "no variable B"),
                ("PATTERN (A) DEFINE A AS 1, a AS 0", "two conditions"),
                ("PATTERN (A) SUBSET A = (A)", "name of its own"),
                ("PATTERN (A B) DEFINE A AS PREV(A.i + B.i)", "same variable"),
                ("PATTERN (A) DEFINE A AS sum(PREV(i))", "value of one row"),
                ("PATTERN (A) DEFINE A AS FINAL LAST(i)", "only in MEASURES"),
                ("PATTERN (A) DEFINE A AS count(DISTINCT i)", "no DISTINCT"),
                ("PATTERN (A) DEFINE A AS RUNNING stddev(i)", "count, sum, avg, min and max"),
                ("PATTERN (A) DEFINE A AS max(c COLLATE NOCASE)", "COLLATE"),
                ("PATTERN (A) DEFINE A AS PREV(i) IN (SELECT 1)", "a subquery"),
                ("PATTERN (A) WITHIN INTERVAL '1' HOUR", "write AFTER MATCH SKIP"),
                ("ONE ROW PER MATCH SHOW TIMEOUT MATCHES PATTERN (A)", "needs WITHIN"),
                ("AFTER MATCH SKIP TO A PATTERN (A B)", "found again"),
                ("AFTER MATCH SKIP TO B PATTERN (A | B)", "no row of the variable")):
            self.assertIn(words, self.refusal(self.letters("ab", f"MEASURES 1 AS n {clause}")))
        self.assertIn("materialized view",
                      self.refusal(f"SELECT * FROM {self.declare()} {UNPAID} EMIT CHANGES"))


class ContinuousTest(PatternCase):
    def letters(self, name):
        return [(dict(letter.headers())["Leat-Reason"], int(dict(letter.headers())["Leat-Offset"]))
                for letter in self.consume(f"{name}.dead")]

    def test_a_timeout_needs_only_the_watermark_and_frees_its_key(self):
        topic = self.declare()
        self.view("unpaid", f"SELECT * FROM {topic} {UNPAID}", "idle = 'off'")
        self.add(topic, ("a", 0, 1), ("b", 0, 1), ("c", 1, 1), ("a", 9, 2), ("z", 9, 0))
        self.assertEqual(self.until("unpaid", watermark=9)["records_out"], 0)
        self.add(topic, ("b", 10, 2))
        self.becomes("SELECT _key, _timestamp, placed, paid FROM unpaid",
                     [("a", 9, 0, 9), ("b", 0, 0, None)])
        self.add(topic, ("c", 9, 2), *[(f"k{n}", 20, 1) for n in range(20000)], ("z", 21, 0))
        full = self.until("unpaid", watermark=21, records_out=3)["state_size"]
        self.add(topic, ("z", 30, 0))
        self.until("unpaid", records_out=20003)
        self.assertLess(self.until("unpaid", lag=0)["state_size"], full / 10)
        self.assertEqual(self.letters("unpaid"), [(b"late", 6)])

    def test_matches_can_be_counted_in_windows(self):
        topic = self.declare()
        self.view("rates", f"SELECT window_start, count(*) AS n FROM TUMBLE((SELECT * FROM {topic} "
                  f"{UNPAID}), placed, 5) GROUP BY window_start", "idle = 'off'")
        for ts in range(30):
            self.add(topic, (f"k{ts}", ts, 1))
        self.becomes("SELECT window_start, n FROM rates", [(0, 5), (5, 5), (10, 5)])
        self.until("rates", lag=0, dead_letters=0)

    def test_a_long_match_is_written_in_several_steps(self):
        topic = self.declare(columns="pad TEXT, v INTEGER, ts INTEGER")
        self.view("whole", f"SELECT * FROM {topic} MATCH_RECOGNIZE (ORDER BY ts MEASURES count(*) "
                  "AS n, FINAL count(*) AS total ALL ROWS PER MATCH PATTERN (A+) "
                  "DEFINE A AS v = 1)", "idle = 'off'")
        self.append(topic, 0, [{"pad": "x" * 400, "v": int(ts <= 10000), "ts": ts}
                               for ts in range(10003)])
        self.becomes("SELECT count(*), count(DISTINCT n), min(total), max(ts - n) FROM whole",
                     [(10000, 10000, 10000, 0)])
        self.assertEqual(self.letters("whole"), [(b"too_large", 0)])

    def test_a_failing_condition_is_one_dead_letter(self):
        topic = self.declare()
        self.view("strict", f"SELECT * FROM {topic} MATCH_RECOGNIZE (ORDER BY ts MEASURES A.ts "
                  "AS a AFTER MATCH SKIP TO NEXT ROW PATTERN (A B+) DEFINE B AS A.v / B.v > 0)",
                  "idle = 'off'", "dialect = 'postgres'")
        self.add(topic, *[("a", ts, v) for ts, v in enumerate((1, 1, 1, 0, 1, 1))])
        self.becomes("SELECT a FROM strict", [(0,), (1,)])
        self.until("strict", watermark=5, dead_letters=1)
        self.assertEqual(self.letters("strict"), [(b"sql_error", 3)])

    def test_warnings_and_refusals(self):
        topic = self.declare()

        def create(name, clause):
            return (f"CREATE MATERIALIZED VIEW {name} AS SELECT * FROM {topic} MATCH_RECOGNIZE ("
                    f"PARTITION BY k {clause})")
        self.assertIn("Add WITHIN", self.sql(create("open", "ORDER BY ts PATTERN (A)")).text)
        self.assertIn("on_idle", json.dumps(self.rows(
            f"CREATE MATERIALIZED VIEW silent AS SELECT * FROM {topic} {UNPAID}")))
        for clause, words in (("ORDER BY ts PATTERN (A $)", "anchors"),
                              ("ORDER BY ts PATTERN (A) DEFINE A AS NEXT(v) > 1", "NEXT works"),
                              ("ORDER BY ts DESC PATTERN (A)", "event time"),
                              ("PATTERN (A)", "event time")):
            self.assertIn(words, self.refusal(create("refused", clause)))


if __name__ == "__main__":
    unittest.main()

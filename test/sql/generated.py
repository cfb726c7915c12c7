"""Generated continuous queries equal the ad-hoc ones, with one task and with four, across kills."""
# SPDX-License-Identifier: Apache-2.0
import collections
import json
import random
import unittest

from lib import batch
from lib import case
from lib import seed
from lib.sql_cases import continuous

SEED = seed.SEED
KILLS_PER_ROUND = 10
DELAY_MS = 20
END_MS = 10 ** 9
PARTITIONS = {"t": 5, "u": 2}


def generate(draw):
    """Returns the SELECTs by name. They name the streams {t} and {u}, and other views likewise."""
    where = draw.choice(("1", "v > 0", "k IS NOT 'a' AND v <> 3"))
    sums = "count(*) AS a, {} AS b, {} AS c".format(
        draw.choice(("sum(v)", "avg(v)", "min(k)")),
        draw.choice(("max(v) - min(v)", "count(DISTINCT v)", "sum(v) FILTER (WHERE v > 5)")))
    money = "count(*) AS a, sum(v::DECIMAL(9, 2)) AS b"
    size, before, after = 10 * draw.randint(2, 9), draw.randrange(30), draw.randrange(30)
    return {
        "pass": f"SELECT id, k, v * 2 AS w, ts FROM {{t}} WHERE ok AND {where}",
        "lookup": "SELECT id, name FROM {t} a LEFT JOIN LATEST(c) ON a.k = c._key",
        "fold": f"SELECT k, {sums} FROM {{t}} WHERE {where} GROUP BY k HAVING a % 3 OR k = 'b'",
        "rank": "SELECT k, v, n FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY v "
                f"{draw.choice(('ASC', 'DESC'))}) AS n FROM {{t}}) WHERE n <= 3",
        "first": "SELECT v FROM (SELECT v, row_number() OVER (PARTITION BY v ORDER BY _offset) "
                 "AS n FROM {u}) WHERE n = 1",
        "tumble": f"SELECT k, window_end AS ended, {sums} FROM TUMBLE({{t}}, ts, {size}) "
                  "GROUP BY k, window_end",
        "hop": f"SELECT name, window_start, {sums} FROM HOP({{u}}, ts, 10, {size}) a "
               "JOIN LATEST(c) ON a.k = c._key GROUP BY name, window_start",
        "both": f"SELECT a.id, b.id AS other FROM TUMBLE({{t}}, ts, {size}) a JOIN "
                f"TUMBLE({{u}}, ts, {size}) b ON a.k = b.k AND a.window_start = b.window_start",
        "session": f"SELECT k, window_start, window_end, {sums} FROM SESSION({{t}} PARTITION BY k, "
                   f"ts, {size // 2}) GROUP BY k, window_start, window_end",
        "span": f"SELECT a.id, b.id AS other, name FROM {{t}} a {draw.choice(('LEFT', 'INNER'))} "
                f"JOIN {{u}} b ON a.k = b.k AND b.ts BETWEEN a.ts - {before} AND a.ts + {after} "
                "LEFT JOIN LATEST(c) ON a.k = c._key",
        "absent": "SELECT a.id FROM {t} a WHERE NOT EXISTS (SELECT 1 FROM {u} b WHERE b.k = a.k "
                  f"AND b.ts > a.ts AND b.ts <= a.ts + {after})",
        "money": f"SELECT k, {money} FROM {{t}} WHERE {where} GROUP BY k",
        "total": f"SELECT {money} FROM {{t}} WHERE {where}",
        "nested": "SELECT k, max(a) AS a, count(*) AS b FROM (SELECT k, v, count(*) AS a FROM {t} "
                  "GROUP BY v, k) GROUP BY k",
        "computed": "SELECT id, name FROM {t} a JOIN LATEST(c) ON upper(a.k) = upper(c._key)",
        "hop_money": f"SELECT name, window_start, {money} FROM HOP({{u}}, ts, 10, {size}) a "
                     "LEFT JOIN LATEST(c) ON a.k = c._key GROUP BY name, window_start",
        "running": "SELECT id, name, s FROM (SELECT *, sum(v) OVER (PARTITION BY k ORDER BY ts, id "
                   "ROWS 2 PRECEDING) AS s FROM {t}) a LEFT JOIN LATEST(c) ON a.k = c._key",
        "outer": "SELECT a.id, b.id AS other FROM {u} b RIGHT JOIN {t} a ON a.k = b.k AND "
                 f"b.ts BETWEEN a.ts - {before} AND a.ts + {after} WHERE a.id NOT NULL",
        "over_pass": "SELECT window_start, sum(w) AS w FROM TUMBLE({pass}, ts, 50) GROUP BY 1",
        "over_tumble": "SELECT k, window_start, sum(a) AS a FROM TUMBLE({tumble}, ended, 500) "
                       "GROUP BY k, window_start",
    }


WINDOWED = {"tumble": "t", "hop": "u", "both": "tu", "session": "t", "span": "tu", "absent": "tu",
            "hop_money": "u", "running": "t", "outer": "tu"}
SINKS = {"stream": "SELECT id, v FROM {t} WHERE v % 2",
         "bucket": "SELECT k AS _key, k, sum(v) AS s FROM {t} WHERE k NOT NULL GROUP BY k"}


class GeneratedTest(continuous.ContinuousCase):
    memory = "256m"

    def append(self, client, topic, partition, values):
        records = [(value.get("key", "").encode(), json.dumps(value).encode(), ())
                   for value in values]
        if records:
            self.assertEqual(client.produce(topic, partition, batch.build(records, 1000))[0], 0)

    def feed(self, count):
        """Writes to each stream. Its copy lacks the records that are late or have no time."""
        with self.raw() as client:
            for topic, partitions in PARTITIONS.items():
                parts = [[] for _ in range(partitions)]
                for number in range(self.fed, self.fed + count):
                    is_ok = number < partitions or self.draw.random() > 0.05
                    ts = (number * 4 - 200 - self.draw.randrange(DELAY_MS) if is_ok
                          else self.draw.choice((None, -5000)))
                    index = number if number < partitions else self.draw.randrange(partitions)
                    parts[index].append(
                        {"id": number, "k": self.draw.choice((None, *"abcdef")), "ts": ts,
                         "v": self.draw.choice((None, *range(-9, 20))), "ok": is_ok})
                for index, values in enumerate(parts):
                    self.append(client, topic, index, values)
                    self.bad[topic] += [(value["id"], "late" if value["ts"] else "no_time")
                                        for value in values if not value["ok"]]
                self.append(client, f"{topic}_kept", 0,
                            [value for values in parts for value in values if value["ok"]])
        self.fed += count

    def create_inputs(self):
        self.make_topic(2, name="c")
        with self.raw() as client:
            self.append(client, "c", 1, [{"key": key, "name": f"n{number % 4}"}
                                         for number, key in enumerate("abcdeab")])
        for topic, partitions in PARTITIONS.items():
            for name, count in ((topic, partitions), (f"{topic}_kept", 1)):
                self.make_topic(count, name=name)
                self.rows(f"CREATE SOURCE {name} (id INTEGER, k TEXT, v INTEGER, ok BOOLEAN, "
                          f"ts INTEGER, WATERMARK FOR ts AS ts - {DELAY_MS})")

    def create_queries(self, selects, tasks):
        """Returns a pair of SELECTs for each query: of its output, and of the expected rows."""
        names = {"t": "t", "u": "u", **{name: f"{name}{tasks}" for name in selects}}
        options = f"WITH (parallelism = {tasks}, idle = 'off', commit = '5ms')"
        pairs = {}
        for name, select in selects.items():
            self.rows(f"CREATE MATERIALIZED VIEW {names[name]} {options} AS "
                      + select.format(**names))
            kept = {"t": "t_kept", "u": "u_kept"} if name in WINDOWED else {}
            pairs[names[name]] = (names[name], select.format(**{**names, **kept}))
        client = self.nats_client()
        client.must(f"STREAM.CREATE.S{tasks}", {"name": f"S{tasks}", "subjects": [f"s{tasks}"]})
        client.must(f"STREAM.CREATE.KV_b{tasks}", {
            "name": f"KV_b{tasks}", "subjects": [f"$KV.b{tasks}.>"], "max_msgs_per_subject": 1})
        for name, target in (("stream", f"S{tasks}"), ("bucket", f"KV_b{tasks}")):
            select = SINKS[name].format(**names)
            self.rows(f"CREATE SINK {name}{tasks} INTO {target} {options} AS {select}")
            pairs[f"{name}{tasks}"] = (target, select.replace("k AS _key, ", ""))
        return pairs

    def crash(self):
        """Kills the server within a step or a restore, and sometimes takes state files away."""
        for _ in range(self.draw.choice((0, 1, 3, 10, 30))):
            self.rows("SELECT count(*) FROM sys.queries")
        self.server.kill()
        for path in sorted((self.server.data / "continuous").glob("*.db")):
            if self.draw.random() < 0.1:
                path.unlink()
        self.server.start()

    def assert_same(self, name, table, select):
        def difference():
            wanted = self.rows(select)
            self.assertTrue(wanted, select)
            columns = ", ".join(f"_value ->> '{column}' AS {column}" for column in wanted[0])
            found, wanted = (collections.Counter(tuple(row.values()) for row in rows)
                             for rows in (self.rows(f"SELECT {columns} FROM {table}"), wanted))
            return [*(found - wanted).items(), "missing:", *(wanted - found).items()]
        self.until(name, state="running", lag=0)
        case.eventually(lambda: difference() == ["missing:"], continuous.TIMEOUT_S, 0.05,
                        what=lambda: f"{select}: {difference()[:20]}: {self.status(name)}")

    def dead_letters(self, name, ids):
        """A late row that has waited for the next step has only its columns, as an array."""
        headers = ", ".join(f"_headers ->> 'Leat-{header}' AS h{header}"
                            for header in ("Topic", "Partition", "Offset", "Reason"))
        for row in self.rows(f"SELECT {headers}, json_type(_value) AS form, _value ->> 'id' AS id "
                             f'FROM "{name}.dead"'):
            topic, partition, offset, reason, form, number = row.values()
            if (reason, form) != ("late", "array"):
                self.assertEqual(number, ids[topic, partition, offset], name)
            yield topic, ids[topic, partition, offset], reason

    def run_round(self, kills):
        self.fed, self.bad = 0, collections.defaultdict(list)
        self.create_inputs()
        self.feed(400)
        selects = generate(self.draw)
        pairs = {**self.create_queries(selects, 1), **self.create_queries(selects, 4)}
        for _ in range(kills):
            self.feed(self.draw.randint(1, 150))
            self.crash()
        with self.raw() as client:  # These records close all windows but their own.
            for topic, partitions in PARTITIONS.items():
                for index in range(partitions):
                    self.append(client, topic, index, [{"ts": END_MS, "ok": False}])
        for name, (table, select) in pairs.items():
            self.assert_same(name, table, select)
        ids = {(topic, str(row["_partition"]), str(row["_offset"])): row["id"]
               for topic in PARTITIONS
               for row in self.rows(f"SELECT _partition, _offset, id FROM {topic} WHERE NOT ok")}
        for name in pairs:
            topics = WINDOWED.get(name[:-1], "")
            self.assertCountEqual(self.dead_letters(name, ids),
                                  [(topic, *bad) for topic in topics for bad in self.bad[topic]],
                                  name)
        for name in ("tumble1", "tumble4"):
            self.until(name, records_in=self.fed + PARTITIONS["t"], dead_letters=len(self.bad["t"]),
                       watermark=END_MS - DELAY_MS, held_by_topic="t",
                       records_out=len(self.rows(pairs[name][1])))

    def test_results_equal_the_ad_hoc_queries(self):
        print(f"LEAT_SEED={SEED}")
        self.draw = random.Random(SEED)
        for done in range(0, continuous.KILLS, KILLS_PER_ROUND):
            if done:
                self.tearDownClass()
                self.setUpClass()
            self.run_round(min(KILLS_PER_ROUND, continuous.KILLS - done))


if __name__ == "__main__":
    unittest.main()

"""One continuous query for each operator and each kind of stage, and its results in Python."""
# SPDX-License-Identifier: Apache-2.0
#
# The samples have these queries, so neither they nor the input may change. A new kind of state gets
# a new query.
import collections
import itertools
import json
import pathlib
import re
import statistics

from lib import batch
from lib import case
from lib.upgrade import secured
from lib.upgrade import views

SQL_WING = pathlib.Path(__file__).parents[3] / "src/sql"
START_MS = views.START_MS
ROUNDS = range(12), range(12, 24), range(24, 36)  # the samples have the first two
CLOSING = 1000  # this order moves the watermark past all others
CITIES = {"a": "Oslo", "b": "Lima"}
SOURCES = (
    "orders (id INTEGER, shop TEXT, ts INTEGER, WATERMARK FOR ts AS ts - INTERVAL '2' SECOND)",
    "prices (shop TEXT, price INTEGER, ts INTEGER, PRIMARY KEY (shop), "
    "WATERMARK FOR ts AS ts - INTERVAL '2' SECOND)")
# A window over this subquery needs a chain.
HALVES = ("(SELECT id, shop, ts FROM orders WHERE id % 2 = 0 UNION ALL "
          "SELECT id, shop, ts FROM orders WHERE id % 2 = 1)")
TUMBLE = "TUMBLE(%s, ts, INTERVAL '10' SECOND)"
SESSION = "SESSION(%s PARTITION BY shop, ts, INTERVAL '4' SECOND)"
PAIRS = ("SELECT a.id, b.id AS earlier FROM orders a %s JOIN orders b ON b.shop = a.shop "
         "AND b.ts BETWEEN a.ts - INTERVAL '4' SECOND AND a.ts - 1")
RANKED = ("(SELECT *, row_number() OVER (PARTITION BY shop ORDER BY id % 7, id) AS n FROM orders) "
          "WHERE n <= 2")
Order = collections.namedtuple("Order", "id shop ts")
Price = collections.namedtuple("Price", "shop price ts")


def orders_of(numbers):
    """A pause after every ninth order ends the sessions."""
    return [Order(n, "abc"[n % 3], START_MS + n * 1000 + n // 9 * 4000) for n in numbers]


def prices_of(orders):
    """The shop c has no price, and d, e and f have no orders."""
    return [Price("abdef"[o.id // 5 % 5], o.id + 1, o.ts) for o in orders if o.id % 5 == 0]


def latest(orders):
    return {p.shop: p.price for p in prices_of(orders)}


def closed(orders):
    return [o for o in orders if o.id != CLOSING]


def groups(orders, keys=lambda o: [o.shop]):
    """Returns the pairs of a key and the ids of its orders."""
    found = collections.defaultdict(list)
    for order in orders:
        for key in keys(order):
            found[key].append(order.id)
    return found.items()


def windows(orders, slide=10_000):
    return groups(closed(orders), lambda o: [(o.shop, o.ts - o.ts % slide - back)
                                             for back in range(0, 10_000, slide)])


def sessions(orders):
    last, starts = {}, {}

    def start(order):
        if order.ts - last.get(order.shop, 0) > 4000:
            starts[order.shop] = order.ts
        last[order.shop] = order.ts
        return [(order.shop, starts[order.shop])]
    return groups(closed(orders), start)


def partners(order, orders):
    return [b.id for b in orders if b.shop == order.shop and 0 < order.ts - b.ts <= 4000]


def ranked(orders):
    return [(shop, each, n) for shop, ids in groups(orders)
            for n, each in enumerate(sorted(ids, key=lambda i: (i % 7, i))[:2], 1)]


def joined(orders, left=False, right=False):
    prices = latest(orders)
    return ([(o.id, prices.get(o.shop)) for o in orders if left or o.shop in prices]
            + [(None, prices[shop]) for shop in prices.keys() - {o.shop for o in orders} if right])


def running(orders):
    return [(ids[i], i + 1, sum(ids[:i + 1]), ids[i - 1] if i else None, ids[0],
             min(ids[max(i - 2, 0):i + 1]))
            for _, ids in groups(closed(orders)) for i in range(len(ids))]


def successive(orders):
    """Returns the pairs of successive orders of a shop, which do not overlap."""
    return [(shop, *pair) for shop, ids in groups(closed(orders))
            for pair in zip(ids[::2], ids[1::2], strict=False)]


def runs(orders):
    """Returns the orders of a shop below 30 as their count and sum, with the next order."""
    return [(shop, len(low), sum(low), ids[len(low)]) for shop, ids in groups(closed(orders))
            if 0 < len(low := [each for each in ids if each < 30]) < len(ids)]


def ninths(orders):
    """An even order is followed by the ninth after it, and the attempts of the others time out."""
    ids = {o.id for o in orders}
    return [(o.shop, o.id, o.id + 9 if o.id % 2 == 0 and o.id + 9 in ids else None)
            for o in closed(orders)]


def best_of_windows(orders):
    totals = sorted((start, sum(ids), shop) for (shop, start), ids in windows(orders))
    return [max(rows)[:2] for _, rows in itertools.groupby(totals, lambda row: row[0])]


# name: (SELECT, a function from all orders to the rows of the view)
QUERIES = {
    "pass_lookup": ("SELECT o.id, s.city FROM orders o JOIN LATEST(shops) s ON s._key = o.shop",
                    lambda orders: [(o.id, CITIES[o.shop]) for o in orders if o.shop in CITIES]),
    "fold_groups": ("SELECT shop, count(*) AS n, count(DISTINCT id % 5) AS kinds, sum(id) AS s, "
                    "avg(id) AS mean, min(id) AS low, max(id) AS high FROM orders GROUP BY shop",
                    lambda orders: [(shop, len(ids), len({i % 5 for i in ids}), sum(ids),
                                     statistics.mean(ids), min(ids), max(ids))
                                    for shop, ids in groups(orders)]),
    "fold_hops": ("SELECT shop, window_start, sum(id) AS s FROM HOP(orders, ts, INTERVAL '5' "
                  "SECOND, INTERVAL '10' SECOND) GROUP BY shop, window_start",
                  lambda orders: [(*key, sum(ids)) for key, ids in windows(orders, 5000)]),
    "fold_parallel": (f"SELECT shop, window_start, sum(id) AS s FROM {TUMBLE % 'orders'} "
                      "GROUP BY shop, window_start",
                      lambda orders: [(*key, sum(ids)) for key, ids in windows(orders)]),
    "rank_best": (f"SELECT shop, id, n FROM {RANKED}", ranked),
    "rank_first": ("SELECT shop, id FROM (SELECT *, row_number() OVER (PARTITION BY shop "
                   "ORDER BY _offset) AS n FROM orders) WHERE n = 1",
                   lambda orders: [(shop, ids[0]) for shop, ids in groups(orders)]),
    "hold_windows": (f"SELECT shop, window_start, median(id) AS m FROM {TUMBLE % 'orders'} "
                     "GROUP BY shop, window_start",
                     lambda orders: [(*key, statistics.median(ids))
                                     for key, ids in windows(orders)]),
    "hold_sessions": (f"SELECT shop, window_start, sum(id) AS s FROM {SESSION % 'orders'} "
                      "GROUP BY shop, window_start",
                      lambda orders: [(*key, sum(ids)) for key, ids in sessions(orders)]),
    "hold_spans": (PAIRS % "",
                   lambda orders: [(a.id, b) for a in orders for b in partners(a, orders)]),
    "aggregate_groups": ("SELECT shop, sum(id::DECIMAL(9, 2) / 4) AS s, var_pop(id) AS v, "
                         "count(DISTINCT id % 5) AS kinds, min(id) AS low FROM orders "
                         "GROUP BY shop",
                         lambda orders: [(shop, sum(ids) / 4, statistics.pvariance(ids),
                                          len({i % 5 for i in ids}), min(ids))
                                         for shop, ids in groups(orders)]),
    "top_windows": ("SELECT window_start, s FROM (SELECT *, row_number() OVER (PARTITION BY "
                    "window_start ORDER BY s DESC) AS n FROM (SELECT shop, window_start, sum(id) "
                    f"AS s FROM {TUMBLE % HALVES} GROUP BY shop, window_start)) WHERE n = 1",
                    best_of_windows),
    "top_keys": (f"SELECT n, sum(id) AS s FROM {RANKED} GROUP BY n",
                 lambda orders: [(n, sum(row[1] for row in ranked(orders) if row[2] == n))
                                 for n in (1, 2)]),
    "top_changing": ("SELECT shop, price FROM prices ORDER BY price LIMIT 2",
                     lambda orders: sorted(latest(orders).items(), key=lambda row: row[1])[:2]),
    "partition_groups": ("SELECT shop, median(id) AS m FROM orders GROUP BY shop",
                         lambda orders: [(shop, statistics.median(ids))
                                         for shop, ids in groups(orders)]),
    "partition_windows": (f"SELECT shop, window_start, median(id) AS m FROM {TUMBLE % HALVES} "
                          "GROUP BY shop, window_start",
                          lambda orders: [(*key, statistics.median(ids))
                                          for key, ids in windows(orders)]),
    "join_inner": ("SELECT a.id, b.id AS other FROM orders a JOIN orders b ON b.id = a.id + 9",
                   lambda orders: [(a.id, b.id) for a in orders for b in orders
                                   if b.id == a.id + 9]),
    "join_right": ("SELECT o.id, p.price FROM orders o RIGHT JOIN prices p ON p.shop = o.shop",
                   lambda orders: joined(orders, right=True)),
    "join_full": ("SELECT o.id, p.price FROM orders o FULL JOIN prices p ON p.shop = o.shop",
                  lambda orders: joined(orders, left=True, right=True)),
    "join_semi_anti": ("SELECT id FROM orders a WHERE EXISTS (SELECT 1 FROM orders b WHERE b.id = "
                       "a.id + 9) AND NOT EXISTS (SELECT 1 FROM orders c WHERE c.id = a.id * 2)",
                       lambda orders: [(o.id,) for o in orders
                                       if o.id + 9 in (ids := {each.id for each in orders})
                                       and o.id * 2 not in ids]),
    "join_span": (PAIRS % "LEFT" + " EMIT IMMEDIATE",
                  lambda orders: [(a.id, b) for a in closed(orders)
                                  for b in partners(a, orders) or [None]]),
    "join_versions": ("SELECT o.id, p.price FROM orders o LEFT JOIN prices FOR SYSTEM_TIME AS OF "
                      "o.ts AS p ON p.shop = o.shop",
                      lambda orders: [(o.id, latest(orders[:i + 1]).get(o.shop))
                                      for i, o in enumerate(closed(orders))]),
    "join_lookup": ("SELECT s.city, median(o.id) AS m FROM orders o JOIN LATEST(shops) s "
                    "ON s._key = o.shop GROUP BY s.city",
                    lambda orders: [(CITIES[shop], statistics.median(ids))
                                    for shop, ids in groups(orders) if shop in CITIES]),
    "over_frames": ("SELECT id, row_number() OVER w AS n, sum(id) OVER w AS s, lag(id) OVER w AS "
                    "earlier, first_value(id) OVER w AS oldest, min(id) OVER (w ROWS 2 PRECEDING) "
                    "AS low FROM orders WINDOW w AS (PARTITION BY shop ORDER BY ts)", running),
    "over_order": ("SELECT id, ts FROM orders ORDER BY ts",
                   lambda orders: [(o.id, o.ts) for o in closed(orders)]),
    "session_union": (f"SELECT id, window_start FROM {SESSION % HALVES}",
                      lambda orders: [(each, start) for (_, start), ids in sessions(orders)
                                      for each in ids]),
}
# A row that changes must be found by its key.
WIDE = "(SELECT shop, max(printf('%300d', price)) AS wide FROM prices GROUP BY shop)"
EXACT = ("SELECT shop, sum(id::DECIMAL(9, 2)) AS s FROM orders GROUP BY shop",
         lambda orders: [(shop, sum(ids)) for shop, ids in groups(orders)])
# Plan version 4 has added keys with the digest of a wide row, and the options of chains.
QUERIES_V4 = {
    "wide_join": (f"SELECT o.id, p.wide + 0 AS price FROM orders o JOIN {WIDE} p USING (shop)",
                  joined),
    "exact_parallel": EXACT,
    "exact_ttl": EXACT,
}
PATTERN = ("SELECT * FROM orders MATCH_RECOGNIZE (PARTITION BY shop ORDER BY ts "
           "MEASURES A.id AS earlier, B.id AS later AFTER MATCH SKIP PAST LAST ROW "
           "PATTERN (A B) %s DEFINE B AS B.id > A.id)")
# Version 0.6 has added the stages that compare rows with the clock and with a pattern.
QUERIES_0_6 = {
    "clock_rows": ("SELECT shop, price FROM prices WHERE ts > now() - INTERVAL '36500' DAY",
                   lambda orders: latest(orders).items()),
    "match_open": (PATTERN % "", successive),
    "match_within": (PATTERN % "WITHIN INTERVAL '1' MINUTE", successive),
    "match_run": ("SELECT * FROM orders MATCH_RECOGNIZE (PARTITION BY shop ORDER BY ts MEASURES "
                  "count(A.*) AS n, sum(A.id) AS total, B.id AS later AFTER MATCH SKIP PAST LAST "
                  "ROW PATTERN (A+ B) DEFINE A AS A.id < 30, B AS B.id >= 30)", runs),
    "match_timeout": ("SELECT * FROM orders MATCH_RECOGNIZE (PARTITION BY shop ORDER BY ts "
                      "MEASURES A.id AS earlier, B.id AS later ONE ROW PER MATCH SHOW TIMEOUT "
                      "MATCHES AFTER MATCH SKIP TO NEXT ROW PATTERN (A OTHER*? B) WITHIN INTERVAL "
                      "'14' SECOND DEFINE B AS A.id % 2 = 0 AND B.id = A.id + 9)", ninths),
}


def statement(name):
    options = ", parallelism = 2" if name.endswith("_parallel") else ""
    options += ", ttl = '1h'" if name.endswith("_ttl") else ""
    return (f"CREATE MATERIALIZED VIEW {name} WITH (idle = 'off', commit = '10ms'{options}) "
            f"AS {QUERIES[name][0]}")


def source_of(path, pattern):
    return re.search(pattern, (SQL_WING / path).read_text(encoding="utf-8"), re.DOTALL)[1]


def kinds_of_state():
    """Yields a pattern for each line of EXPLAIN that names an operator, a stage or its state."""
    def strings(text):
        return re.findall(r'"([^"]+)"', text)

    for phrase in strings(source_of("operator/plan_explain.c", r"texts\[\]\[3\] = (.*?)\};")):
        yield f"(operator|state|waits for): {phrase}$"
    stages = "plan/chain_stage.c"
    for kind in strings(source_of(stages, r"kinds\[\] = (.*?)\};")):
        yield rf"stage \d+: [a-z ]*\b{kind}\b"
    for join in strings(source_of(stages, r"joins\[\] = (.*?)\};")):
        yield rf"stage \d+: {join} join"
    for part in source_of(stages, r"state_of(.*?)default:").split("case PLAN_")[1:]:
        for state in strings(part):
            yield rf"stage \d+: [a-z ]*\b{part.partition(':')[0].lower()} .* state: {state}$"


def unused_kinds(server, statements):
    plans = "\n".join(line for each in statements for line, in server.sql(
        "EXPLAIN " + re.sub(r"VIEW \w+", "VIEW explained", each, count=1)))
    return [each for each in kinds_of_state() if not re.search(f"^{each}", plans, re.MULTILINE)]


def ordered(rows):
    return sorted(([round(value, 6) if isinstance(value, float) else value for value in row]
                   for row in rows), key=lambda row: [(value is None, value) for value in row])


def rows_of(server, name):
    return ordered(json.loads(value).values()
                   for value, in server.sql(f"SELECT _value FROM {name}"))


def expected(name, numbers):
    return ordered(QUERIES[name][1](orders_of(numbers)))


def settle(server):
    def states():
        return server.sql("SELECT name, state, reason, lag FROM sys.queries "
                          "WHERE state <> 'running' OR lag IS NOT 0 OR backfilling")
    case.eventually_equal(states, [], secured.TIMEOUT_S, 0.05)


def send(client, topic, records):
    """Returns the end of the topic."""
    data = batch.build([(key.encode(), json.dumps(value).encode(), ())
                        for key, value in records], START_MS)
    code, offset = client.produce(topic, 0, data)[:2]
    assert code == 0, (topic, code)
    return offset + len(records)


def feed(server, numbers):
    """Deletes the records when the views have read them, so that only the state has them."""
    orders = orders_of(numbers)
    with server.kafka("kate") as client:
        ends = {topic: send(client, topic, [(row.shop, row._asdict()) for row in rows])
                for topic, rows in (("prices", prices_of(orders)), ("orders", orders))}
        settle(server)
        for topic, end in ends.items():
            assert client.delete_records(topic, 0, end)[1] == 0


def define(server, names=QUERIES):
    server.leat("topic", "create", "orders", "prices", "shops", "--partitions", "1")
    with server.kafka("kate") as client:
        send(client, "shops", [(shop, {"city": city}) for shop, city in CITIES.items()])
    for source in SOURCES:
        server.sql(f"CREATE SOURCE {source}")
    for name in names:
        server.sql(statement(name))
    feed(server, ROUNDS[0])


def populate(server):
    define(server)
    server.restart()
    feed(server, ROUNDS[1])

"""Runs the queries of Nexmark continuously, and compares each with its ad-hoc form."""
# SPDX-License-Identifier: Apache-2.0
#
# Nexmark models an online auction. It was designed by Tucker, Tufte, Papadimos and Maier, and
# extended by Apache Beam and by https://github.com/nexmark/nexmark, whose numbers are used here.
# The queries and the generator are written for Leat from the benchmark's description.
#
# q3 and q20 have a time span here, because Leat refuses a join of streams without one. q4, q6 and
# q9 are absent: they join until each auction's own expiry. q21 and q22 need regular expressions and
# a function that splits text.
import random
import unittest

from lib import seed
from lib import streaming

# The events cover two days. They are older than the default retention, which a view must not have.
START_MS = 1_680_047_940_000
END_MS = START_MS + 3_600_000  # the time of the records that close all windows
EVENTS = 1500
PARTITIONS = 2
SOURCES = {
    "person": "id INTEGER, name TEXT, city TEXT, state TEXT",
    "auction": "id INTEGER, item TEXT, seller INTEGER, category INTEGER, reserve INTEGER",
    "bid": "auction INTEGER, bidder INTEGER, price INTEGER, channel TEXT, extra TEXT",
}

DAY = "date(ts / 1000, 'unixepoch')"
MINUTE = "strftime('%H:%M', ts / 1000, 'unixepoch')"
TEN_S = "INTERVAL '10' SECOND"
BANDS = {"all": "", "low": " FILTER (WHERE price < 10000)",
         "middle": " FILTER (WHERE price >= 10000 AND price < 1000000)",
         "high": " FILTER (WHERE price >= 1000000)"}


def by_band(**counts):
    return ", ".join(f"count({argument}){condition} AS {band}_{name}"
                     for name, argument in counts.items() for band, condition in BANDS.items())


STATISTICS = by_band(bids="*", bidders="DISTINCT bidder", auctions="DISTINCT auction")
QUERIES = {
    "q0_pass_through": "SELECT auction, bidder, price, ts, extra FROM bid",
    "q1_currency": "SELECT auction, bidder, price * 0.908 AS euros, ts FROM bid",
    "q2_selection": "SELECT auction, price FROM bid WHERE auction % 7 = 0",
    "q3_local_items": """
        SELECT p.name, p.city, p.state, a.id FROM auction a JOIN person p
          ON p.id = a.seller AND p.ts BETWEEN a.ts - INTERVAL '1' MINUTE AND a.ts
        WHERE a.category = 10 AND p.state IN ('OR', 'ID', 'CA')""",
    "q5_hot_items": f"""
        SELECT window_start, auction, bids FROM (
          SELECT window_start, auction, count(*) AS bids,
                 rank() OVER (PARTITION BY window_start ORDER BY count(*) DESC) AS place
          FROM HOP(bid, ts, INTERVAL '2' SECOND, {TEN_S}) GROUP BY window_start, auction)
        WHERE place = 1""",
    "q7_highest_bid": f"""
        SELECT window_start, auction, bidder, price FROM (
          SELECT *, max(price) OVER (PARTITION BY window_start) AS highest
          FROM TUMBLE(bid, ts, {TEN_S}))
        WHERE price = highest""",
    "q8_new_sellers": f"""
        SELECT DISTINCT p.window_start, p.id, p.name
        FROM TUMBLE(person, ts, {TEN_S}) p JOIN TUMBLE(auction, ts, {TEN_S}) a
          ON a.seller = p.id AND a.window_start = p.window_start""",
    "q10_log": f"SELECT auction, bidder, price, {DAY} AS day, {MINUTE} AS minute FROM bid",
    "q11_sessions": f"""
        SELECT bidder, window_start, window_end, count(*) AS bids
        FROM SESSION(bid PARTITION BY bidder, ts, {TEN_S})
        GROUP BY bidder, window_start, window_end""",
    "q12_arrival_windows": f"""
        SELECT bidder, window_start, count(*) AS bids FROM TUMBLE(arrival, _timestamp, {TEN_S})
        GROUP BY bidder, window_start""",
    "q13_side_input": """
        SELECT b.auction, b.price, s.label FROM bid b JOIN LATEST(side) s
          ON s.id = b.auction % 10""",
    "q14_calculation": """
        SELECT auction, price * 0.908 AS euros,
               CASE WHEN ts / 3600000 % 24 BETWEEN 8 AND 18 THEN 'day'
                    WHEN ts / 3600000 % 24 NOT BETWEEN 7 AND 19 THEN 'night'
                    ELSE 'other' END AS period,
               length(extra) - length(replace(extra, 'c', '')) AS c_count
        FROM bid WHERE price * 0.908 BETWEEN 1000000 AND 50000000""",
    "q15_daily_bids": f"SELECT {DAY} AS day, {STATISTICS} FROM bid GROUP BY {DAY}",
    "q16_channels": f"""
        SELECT channel, {DAY} AS day, max({MINUTE}) AS minute, {STATISTICS}
        FROM bid GROUP BY channel, day""",
    "q17_auctions": f"""
        SELECT auction, {DAY} AS day, {by_band(bids="*")}, min(price) AS lowest,
               max(price) AS highest, avg(price) AS average, sum(price) AS total
        FROM bid GROUP BY auction, day""",
    "q18_last_bid": """
        SELECT auction, bidder, price, ts FROM (
          SELECT *, row_number() OVER (PARTITION BY bidder, auction ORDER BY ts DESC) AS n FROM bid)
        WHERE n = 1""",
    "q19_top_prices": """
        SELECT auction, bidder, price, n FROM (
          SELECT *, row_number() OVER (PARTITION BY auction ORDER BY price DESC, ts) AS n FROM bid)
        WHERE n <= 10""",
    "q20_bids_with_auction": """
        SELECT b.auction, b.bidder, b.price, a.item, a.seller, a.reserve FROM bid b JOIN auction a
          ON a.id = b.auction AND a.ts BETWEEN b.ts - INTERVAL '20' SECOND AND b.ts
        WHERE a.category = 10""",
}


def events(choices):
    """Yields (topic, record). Of 50 events, 1 is a person, 3 are auctions and 46 are bids. Most
    refer to recent people and auctions. Times are unique, and out of order by less than 2 s."""
    def recent(count):
        return max(count - int(choices.expovariate(0.3)), 1)

    people = auctions = 0
    for index in range(EVENTS):
        record = {"ts": START_MS + 101 * index - 100 * choices.randrange(10)}
        if index % 50 == 0:
            people += 1
            yield "person", {**record, "id": people, "name": f"person {people}",
                             "city": f"city {people % 7}", "state": ("OR", "WA", "CA")[people % 3]}
        elif index % 50 <= 3:
            auctions += 1
            yield "auction", {**record, "id": auctions, "item": f"item {auctions}",
                              "seller": recent(people), "category": 10 + auctions % 2,
                              "reserve": choices.randrange(10000)}
        else:
            yield "bid", {**record, "auction": recent(auctions), "bidder": recent(people),
                          "price": int(10 ** choices.uniform(2, 8)),
                          "channel": choices.choice(("web", "app", "phone")),
                          "extra": "".join(choices.choices("abc", k=8))}


class NexmarkTest(streaming.StreamingCase):
    def send_events(self, records):
        for topic in (*SOURCES, "arrival"):
            self.send(topic, [(index % PARTITIONS, record)
                              for index, (kind, record) in enumerate(records)
                              if kind == topic.replace("arrival", "bid")])

    def test_views_equal_the_ad_hoc_queries(self):
        for topic in (*SOURCES, "arrival", "side"):
            self.make_topic(PARTITIONS, {"retention.ms": "-1"}, topic)
        for topic, columns in SOURCES.items():
            self.rows(f"CREATE SOURCE {topic} ({columns}, ts INTEGER, "
                      "WATERMARK FOR ts AS ts - INTERVAL '2' SECOND)")
        self.send("side", [(0, {"id": key, "label": f"{age} {key}"})
                           for age in ("old", "new") for key in range(8)])
        records = list(events(random.Random(seed.SEED)))
        records += [(topic, {"ts": END_MS + index, "price": index})
                    for topic in SOURCES for index in range(PARTITIONS)]
        # The first part is history for the views, and the others arrive while they run.
        self.send_events(records[:EVENTS // 3])
        for name, select in QUERIES.items():
            with self.subTest(name):
                self.create_view(name, select)
        self.send_events(records[EVENTS // 3:EVENTS // 2])
        self.send_events(records[EVENTS // 2:])
        for name, select in QUERIES.items():
            with self.subTest(name):
                closed = [row for row in self.rows(select)
                          if row.get("window_start", 0) < END_MS - 10_000]
                self.assert_view(name, streaming.bag(closed))


if __name__ == "__main__":
    print(f"LEAT_SEED={seed.SEED}")
    unittest.main()

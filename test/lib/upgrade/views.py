"""Writes and reads the samples with continuous queries and masks, plain and encrypted."""
# SPDX-License-Identifier: Apache-2.0
#
# The input of the queries is deleted once they have read it, so their later results are right only
# if their state was loaded. A sample's JSON file has what the release showed before it ended, and
# what the release itself showed after go_on().
import json

from lib import batch
from lib import case
from lib import leatd
from lib.upgrade import make
from lib.upgrade import secured
from lib.upgrade import streams

START_MS = 1_700_000_000_000
ROUND = 12  # records; no window ends with a round
# name: (options, columns that are compared, SELECT)
VIEWS = {
    "totals": ("", "shop, n, kinds, total, low",
               "SELECT shop, count(*) AS n, count(DISTINCT id % 5) AS kinds, sum(id) AS total, "
               "min(id) AS low FROM orders GROUP BY shop"),
    "windows": ("", "shop, window_start, total",
                "SELECT shop, window_start, sum(id) AS total "
                "FROM TUMBLE(orders, ts, INTERVAL '10' SECOND) GROUP BY shop, window_start"),
    "pairs": ("", "id, earlier",
              "SELECT a.id, b.id AS earlier FROM orders a JOIN orders b ON b.shop = a.shop "
              "AND b.ts BETWEEN a.ts - INTERVAL '4' SECOND AND a.ts - 1"),
    "firsts": ("", "shop, id, n",
               "SELECT shop, id, n FROM (SELECT *, row_number() OVER (PARTITION BY shop "
               "ORDER BY id % 7, id) AS n FROM orders) WHERE n <= 2"),
    "divided": (", parallelism = 2", "shop, n",
                "SELECT shop, count(*) AS n FROM orders GROUP BY shop"),
    "cards": ("", "card, n", "SELECT card, count(*) AS n FROM orders GROUP BY card"),
}
RELEASED = tuple(VIEWS)
# Plans of the versions 2 and 3, with state in each kind of stage.
VIEWS |= {
    "exact": ("", "shop, total",
              "SELECT shop, sum(id::DECIMAL(9, 2) / 4) AS total FROM orders GROUP BY shop"),
    "spread": ("", "kinds, shops, total, low",
               "SELECT kinds, count(*) AS shops, sum(total) AS total, min(low) AS low "
               "FROM totals GROUP BY kinds"),
    "leaders": ("", "shop, total", "SELECT shop, total FROM totals ORDER BY total DESC LIMIT 2"),
    "revised": ("", "id, n",
                "SELECT o.id, t.n FROM orders o LEFT JOIN totals t ON t.shop = o.shop"),
    "medians": ("", "shop, middle", "SELECT shop, median(id) AS middle FROM orders GROUP BY shop"),
    "running": ("", "id, total, earlier",
                "SELECT id, sum(id) OVER w AS total, lag(id) OVER w AS earlier FROM orders "
                "WINDOW w AS (PARTITION BY shop ORDER BY ts)"),
    "at_once": ("", "id, earlier", VIEWS["pairs"][2] + " EMIT IMMEDIATE"),
    "visits": ("", "id, window_start",
               "SELECT id, window_start FROM SESSION((SELECT id, ts FROM orders WHERE id % 7 < 5), "
               "ts, INTERVAL '2' SECOND)"),
}
CREATORS = {"cards": "mia"}  # this view reads through a mask


class Server(secured.Server):
    views = RELEASED

    def __init__(self):
        super().__init__()
        (self.folder / "hash.key").write_text("0123456789abcdef" * 2, encoding="ascii")
        self.config = (self.config.replace("kate: k", "kate: k, mia: m")
                       + f'\nmasking {{ hash_key_file: "{self.folder}/hash.key" }}')
        self.encryption = ""

    def sql(self, query, user="admin"):
        status, text = self.http("POST", "/api/v1/sql", {"sql": query}, user)
        assert status == 200, (query, text)
        return [list(json.loads(line).values()) for line in text.splitlines()]

    def mask(self, *arguments):
        return self.leat("mask", *arguments, "--http", f"127.0.0.1:{self.http_port}")


class EncryptedServer(Server):
    """Ciphertext cannot be compressed, so this sample has one query."""

    views = ("totals",)

    def __init__(self):
        super().__init__()
        self.encryption, self.cores = leatd.ENCRYPTION, 1

    def shrink(self):
        make.shrink(self)


class StagedServer(Server):
    views = ("totals", *(name for name in VIEWS if name not in RELEASED))


def order(number):
    return json.dumps({"id": number, "shop": "abc"[number % 3], "ts": START_MS + number * 1000,
                       "card": f"411111111111111{number % 2}", "email": f"{number}@example.org"})


def has_followed(server, count):
    """The views over totals commit after it."""
    return server.sql(
        "SELECT (SELECT count(*) FROM revised WHERE n = (SELECT min(n) FROM totals)), "
        "(SELECT sum(total) FROM spread), "
        "(SELECT max(total) FROM leaders) = (SELECT max(total) FROM totals)"
    ) == [[count, sum(range(count)), 1]]


def settle(server, count):
    """Waits until each view has committed the results of `count` records."""
    def is_settled():
        states = server.sql("SELECT state, lag FROM sys.queries WHERE kind = 'view'")
        return (states == [["running", 0]] * len(server.views)
                and all(server.sql(f"SELECT sum(n) FROM {name}") == [[count]]
                        for name in {"totals", "divided", "cards"} & {*server.views})
                and ("revised" not in server.views or has_followed(server, count)))
    case.eventually(is_settled, secured.TIMEOUT_S, 0.05,
                    lambda: server.sql("SELECT name, state, reason, lag FROM sys.queries"))


def feed(server, turn):
    """Sends one round of orders, and deletes them when the views have read them."""
    numbers = range(turn * ROUND, (turn + 1) * ROUND)
    with server.kafka("kate") as client:
        data = batch.build([(None, order(number).encode(), ()) for number in numbers], START_MS)
        assert client.produce("orders", 0, data)[0] == 0
        settle(server, numbers.stop)
        assert client.delete_records("orders", 0, numbers.stop)[1] == 0
    with server.nats("admin") as client:
        assert client.request("paid", order(turn)).json()["seq"] == turn + 1


def populate(server):
    server.leat("topic", "create", "orders", "copies", "--partitions", "1")
    with server.nats("admin") as client:
        client.must("STREAM.CREATE.paid", {"name": "paid", "subjects": ["paid"]})
    server.mask("create", "support", "orders", "card=last:4", "email=null",
                "--others", "keep", "--unchecked")
    server.mask("create", "billing", "--prefix", "pai", "--others", "null", "id=keep",
                "email=hash", "card=const:none", "key=keep")
    for name in ("support", "billing"):
        server.mask("allow", name, "mia")
    server.leat("acl", "allow", "mia", "all", "--prefix", "cards")
    server.sql("CREATE SOURCE orders (id INTEGER, shop TEXT, card TEXT, ts INTEGER, "
               "WATERMARK FOR ts AS ts - INTERVAL '2' SECOND)")
    for name in server.views:
        options, _, select = VIEWS[name]
        server.sql(f"CREATE MATERIALIZED VIEW {name} WITH (idle = 'off'{options}) AS {select}",
                   CREATORS.get(name, "admin"))
    server.sql("CREATE SINK copying INTO copies AS SELECT * FROM paid")
    server.sql("ALTER SINK copying PAUSE")
    feed(server, 0)
    server.restart()
    feed(server, 1)
    with server.nats("admin") as client:
        streams.consume(client, "paid", "half", streams.CONSUMERS["half"], 2)


def go_on(server):
    feed(server, 2)
    server.sql("ALTER SINK copying RESUME")
    case.eventually_equal(lambda: server.sql("SELECT count(*) FROM copies"), [[3]],
                          secured.TIMEOUT_S, 0.05)


def see(server):
    settle(server, server.sql("SELECT sum(n) FROM totals")[0][0])
    return {"views": {name: sorted(server.sql(f"SELECT {VIEWS[name][1]} FROM {name}"))
                      for name in server.views},
            "queries": server.sql("SELECT name, statement, creator, created, reason IS 'A user "
                                  "paused the query.' FROM sys.queries ORDER BY name"),
            "sources": server.sql("SELECT name, statement FROM sys.sources"),
            "copies": [value for value, in server.sql("SELECT _value FROM copies")],
            "masked": server.leat("consume", "paid", "-e", user="mia"),
            "streams": {name: {**each, "messages": None, "state": each["state"]["messages"]}
                        for name, each in streams.see_by(server.nats("admin")).items()}}


def write(name, kind):
    make.write(name, populate, see, kind)
    for end in ("stopped", "killed"):
        path, server = make.FOLDER / f"{name}-{end}.json", kind()
        try:
            make.unpack(server, path.stem)
            go_on(server.start())
            both = {"before": json.loads(path.read_text(encoding="utf-8")), "after": see(server)}
        finally:
            server.close()
        path.write_text(json.dumps(both, sort_keys=True) + "\n", encoding="utf-8")

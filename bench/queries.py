"""Benchmarks a producer while a query reads another topic, and lookups by key."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import pathlib
import random
import sys
import threading
import time

# No record contains this string, so every record is read and compared.
QUERY = "SELECT count(*) AS found FROM old WHERE _value LIKE '%no record has this%'"
OLD_BATCHES = 1 << 14  # 256 MiB


class Reader(threading.Thread):
    """Repeats the query as soon as the response arrives."""

    def __init__(self, port):
        super().__init__(daemon=True)
        self.port = port
        self.is_over = False
        self.began = threading.Event()
        self.records = 0
        self.fault = None

    def run(self):
        try:
            while not self.is_over:
                client = http.client.HTTPConnection("127.0.0.1", self.port, timeout=300)
                client.request("POST", "/api/v1/sql", json.dumps({"sql": QUERY, "stats": True}))
                self.began.set()
                answer = client.getresponse().read().decode()
                self.records += json.loads(answer.splitlines()[-1])["@end"]["records"]
                client.close()
        except (OSError, ValueError, KeyError, http.client.HTTPException) as fault:
            if not self.is_over:
                self.fault = fault
        self.began.set()


class Beside:
    """The same producer without a query (quiet) and with one."""

    shape = {"record_bytes": 100, "batch_bytes": 16 << 10, "in_flight": 5}

    def __init__(self, metrics):
        self.metrics = metrics

    def measure(self, bench):
        return {side: self.side(bench, side == "leatd")
                for side in (("quiet", "leatd") if bench.has_leatd else ())}

    def side(self, bench, has_query):
        bench.fresh_data()
        port = bench.nats_port
        config = bench.folder / "http.conf"
        config.write_text(f'http: "127.0.0.1:{port}"\n', encoding="utf-8")
        server, _ = bench.start(
            [bench.leatd_path, "--config", config, "--data", str(bench.folder / "data"),
             "--listen", f"127.0.0.1:{bench.port}", "--cores", "1"], True)
        bench.generate(server, topic="old", **self.shape, count=OLD_BATCHES, seconds=0)
        reader = Reader(port)
        if has_query:
            reader.start()
            reader.began.wait()
        out = bench.generate(server, **self.shape, seconds=bench.arguments.seconds, warm=8000)[0]
        reader.is_over = True
        if reader.fault:
            raise bench.failed(f"the query failed: {reader.fault!r}")
        server.stop()
        return out


def rows(metrics):
    return {"produce-16k-5-sql": ("100 B records, 16 KiB batches, 5 in flight; quiet: no query; "
                                  "leatd: a query reads another topic meanwhile",
                                  Beside(metrics))}


def lookups(key_count=1_000_000, repeats=1000):
    """Prints the times of lookups over HTTP in a view with key_count keys in four partitions.

    Run it as: LEATD=path/to/leatd python3 bench/queries.py [KEYS]
    """
    sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "test"))
    import confluent_kafka
    from confluent_kafka import admin

    from lib import case
    from lib import leatd

    port = leatd.free_port()
    server = leatd.Server(config=f'http: "127.0.0.1:{port}"', memory="512mib")
    client = http.client.HTTPConnection("127.0.0.1", port, timeout=300)

    def ask(sql, **params):
        began = time.perf_counter()
        client.request("POST", "/api/v1/sql",
                       json.dumps({"sql": sql, "params": params, "stats": True}))
        text = client.getresponse().read().decode()
        return (time.perf_counter() - began) * 1000, [json.loads(x) for x in text.splitlines()]

    try:
        server.start()
        administrator = admin.AdminClient(case.connect(server.address))
        administrator.create_topics([admin.NewTopic("t", 4, 1)])["t"].result()
        producer = confluent_kafka.Producer({**case.connect(server.address),
                                             "queue.buffering.max.messages": 0})
        for n in range(key_count):
            producer.produce("t", f'{{"k":"k{n}"}}')
        producer.flush()
        ask("CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM t GROUP BY k")
        case.eventually(lambda: ask("SELECT count(*) AS n FROM sys.queries WHERE records_out >= :n",
                                    n=key_count)[1][1]["n"], 600, 0.5)
        for column in ("_key", "k"):
            times = []
            for _ in range(repeats + 1):
                key = f"k{random.randrange(key_count)}"
                spent_ms, lines = ask(f"SELECT k, n FROM v WHERE {column} = :k", k=key)
                assert lines[1:-1] == [{"k": key, "n": 1}], lines
                times.append(spent_ms)
            first, rest, end = times[0], sorted(times[1:]), lines[-1]["@end"]
            print(f"{column}: first {first:.0f} ms, median {rest[repeats // 2]:.2f} ms, p99 "
                  f"{rest[repeats * 99 // 100]:.2f} ms; the last read {end['records']} record "
                  f"in {end['bytes']} bytes")
    finally:
        server.close()


if __name__ == "__main__":
    lookups(*map(int, sys.argv[1:]))

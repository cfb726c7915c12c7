"""Runs the queries of streaming.py in leatd, in Flink and in Kafka Streams."""
# SPDX-License-Identifier: Apache-2.0
#
# A query reads the topics PREFIX_orders, PREFIX_payments and PREFIX_customers, and writes
# PREFIX_out. The broker is always leatd.
import http.client
import json
import os
import pathlib
import subprocess
from typing import Any

import kafka
import results

FLINK_VERSION = "2.2.1"
MEMORY_MIB = 2048  # the heap of a peer, and the setting memory of leatd
# The parallel collector needs the least CPU. Compiler threads must not exit, because their CPU time
# is subtracted.
JAVA = ["java", f"-Xms{MEMORY_MIB}m", f"-Xmx{MEMORY_MIB}m", "-XX:+UseParallelGC",
        "-XX:-UseDynamicNumberOfCompilerThreads"]
# The columns of the output, and the query. Flink's name for the event time differs.
QUERIES = {
    "filter": ("id BIGINT, shop STRING, total BIGINT",
               "SELECT id, shop, total FROM {prefix}_orders WHERE total > 900"),
    "sum": ("shop STRING, total BIGINT",
            "SELECT shop, sum(total) AS total FROM TABLE(TUMBLE(TABLE {prefix}_orders, "
            "DESCRIPTOR({ts}), INTERVAL '1' MINUTE)) GROUP BY shop, window_start, window_end"),
    "join": ("id BIGINT, total BIGINT, paid BIGINT",
             "SELECT o.id, o.total, p.total AS paid FROM {prefix}_orders o "
             "JOIN {prefix}_payments p ON p.id = o.id "
             "AND p.{ts} BETWEEN o.{ts} AND o.{ts} + INTERVAL '10' SECOND"),
    "pattern": ("id BIGINT, low BIGINT, high BIGINT",
                "SELECT * FROM {prefix}_orders MATCH_RECOGNIZE (PARTITION BY id ORDER BY {ts} "
                "MEASURES sum(L.total) AS low, H.total AS high AFTER MATCH SKIP PAST LAST ROW "
                "PATTERN (L{{3}} H) WITHIN INTERVAL '1' MINUTE "
                "DEFINE L AS L.total <= 500, H AS H.total > LAST(L.total) + 500)"),
    "tables": ("id BIGINT, ts BIGINT, shop STRING, moved BIGINT, total BIGINT",
               "SELECT o.id, o.ts, o.shop, c.ts AS moved, c.total FROM {prefix}_orders o "
               "JOIN {prefix}_customers c ON c.id = o.buyer"),
}
INPUTS = ("orders", "payments")
TABLES = ("orders", "customers")


def flink_path(build: pathlib.Path) -> pathlib.Path:
    return kafka.jars_path(build).with_name(f"flink-{FLINK_VERSION}")


def fetch_flink(build: pathlib.Path) -> bool:
    return subprocess.run(
        [results.ROOT / "tools/jars/flink", flink_path(build).parent], stdout=subprocess.DEVNULL,
        check=False).returncode == 0


class Leat:
    """A new leatd with its default cores. Its queries commit at their default interval."""

    name = "leatd"

    def __init__(self, bench: Any, memory_mib: int = MEMORY_MIB) -> None:
        self.bench = bench
        data = bench.fresh_data()
        config = bench.folder / "http.conf"
        config.write_text(f'http: "127.0.0.1:{bench.link_port}"\nmemory: {memory_mib}mib\n',
                          encoding="utf-8")
        self.server, _ = bench.start(
            [bench.leatd_path, "--config", config, "--data", data, "--listen",
             f"127.0.0.1:{bench.port}", "--nats-listen", "none"], pinned=False)

    def sql(self, statement: str) -> list[Any]:
        client = http.client.HTTPConnection("127.0.0.1", self.bench.link_port, timeout=60)
        try:
            client.request("POST", "/api/v1/sql", json.dumps({"sql": statement}))
            response = client.getresponse()
            text = response.read().decode()
        finally:
            client.close()
        if response.status != 200:
            raise self.bench.failed(f"{statement}: {text}")
        return [json.loads(line) for line in text.splitlines()]

    def start(self, query: str, prefix: str, _commit_ms: int = 0) -> None:
        topics, rest = (TABLES, "buyer INTEGER, PRIMARY KEY (id)") if query == "tables" else (
            INPUTS, "WATERMARK FOR ts AS ts - INTERVAL '1' SECOND")
        for topic in topics:
            self.sql(f"CREATE SOURCE IF NOT EXISTS {prefix}_{topic} (ts INTEGER, id INTEGER, "
                     f"shop TEXT, total INTEGER, {rest})")
        self.sql(f"CREATE SINK running INTO {prefix}_out WITH (idle = 'off') AS "
                 + QUERIES[query][1].format(prefix=prefix, ts="ts"))

    def stop(self) -> None:
        self.sql("DROP SINK running")


class Jvm:
    """A Java program that takes commands from a pipe, and so stays warm from query to query."""

    def __init__(self, bench: Any, jars: pathlib.Path, source: str) -> None:
        self.bench, self.address = bench, f"127.0.0.1:{bench.port}"
        path = bench.folder / "commands"
        path.unlink(missing_ok=True)
        os.mkfifo(path)
        self.pipe = path.open("r+b", buffering=0)  # does not wait for the reader
        self.server = bench.launch([*JAVA, f"-Djava.io.tmpdir={bench.folder}", "-cp", f"{jars}/*",
                                    results.ROOT / source, path], pinned=False)

    def send(self, *lines: str) -> None:
        self.pipe.write("".join(f"{line}\n" for line in lines).encode())

    def stop(self) -> None:
        self.send("STOP")


class Flink(Jvm):
    name = "flink"

    def __init__(self, bench: Any) -> None:
        super().__init__(bench, flink_path(bench.arguments.build), "test/compat/FlinkSql.java")
        # One task keeps the changes in order, so the sink needs no copy of the result.
        self.send("SET pipeline.object-reuse true", "SET table.exec.sink.upsert-materialize NONE",
                  f"SET execution.checkpointing.dir file://{bench.folder}/checkpoints")

    def table(self, topic: str, columns: str, options: str) -> str:
        connector = ("'upsert-kafka', 'key.format' = 'json', 'value.format' = 'json'"
                     if "PRIMARY KEY" in columns else "'kafka', 'format' = 'json'")
        return (f"CREATE TABLE {topic} ({columns}) WITH ('connector' = {connector}, "
                f"'topic' = '{topic}', 'properties.bootstrap.servers' = '{self.address}', "
                f"{options})")

    def start(self, query: str, prefix: str, commit_ms: int) -> None:
        output, select = QUERIES[query]
        columns = "id BIGINT, shop STRING, total BIGINT"
        topics, start, buffer = INPUTS, "'scan.startup.mode' = 'earliest-offset', ", ""
        if query == "tables":
            key = ", PRIMARY KEY (id) NOT ENFORCED"
            topics, start, output = TABLES, "", output + key
            columns += ", ts BIGINT, buyer BIGINT" + key
            # Like Leat, the sink then writes only the last change of a key in each transaction.
            buffer = ("'sink.buffer-flush.max-rows' = '100000', "
                      f"'sink.buffer-flush.interval' = '{commit_ms} ms', ")
        elif query != "filter":
            columns += (", ts BIGINT, event_time AS TO_TIMESTAMP_LTZ(ts, 3), "
                        "WATERMARK FOR event_time AS event_time - INTERVAL '1' SECOND")
        self.send(
            f"SET execution.checkpointing.interval {commit_ms} ms",
            *(self.table(f"{prefix}_{topic}", columns,
                         start + "'properties.isolation.level' = 'read_committed'")
              for topic in topics),
            self.table(f"{prefix}_out", output,
                       buffer + "'sink.delivery-guarantee' = 'exactly-once', "
                       f"'sink.transactional-id-prefix' = '{prefix}', "
                       "'properties.transaction.timeout.ms' = '600000'"),
            f"INSERT INTO {prefix}_out " + select.format(prefix=prefix, ts="event_time"), "START")


class Streams(Jvm):
    name = "streams"

    def __init__(self, bench: Any) -> None:
        super().__init__(bench, kafka.jars_path(bench.arguments.build), "bench/StreamsJobs.java")

    def start(self, query: str, prefix: str, commit_ms: int) -> None:
        self.send(f"START {query} {prefix} {self.address} {commit_ms}")

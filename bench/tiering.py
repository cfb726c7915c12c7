"""Tiered storage and Iceberg tables, against the mock bucket of the tests."""
# SPDX-License-Identifier: Apache-2.0
import bisect
import contextlib
import json
import os
import random
import struct
import sys
import time
import types
import urllib.request
from typing import Any

import edge
import results

sys.path.append(str(results.ROOT / "test"))
from lib import batch
from lib import bucket
from lib import iceberg
from lib import raw

MIB = 1 << 20
TOPIC = "bench"
TIERED = {"remote.storage.enable": "true", "retention.ms": "-1"}
DELAY_S = 0.05
READ_BYTES, SEGMENT_BYTES = 512 * MIB, 128 * MIB
OBJECTS = 100_000
TABLE_BATCHES, BATCH_RECORDS, PASSES = 20, 1000, 100
EARLIEST, LATEST = -2, -1
CITIES = ("Berlin", "Lagos", "Lima", "Osaka", "Oslo", "Perth", "Quito", "Toronto")
Figures = dict[str, dict[str, float]]


def start(bench: Any, store: bucket.Bucket, *options: str, topic: str = "-") -> tuple[Any, Any]:
    config = bench.folder / "bucket.conf"
    config.write_text(f'http: "127.0.0.1:{bench.nats_port}"\nmemory: 1GB\n{store.config()}')
    return bench.start([bench.leatd_path, "--config", config, "--data", bench.folder / "data",
                        "--listen", f"127.0.0.1:{bench.port}", "--cores", "1", *options], True,
                       topic=topic)


def create(bench: Any, settings: dict[str, str]) -> None:
    with raw.Client(bench.port) as client:
        code, message = client.create_topic(TOPIC, 1, settings)
    if code:
        raise bench.failed(f"the topic is refused: {message}")


def offset(bench: Any, timestamp: int) -> int:
    with raw.Client(bench.port) as client:
        return client.list_offset(TOPIC, 0, timestamp)[2]


def has_left(bench: Any) -> bool:
    """Whether all records are only in the bucket. The disk then has no segment with data."""
    with contextlib.suppress(FileNotFoundError):
        return not any(each.stat().st_size for each in bench.folder.glob("data/logs/*/*.log"))
    return False


def logs(store: bucket.Bucket) -> list[str]:
    return [key for key in list(store.objects) if key.endswith(".v2")]


class Read:
    """The mock's share of a CPU shows whether it is the limit."""

    metrics = (("mb_s", "MB/s", 1), ("cpu_s_gb", "CPU s/GB", 3), ("gets_gib", "GETs/GiB", 0),
               ("mock_cpu", "% of a CPU in the mock", 0))
    shape = {"record_bytes": 1024, "batch_bytes": 256 << 10, "setup": "none"}

    def measure(self, bench: Any) -> Figures:
        bench.fresh_data()
        with bucket.Bucket() as store:
            server, _ = start(bench, store)
            create(bench, TIERED | {"segment.bytes": str(SEGMENT_BYTES), "local.retention.ms": "1"})
            count = max(1, round(READ_BYTES * bench.arguments.scale) // self.shape["batch_bytes"])
            bench.generate(server, **self.shape, count=count, seconds=0, in_flight=8)
            edge.wait(bench, lambda: logs(store) and has_left(bench), "the segments stay", 0.2)
            store.delay_s = DELAY_S
            store.requests.clear()
            began_s, began_cpu_s = time.monotonic(), time.process_time()
            out = bench.generate(server, mode="fetch", **self.shape, passes=1, seconds=0)[0]
            used_s = time.process_time() - began_cpu_s
            out["mock_cpu"] = used_s / (time.monotonic() - began_s) * 100
            out["gets_gib"] = sum(method == "GET" for method, _ in store.requests) / (
                out["bytes"] / (1 << 30))
            server.stop()
        return {"leatd": out}


class Sink(bucket.Bucket):
    """Stands for a store on another machine: it checks and keeps no records, and yields the
    CPU."""

    copied = 0

    def process_request_thread(self, *args: Any) -> None:
        os.nice(10)  # on Linux, of this thread
        super().process_request_thread(*args)

    def put(self, key: str, headers: Any, body: bytes) -> Any:
        if not key.endswith(".v2"):
            return super().put(key, headers, body)
        self.objects[key] = range(len(body))  # a listing needs only its length
        self.copied += len(body)
        return 200, {}, b""


class Copy:
    """The same producer on a topic without tiering (quiet), and on one with it."""

    metrics = (("p50_us", "p50 us", 0), ("p99_us", "p99 us", 0), ("written_mb_s", "MB/s", 1),
               ("cpu_s_gb", "CPU s/GB", 3), ("copied", "% copied by the end", 0))
    shape = {"record_bytes": 100, "batch_bytes": 16 << 10, "in_flight": 1, "setup": "none"}

    def measure(self, bench: Any) -> Figures:
        return {"quiet": self.side(bench, {}), "leatd": self.side(bench, TIERED)}

    def side(self, bench: Any, settings: dict[str, str]) -> dict[str, float]:
        bench.fresh_data()
        with Sink() as store:
            server, _ = start(bench, store)
            create(bench, settings | {"segment.bytes": str(32 * MIB)})
            out = bench.generate(server, **self.shape, seconds=2 * bench.arguments.seconds,
                                 warm=4000)[0]
            written = (out["requests"] + 4000) * out["bytes"] / out["requests"]
            out["written_mb_s"] = out.pop("mb_s")  # the report omits latencies beside mb_s
            if settings:
                out["copied"] = store.copied / written * 100
            server.stop()
        if settings and out["copied"] < 50:
            raise bench.failed(f"only {out['copied']:.0f}% were copied during the load")
        return out


class Large(bucket.Bucket):
    """Lists from a sorted copy of its keys, once it has one."""

    keys: list[str] = []

    def list(self, query: dict[str, str], *rest: Any) -> Any:
        if not self.keys or not query["prefix"].startswith("p/logs/"):
            return super().list(query, *rest)
        after = query.get("continuation-token", query.get("start-after", query["prefix"]))
        at = bisect.bisect(self.keys, after)
        page = {key: self.objects[key] for key in self.keys[at:at + self.page_size + 1]}
        return bucket.Bucket.list(
            types.SimpleNamespace(objects=page, modified={}, page_size=self.page_size,
                                  is_listed=self.is_listed), query)

    def put(self, key: str, *rest: Any) -> Any:
        if self.keys and key.endswith(".v2"):
            bisect.insort(self.keys, key)
        return super().put(key, *rest)

    def multiply(self, count: int) -> None:
        """Repeats the only object, which has offset 0, at the following offsets. Its format is
        described in src/store/tier/tier_object.c."""
        (key,) = logs(self)
        folder, _, name = key.rpartition("/")
        rest, data = name.split("-", 2)[2], self.objects[key]
        size = int(rest.split("-")[2])
        for at in range(1, count):
            index = struct.pack("<qq", at, at + 1) + data[size + 16:size + 36]
            self.objects[f"{folder}/{at + 1:020}-{at}-{rest}"] = b"".join((
                at.to_bytes(8), data[8:size], index, batch.crc32c(index).to_bytes(4, "little"),
                data[size + 40:]))
        self.keys = sorted(logs(self))


class Start:
    """A restore makes the data directory for the objects, and the next start is measured."""

    metrics = (("produces_ms", "ms to the first write", 1), ("rss_mb", "RSS MB", 1),
               ("idle_cpu_ms_s", "idle CPU ms/s", 3), ("requests", "requests", 0))
    shape = {"record_bytes": 100, "batch_records": 1, "setup": "none"}

    def measure(self, bench: Any) -> Figures:
        return {"1 object": self.side(bench, 1),
                "leatd": self.side(bench, max(1, round(OBJECTS * bench.arguments.scale)))}

    def side(self, bench: Any, count: int) -> dict[str, float]:
        bench.fresh_data()
        with Large() as store:
            server, _ = start(bench, store)
            create(bench, TIERED | {"local.retention.ms": "1"})
            bench.generate(server, **self.shape, count=1, seconds=0)
            edge.wait(bench, lambda: logs(store) and any(
                "/topics/" in key for key in list(store.objects)), "nothing is copied")
            server.stop()
            store.multiply(count)
            bench.fresh_data()
            server, _ = start(bench, store, "--recover", "bucket")
            edge.wait(bench, lambda: " ready in " in server.log.read_text(), "no restore ends")
            server.stop()
            store.requests.clear()
            server, took = start(bench, store, topic=TOPIC)
            edge.wait(bench, lambda: len(store.keys) > count, "the write is not copied")
            out = {**took, **bench.idle(server), "requests": len(store.requests)}
            if (offset(bench, EARLIEST), offset(bench, LATEST)) != (0, count + 1):
                raise bench.failed("the log lacks the records of some objects")
            bench.generate(server, mode="fetch", **self.shape, verify="crc", passes=1, seconds=0,
                           **{"from": count // 2, "to": count // 2 + 1})
            server.stop()
        return out


def orders(first: int) -> bytes:
    chance = random.Random(first)
    return batch.build([(None, json.dumps({
        "id": number, "customer": f"customer-{chance.randrange(100_000)}",
        "city": chance.choice(CITIES), "quantity": chance.randrange(1, 20),
        "price": chance.randrange(100_000) / 100, "paid": chance.random() < 0.9,
        "at": 1_800_000_000_000 + 3 * number}, separators=(",", ":")).encode(), ())
        for number in range(first, first + BATCH_RECORDS)], int(time.time() * 1000))


def ask(bench: Any, statement: str) -> list[Any]:
    request = urllib.request.Request(
        f"http://127.0.0.1:{bench.nats_port}/api/v1/sql", json.dumps({"sql": statement}).encode(),
        {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=edge.WAIT_S) as response:
        return [json.loads(line) for line in response]


class Table:
    """The whole server's time counts, from CREATE SINK until the table has the last record."""

    metrics = (("records_cpu_s", "records/CPU s", 0),)

    def measure(self, bench: Any) -> Figures:
        batches = [orders(at * BATCH_RECORDS) for at in range(TABLE_BATCHES)]
        batches *= max(1, round(PASSES * bench.arguments.scale))
        count = len(batches) * BATCH_RECORDS
        bench.fresh_data()
        with bucket.Bucket() as store:
            server, _ = start(bench, store)
            create(bench, {})
            with raw.Client(bench.port) as client:
                if any(client.produce(TOPIC, 0, each)[0] for each in batches):
                    raise bench.failed("a batch is refused")
            ask(bench, f"CREATE SOURCE {TOPIC} (id INTEGER, customer TEXT, city TEXT, "
                       "quantity INTEGER, price REAL, paid BOOLEAN, at TIMESTAMP(3))")
            began_s = server.cpu_s()
            ask(bench, "CREATE SINK lake INTO t WITH (connector = 'iceberg', commit = '1s') "
                       f"AS SELECT * FROM {TOPIC}")
            edge.wait(bench, lambda: ask(bench, "SELECT records_out FROM sys.queries") == [
                {"records_out": count}], "the sink does not finish", 0.2)
            rate = count / (server.cpu_s() - began_s)
            server.stop()
            if int(iceberg.Table(store, "t").snapshots[-1]["summary"]["total-records"]) != count:
                raise bench.failed("the table lacks records")
        return {"leatd": {"records_cpu_s": rate}}


ROWS = {
    "bucket-read": ("one partition from a bucket with 50 ms of delay", Read()),
    "bucket-copy": ("a producer while its segments are copied", Copy()),
    "bucket-start": ("a start with 100,000 objects", Start()),
    "bucket-iceberg": ("JSON with seven fields into an Iceberg table", Table()),
}

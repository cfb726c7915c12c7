"""Generates the reference of metrics from the pages of a running server."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import re
import subprocess
import time
import urllib.request

from lib import bucket
from lib import exposition
from lib import gateways
from lib import jetstream
from lib import leatd
from lib.docs import tables
from lib.docs.tables import code
from lib.mqtt import device

PAGES = {
    "/metrics": "Leat's own metrics, and those of nats-server's Prometheus exporter.",
    "/metrics/kafka": "The names that dashboards for Kafka's exporters use.",
    "/public_metrics": "The names that dashboards for Redpanda use.",
}
NAME = re.compile(r'"((?:leat|kafka|nats|redpanda|process)_[a-z_]*[a-z])"')
INTRODUCTION = """# Metrics

The HTTP port serves these pages in the text format of Prometheus
([operation.md](../operation.md#monitor)). A metric of a topic, group, stream or consumer appears
only while such an object exists. A group in an account other than `$G` also has the label
`account`. Metrics that Kafka clients push appear on `/metrics` with the prefix `leat_client_`
([operation.md](../operation.md#client-metrics)).
"""


def use(server, http_port):
    """Creates an object or an event for every metric. Extend this when a metric is missing."""
    def leat(*words, check=True):
        subprocess.run([os.environ["LEAT"], *words, "--bootstrap", server.address, "--timeout",
                        "60s"], check=check, capture_output=True)

    leat("produce", "t", "x")
    leat("group", "seek", "g", "t", "--to", "start", "--yes")
    leat("topic", "create", "t", check=False)  # an error response
    leat("sql", "--http", f"127.0.0.1:{http_port}",
         "CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n "
         "FROM TUMBLE(t, _timestamp, 1000) GROUP BY window_start")
    with contextlib.closing(jetstream.Client(server.nats_port)) as client:
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S"]})
        client.must("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {
            "name": "c", "ack_policy": "explicit"}})
        client.request("S", b"x")
        for message in client.pull("S", "c", 1)[0]:
            client.request(message.reply)


def scrape(port, path, prefix=""):
    """Returns the cells of each metric, once all have a series and therefore their labels."""
    deadline = time.monotonic() + leatd.START_TIMEOUT_S
    while True:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=60) as response:
            text = response.read().decode()
        families = {name: family for name, family in exposition.read(text).items()
                    if name.startswith(prefix)}
        empty = [name for name, family in families.items() if not family.series]
        if not empty:
            break
        if time.monotonic() > deadline:
            raise AssertionError(f"use() in test/lib/docs/metrics.py causes no series of {empty}")
        time.sleep(0.05)
    helps = dict(re.findall(r"(?m)^# HELP (\S+) (.*)", text))
    lines = []
    for name, family in sorted(families.items()):
        labels = {label for _, pairs in family.series for label, _ in pairs} - {"le"}
        lines.append([code(name), family.type, ", ".join(map(code, sorted(labels))), helps[name]])
    return lines


def check_complete(page):
    """Checks that the page has each metric name in the sources that write metrics."""
    texts = (path.read_text(encoding="utf-8") for path in (tables.ROOT / "src").rglob("*")
             if path.suffix in (".c", ".def") and not path.stem.endswith(("_test", "_fuzz")))
    names = {name for text in texts if "exposition_" in text or "\nFAMILY(" in text
             for name in NAME.findall(text)}
    if missing := sorted(name for name in names if code(name) not in page):
        raise AssertionError(f"use() in test/lib/docs/metrics.py does not cause {missing}")


def gateway_table():
    """These metrics need servers with gateways."""
    with contextlib.ExitStack() as stack:
        nodes = [gateways.Node(name) for name in "AB"]
        for node in nodes:
            stack.callback(node.close)
            node.join([each.entry() for each in nodes]).start()
        return tables.table("Gateways", "A server with [gateways](../gateways.md) adds these to "
                            "`/metrics`.", ["metric", "type", "labels", "meaning"],
                            scrape(nodes[0].http_port, "/metrics", "leat_nats_gateway_"))


def page():
    port, mqtt_port = leatd.free_port(), leatd.free_port()
    store = bucket.Bucket()
    server = leatd.Server(nats=True, cores=1, config=store.config() + (
        f"http: 127.0.0.1:{port}\npostgres: 127.0.0.1:{leatd.free_port()}\n"
        f"mqtt {{ listen: 127.0.0.1:{mqtt_port} }}\n"))
    with store, contextlib.closing(server):
        server.start()
        use(server, port)
        device.Device(mqtt_port, "d").leave()
        text = INTRODUCTION + "".join(
            tables.table(path, introduction, ["metric", "type", "labels", "meaning"],
                         scrape(port, path)) for path, introduction in PAGES.items())
    text += gateway_table()
    check_complete(text)
    return text

"""The loads on the console, on monitoring and on repair."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import json

from backlog_loads import fill
from login_loads import browser
from replica_loads import wait_healthy
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from topic_loads import batch_of
from topic_loads import create_many
from topic_loads import produce_all

from lib import case

SERIES_MAX = 1000


def follow(rig: Rig, method: str, page: str) -> http.client.HTTPResponse:
    connection = browser(rig)
    connection.request(method, f"/api/v1/{page}?subject=s.*", None,
                       {"Content-Type": "application/json"})
    response = connection.getresponse()
    assert response.status == 200, response.read()
    return response


def console_backlogs(rig: Rig, size: int) -> None:
    """Messages of 16 KB for a console and a reader of events, which do not read."""
    console, events = follow(rig, "POST", "subscribe"), follow(rig, "GET", "events/nats")
    with rig.measure(size):
        fill(rig, size, 16_000)
        rig.nats.flush()
        count = 0
        while count < size:
            count += json.loads(console.readline()).get("skipped", 1)
    assert count == size
    with contextlib.suppress(ConnectionError, http.client.IncompleteRead):
        while count > 0 and (line := events.readline()):
            count -= line.startswith(b"data:")
    rig.result.refused_count = count


def charted_topics(rig: Rig, size: int) -> None:
    """Topics that get a record, in /metrics and in the next sample of the charts."""
    def series_count() -> int:
        return int(rig.sql("SELECT count(DISTINCT name) AS n FROM sys.history "
                           "WHERE type = 'topic'")[0]["n"])
    create_many(rig, size)
    data = batch_of([(None, b"x")])
    with rig.measure(size):
        produce_all(rig, [(f"t{index}", 0, data) for index in rig.shuffled(size)])
        assert b'"t%d"' % (size - 1) in rig.http("/metrics")
        case.eventually_equal(series_count, min(size, SERIES_MAX), TIMEOUT_S, 1)


def repair_rounds(rig: Rig, size: int) -> None:
    """Partitions in ten rounds of repair, which requests for its status start."""
    wait_healthy(rig)
    rig.cluster.create_topic("t", [[1 + node] for node in rig.draws(3, size)])
    with rig.measure(10 * size):
        for _ in range(10):
            nodes = json.loads(rig.http("/api/v1/cluster/repair"))["nodes"]
            assert sum(node["before"]["replicas"] for node in nodes) >= size, nodes


ROWS = (
    Row(console_backlogs, 400),
    Row(charted_topics, SERIES_MAX),
    Row(repair_rounds, 500, "leat.repair: advise", nodes=3),
)

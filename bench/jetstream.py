"""JetStream benchmarks: leatd and nats-server under the same load from bench_jetgen."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import subprocess
from typing import Any

import nats

FLOW = (("records_s", "messages/s", 0), ("cpu_s_m", "CPU s/M messages", 4))
LATE = (*FLOW, ("p50_us", "p50 us", 0), ("p99_us", "p99 us", 0))
MEMORY = (*LATE, ("grown_mb", "RSS grown MB", 1))
IDLE = (("kb_consumer", "kB/consumer", 2), ("idle_cpu_ms_s", "idle CPU ms/s", 3))
# By default nats-server acknowledges before it syncs; leatd never does.
SYNCS = {"nats-server": "2m", "nats-server+sync": "always"}
PRELOAD = {"mode": "publish", "in_flight": 4000, "seconds": 0}
SMALL = 128
COUNT = 500_000
WARM = {"stream": "warm", "subject": "warm", "streams": 1}


def servers(bench, has_sync, cores=1):
    """Returns {side: (command, environment)} for the servers available on this machine."""
    found = {}
    peer = nats.peer_path(bench.arguments.build)
    for side, sync in SYNCS.items() if peer else ():
        if side == "nats-server" or has_sync:
            file = bench.folder / f"{side}.conf"
            file.write_text(f'listen: "127.0.0.1:{bench.nats_port}"\njetstream {{ '
                            f'store_dir: "{bench.folder / "data"}", sync_interval: {sync} }}\n')
            found[side] = ([peer, "-c", file], {"GOMAXPROCS": str(cores)})
    if bench.has_leatd:
        found["leatd"] = nats.commands(bench, cores)["leatd"]
    return found


class Jetstream:
    """Runs one load against each server in turn, in a new process. `before` lists setup loads,
    which also warm up the server. Without them, the load first runs briefly on another stream."""

    def __init__(self, metrics=FLOW, before=(), has_sync=False, is_memory=False, **load):
        self.metrics = metrics
        self.before = before
        self.has_sync = has_sync
        self.is_memory = is_memory
        self.load = load

    def measure(self, bench):
        out = {}
        for side, (command, environment) in servers(bench, self.has_sync).items():
            bench.fresh_data()
            server = bench.launch(command, True, environment)
            nats.await_info(bench, server)
            grown_mb = -server.rss_mb()
            for load in self.before:
                generate(bench, server, load)
            grown_mb += server.rss_mb()
            if not self.before and self.metrics is not IDLE:
                length = {"count": COUNT // 5} if "count" in self.load else {"seconds": nats.WARM_S}
                generate(bench, server, {**self.load, **length, **WARM})
            out[side] = generate(bench, server, {"seconds": bench.arguments.seconds, **self.load})
            if self.is_memory:
                out[side]["grown_mb"] = grown_mb
            if self.metrics is IDLE:
                out[side].update(bench.idle(server))
            server.stop()
        return out


def generate(bench, server, load):
    command = [bench.floor_path.with_name("bench_jetgen"), "--json", "1", "--port",
               bench.nats_port, "--pid", server.pid]
    for name, value in load.items():
        command += ["--" + name.replace("_", "-"), value]
    generator = subprocess.Popen(
        [str(part) for part in command], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
        preexec_fn=lambda: os.sched_setaffinity(0, bench.generator_cpus))
    return bench.outcome(generator, server)[0]


def publish(text, **load):
    return text, Jetstream(LATE, has_sync=True, mode="publish", **load)


def shaped(text: str, **shape: Any) -> tuple[str, Jetstream]:
    """Publishes a fixed number of messages, because ids and subjects take memory."""
    return f"128 B messages, 500 in flight: {text}", Jetstream(
        LATE, mode="publish", size=SMALL, in_flight=500, seconds=0, count=COUNT, **shape)


def read(text, count=COUNT, metrics=FLOW, **load):
    return text, Jetstream(metrics, before=[{**PRELOAD, "size": SMALL, "count": count}],
                           create=0, count=count, **load)


def bucket(**more):
    """Returns the stream configuration that clients use for a key-value bucket, with name and
    subject."""
    members = {"max_msgs_per_subject": 1, "allow_rollup_hdrs": True, "deny_delete": True,
               "allow_direct": True, "discard": "new", **more}
    return {"stream": "KV_bench", "subject": "$KV.bench",
            "config": "," + json.dumps(members)[1:-1]}


KEYS = {**bucket(), "subjects": 10_000}
MANY = {"config": ',"allow_direct":true,"max_msgs_per_subject":1', "subjects": 1_000_000}
LIMITS = ',"discard":"new","max_msgs":10000000,"max_bytes":1073741824'
PULL = {"mode": "pull", "in_flight": 2}

ROWS = {
    "jetstream-publish-1": publish("128 B messages, 1 in flight", size=SMALL, in_flight=1),
    "jetstream-publish-100": publish("128 B messages, 100 in flight", size=SMALL, in_flight=100),
    "jetstream-publish-4000": publish("128 B messages, 4,000 in flight", size=SMALL,
                                      in_flight=4000),
    "jetstream-publish-1k": publish("1 KiB messages, 1,000 in flight", size=1024, in_flight=1000),
    "jetstream-publish-64k": publish("64 KiB messages, 16 in flight", size=65536, in_flight=16),
    "jetstream-streams-1000": publish("128 B messages to 1,000 streams in turn, 4,000 in flight",
                                      size=SMALL, in_flight=4000, streams=1000),
    "jetstream-shape-plain": shaped("one subject, no headers, no limits"),
    "jetstream-shape-headers": shaped("three headers", headers=3),
    "jetstream-shape-ids": shaped("a message id each", ids=1),
    "jetstream-shape-subjects": shaped("100,000 subjects", subjects=100_000),
    "jetstream-shape-limits": shaped("limits with discard: new", config=LIMITS),
    "jetstream-shape-expect": shaped("each expects the stream's last sequence", expect="stream"),
    "jetstream-shape-update": shaped("compare-and-set on 10,000 keys of a bucket with a size limit",
                                     **bucket(max_bytes=1 << 30), subjects=10_000,
                                     expect="subject"),
    "jetstream-shape-all": shaped("headers, ids, 100,000 subjects, limits, and the subject's "
                                  "expected sequence", headers=3, ids=1, subjects=100_000,
                                  config=LIMITS, expect="subject"),
    "jetstream-pull-1": read("a request for each message", 200_000, LATE, mode="pull", batch=1),
    "jetstream-pull-100": read("requests for 100 messages, 2 in flight", **PULL, batch=100),
    "jetstream-pull-1000": read("requests for 1,000 messages, 2 in flight", **PULL, batch=1000),
    "jetstream-pull-1-acks": read("a request for each message, acknowledged", 200_000, LATE,
                                  mode="pull", batch=1, acks=1),
    "jetstream-pull-100-acks": read("the same, every message acknowledged", **PULL, batch=100,
                                    acks=1),
    "jetstream-pull-1000-acks": read("the same, every message acknowledged", **PULL, batch=1000,
                                     acks=1),
    "jetstream-push": read("a consumer that is sent the stream, with flow control", mode="push"),
    "jetstream-work": ("a work queue: 1,000 publishes in flight, 10 workers that pull 10 and "
                       "acknowledge", Jetstream(mode="work", in_flight=1000, batch=10, workers=10,
                                                config=',"retention":"workqueue"')),
    "jetstream-put": ("key-value: a put after the other, 10,000 keys",
                      Jetstream(LATE, has_sync=True, mode="publish", **KEYS)),
    "jetstream-put-100": ("the same, 100 in flight", Jetstream(
        LATE, has_sync=True, mode="publish", in_flight=100, **KEYS)),
    "jetstream-get": ("key-value: a get after the other, 10,000 keys",
                      Jetstream(LATE, before=[{**PRELOAD, **KEYS, "count": 10_000}], mode="get",
                                **KEYS)),
    "jetstream-watch": ("key-value: from a put to the client that watches, one at a time",
                        Jetstream(LATE, has_sync=True, mode="live", **KEYS)),
    "jetstream-last": ("the last message of a subject among 1,000,000, 100 requests in flight",
                       Jetstream(MEMORY, is_memory=True, mode="get", in_flight=100, **MANY,
                                 before=[{**PRELOAD, **MANY, "count": 1_000_000, "size": 16}])),
    "jetstream-consumers": ("10,000 consumers of 10 streams with nothing to do",
                            Jetstream(IDLE, mode="consumers", count=10_000, streams=10)),
}

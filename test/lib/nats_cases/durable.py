"""Creates and fills the streams and consumers that a test checks after a restart."""
# SPDX-License-Identifier: Apache-2.0
from lib import jetstream

SECOND_NS = 10**9
HOUR_NS = 3600 * SECOND_NS
WAIT_S = jetstream.TIMEOUT_S


def make_stream(client, name, **config):
    return client.must(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], **config})


def make_consumer(client, stream, name="", **config):
    """Creates a consumer and returns its name, which the server generates if none is given."""
    config = {"ack_policy": "explicit", "inactive_threshold": HOUR_NS, **config}
    subject = f"CONSUMER.CREATE.{stream}"
    if name:
        config["name"] = name
        subject += f".{name}"
    return client.must(subject, {"stream_name": stream, "config": config})["name"]


def fill(client, subject, count):
    for number in range(count):
        client.request(subject, str(number))


def state(client, name):
    return client.must(f"STREAM.INFO.{name}")["state"]

"""Leaves a transaction open that its coordinator does not know."""
# SPDX-License-Identifier: Apache-2.0
import shutil

from lib import api
from lib import transactional
from lib.cluster import trio

TIMEOUT_MS = 900_000


def begin(client, leader, name, version):
    """Returns a producer with an open transaction in the topic of its own name."""
    producer = trio.until(lambda: (
        each := transactional.Producer(client, name, version, TIMEOUT_MS)).code == 0 and each)
    assert producer.add({name: [0]}) == {(name, 0): 0}
    producer.client = leader
    assert producer.produce(name) == 0
    producer.client = client
    return producer


def lose_coordinator(server, topic, user=None):
    """Leaves a transaction open at offset 0 of a new topic, and removes the coordinator's log."""
    with api.Client(server.port, timeout_s=trio.WAIT_S) as client:
        if user:
            client.login(user, user)
        client.create_topic(topic)
        begin(client, client, topic, 1)
    server.stop()
    for segment in list(server.data.glob("logs/*/*.log")):
        if topic.encode() in segment.read_bytes():
            shutil.rmtree(segment.parent)
    server.args = ["--recover", "logs"]
    server.start()

"""The loads on MQTT, whose cache has room for 4,000 messages of 1 KB."""
# SPDX-License-Identifier: Apache-2.0
from rig import Rig
from rig import Row
from rig import in_parts

from lib.mqtt import device


def publish_all(rig: Rig, topics: list[str], size: int, retain: bool = False) -> None:
    sender = rig.device("sender")
    for part in in_parts(topics):
        for packet_id, topic in enumerate(part, 1):
            sender.send_message(topic, b"x" * size, 1, packet_id, retain)
        assert max(sender.expect(device.PUBACK).reason for _ in part) < 0x80


def retained_payloads(rig: Rig, size: int) -> None:
    """Retained messages of 1 KB, of which each subscription reads 400."""
    publish_all(rig, [f"{index // 400}/{index}" for index in rig.shuffled(size)], 1000, True)
    reader = rig.device("reader")
    with rig.measure(100 * 400):
        for site in rig.draws(size // 400, 100):
            reader.subscribe(f"{site}/#", 0).take(400)


def retained_topics(rig: Rig, size: int) -> None:
    """Small retained messages, which one subscription reads."""
    publish_all(rig, [f"a/{index}" for index in rig.shuffled(size)], 10, True)
    with rig.measure(size):
        rig.device("reader").subscribe("a/#", 0).take(size)


def offline_queues(rig: Rig, size: int) -> None:
    """Devices that return to 40 queued messages of 1 KB each."""
    for index in range(size):
        rig.device(str(index)).subscribe(f"to/{index}", 1).leave()
    publish_all(rig, [f"to/{index % size}" for index in rig.shuffled(40 * size)], 1000)
    with rig.measure(40 * size):
        for index in rig.shuffled(size):
            reader = rig.device(str(index), window=20)
            reader.take(40)
            reader.leave()


ROWS = (
    Row(retained_payloads, 4000),
    Row(retained_topics, 7000),
    Row(offline_queues, 100),
)

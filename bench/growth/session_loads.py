"""The loads on MQTT sessions and their log."""
# SPDX-License-Identifier: Apache-2.0
import contextlib

from device_loads import publish_all
from rig import Rig
from rig import Row

QUEUED_MAX = 5000
PENDING_SIZE_MAX = 8 << 20


def short_queues(rig: Rig) -> str:
    """This block replaces that of the rig."""
    return f"mqtt {{ listen: 127.0.0.1:{rig.mqtt_port}, leat_max_queued: {QUEUED_MAX} }}"


def full_queue(rig: Rig, size: int) -> None:
    """Messages for an absent device, whose session keeps the newest 5,000."""
    rig.device("reader").subscribe("to/#", 1).leave()
    topics = [f"to/{index}" for index in rig.shuffled(size)]
    with rig.measure(size + QUEUED_MAX):
        publish_all(rig, topics, 100)
        packets = rig.device("reader").take(QUEUED_MAX)
    assert [each.topic for each in packets] == topics[-QUEUED_MAX:]


def replaced_retained(rig: Rig, size: int) -> None:
    """Updates of 500 retained messages of 8 KB, of which 4 MB are sent at a time."""
    with rig.measure(size):
        publish_all(rig, [f"a/{index % 500}" for index in rig.shuffled(size)], 8000, True)
    packets = rig.device("reader").subscribe("a/#", 0).take(500)
    assert len({each.topic for each in packets}) == 500
    rig.result.live_size = sum(len(each.payload) for each in packets)


def held_messages(rig: Rig, size: int) -> None:
    """Live messages of 8 KB for a device that has not acknowledged its retained messages."""
    publish_all(rig, [f"a/{index}" for index in range(100)], 10, True)
    reader, sender = rig.device("reader", window=1).subscribe("a/#", 1), rig.device("live")
    topics = [f"a/{index}" for index in rig.shuffled(size)]
    rig.result.refused_count = size
    with rig.measure(size):
        for topic in topics:
            sender.send_message(topic, b"x" * 8000, 0)
        sender.sync()
        with contextlib.suppress(ConnectionError):
            assert all(each.is_retained for each in reader.take(100))
            assert [each.topic for each in reader.take(size)] == topics
            rig.result.refused_count = 0
    assert bool(rig.result.refused_count) == (size * 8000 > PENDING_SIZE_MAX)


ROWS = (
    Row(full_queue, QUEUED_MAX, config=short_queues),
    Row(replaced_retained, 3000),
    Row(held_messages, 1000, config=f"max_pending: {PENDING_SIZE_MAX}"),
)

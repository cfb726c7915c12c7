"""The Kafka requests that several loads send."""
# SPDX-License-Identifier: Apache-2.0
import collections
import functools
import threading
from collections.abc import Iterable
from collections.abc import Iterator
from collections.abc import Sequence
from typing import Any

from rig import TIMEOUT_S
from rig import Rig
from rig import in_parts

from lib import api
from lib import batch
from lib import raw

Fields = dict[str, Any]
NO_ROOM = (7, 44)  # REQUEST_TIMED_OUT without memory, and POLICY_VIOLATION beyond a limit


def connect(rig: Rig, port: int = 0) -> api.Client:
    return rig.enter_context(api.Client(port or rig.server.port, TIMEOUT_S))


def pipeline(client: api.Client, key: int, version: int,
             bodies: Sequence[bytes]) -> Iterator[raw.Reader]:
    """Sends the requests as fast as the server reads them, and yields the responses."""
    def send() -> None:
        with client.socket.makefile("wb", 1 << 16) as output:
            output.writelines(raw.frame(key, version, 0, body) for body in bodies)
    threading.Thread(target=send, daemon=True).start()
    return (client.receive()[1] for _ in bodies)


@functools.lru_cache(maxsize=1)
def pool_of(rig: Rig, port: int) -> list[api.Client]:
    return [connect(rig, port) for _ in range(100)]


def ask_all(rig: Rig, name: str, requests: Iterable[Fields],
            version: int | None = None, port: int = 0) -> list[Fields]:
    """Like Client.ask() for each request, but on many connections, so that they share syncs."""
    file = api.Client.schemas[name]
    version = file.api.versions.high if version is None else version
    writer, parser = (api.Codec(message, version) for message in file.messages)
    tags = b"\0" if writer.is_flexible else b""
    clients, answers = pool_of(rig, port), []
    for part in in_parts(list(requests), len(clients)):
        for client, fields in zip(clients, part):
            client.send(file.api.key, version, tags + writer.write(writer.message.root, fields))
        for client in clients[:len(part)]:
            reader = client.receive()[1]
            reader.bytes_of(len(tags))
            answers.append(parser.read(parser.message.root, reader))
    return answers


def count_accepted(rig: Rig, results: Iterable[Fields], *refusals: int) -> int:
    """Counts the results with one of these error codes as refused, and fails on other errors."""
    codes = collections.Counter(each["error_code"] for each in results)
    assert set(codes) <= {0, *refusals}, codes
    rig.result.refused_count += codes.total() - codes[0]
    return codes[0]


def partitions_of(topics: Iterable[Fields]) -> list[Fields]:
    return [part for topic in topics for part in topic["partitions"]]


def produce_to_all(client: api.Client, count: int, batches: Iterable[bytes]) -> None:
    """Writes each batch with one request to the first `count` partitions of t."""
    bodies = [client.produce_body("t", range(count), data, timeout_ms=TIMEOUT_S * 1000)
              for data in batches]
    for reader in pipeline(client, raw.PRODUCE, 3, bodies):
        assert (reader.take("i"), reader.string(), reader.take("i")) == (1, "t", count)
        codes = reader.take("ihqq" * count)[1::4]
        assert not any(codes), set(codes)


def fetch_request(places: Iterable[tuple[int, int]], size: int = 1, **fields: Any) -> Fields:
    """For version 12. A place is a partition of t and an offset."""
    return {"session_epoch": -1, **fields, "topics": [{"topic": "t", "partitions": [
        {"partition": index, "fetch_offset": offset, "partition_max_bytes": size}
        for index, offset in places]}]}


def check_batches(rig: Rig, places: Sequence[tuple[int, int]], data: bytes) -> None:
    """Fetches one batch at each place, which must be `data`."""
    bodies = [rig.kafka.fetch_body("t", *place, size=len(data)) for place in places]
    sent = batch.Batch(data).sent()
    for (_, offset), reader in zip(places, pipeline(rig.kafka, raw.FETCH, 4, bodies), strict=True):
        found = batch.Batch(rig.kafka.fetch_answer(reader)[2])
        assert (found.offset, found.sent()) == (offset, sent)

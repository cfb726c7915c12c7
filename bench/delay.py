#!/usr/bin/env python3
"""A TCP proxy on loopback that delays each direction: delay.py MILLISECONDS PORT:TARGET..."""
# SPDX-License-Identifier: Apache-2.0
import asyncio
import contextlib
import functools
import sys
import time

PIECE_BYTES = 256 << 10
# Of one direction. It stands for TCP's window, and is above what Linux grows to by default.
IN_FLIGHT_BYTES_MAX = 16 << 20


async def carry(source: asyncio.StreamReader, target: asyncio.StreamWriter, delay_s: float) -> None:
    """Copies one direction until its end, which is delayed too. Then it closes the target."""
    pieces: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()
    has_room = asyncio.Event()
    in_flight = 0

    async def read() -> None:
        nonlocal in_flight
        with contextlib.suppress(OSError):
            while piece := await source.read(PIECE_BYTES):
                pieces.put_nowait((time.monotonic() + delay_s, piece))
                in_flight += len(piece)
                while in_flight >= IN_FLIGHT_BYTES_MAX:
                    has_room.clear()
                    await has_room.wait()
        pieces.put_nowait((time.monotonic() + delay_s, b""))

    reading = asyncio.create_task(read())
    with contextlib.suppress(OSError):
        while True:
            due_s, piece = await pieces.get()
            await asyncio.sleep(due_s - time.monotonic())
            if not piece:
                break
            target.write(piece)
            await target.drain()
            in_flight -= len(piece)
            has_room.set()
    reading.cancel()
    target.close()


async def serve(port: int, delay_s: float, reader: asyncio.StreamReader,
                writer: asyncio.StreamWriter) -> None:
    try:
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", port, limit=PIECE_BYTES)
    except OSError:
        writer.close()
        return
    await asyncio.gather(carry(reader, far_writer, delay_s), carry(far_reader, writer, delay_s))


async def main(delay_ms: str, *pairs: str) -> None:
    servers = []
    for pair in pairs:
        port, target = map(int, pair.split(":"))
        servers.append(await asyncio.start_server(
            functools.partial(serve, target, int(delay_ms) / 1000), "127.0.0.1", port,
            limit=PIECE_BYTES))
    await asyncio.gather(*(server.serve_forever() for server in servers))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))

"""Proxies between cluster nodes that a test can cut; the client id identifies the sender."""
# SPDX-License-Identifier: Apache-2.0
import asyncio
import re
import struct
import threading

NODE = re.compile(rb"(?:broker-|raft-client-|AddPartitionsManager-client-)?(\d+)")
CHUNK = 1 << 16


class Links:
    """A proxy in front of each node. As with TCP, a cut link loses no data: bytes in flight arrive
    late, or never if the connection is reset."""

    def __init__(self):
        self.targets = {}   # listening port of each node
        self.servers = {}
        self.gates = {}     # an Event for each pair of nodes, set while their link is up
        self.pairs = {}     # connections of each pair of nodes
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    def call(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(20)

    def open(self, node, target):
        """Starts a proxy for the node and returns the port that other nodes connect to."""
        self.targets[node] = target
        return self.call(self._open(node))

    async def _open(self, node):
        server = await asyncio.start_server(
            lambda reader, writer: self._serve(node, reader, writer), "127.0.0.1", 0)
        self.servers[node] = server
        return server.sockets[0].getsockname()[1]

    def cut(self, one, other):
        self.call(self._set(frozenset((one, other)), False, False))

    def heal(self, one, other, is_reset=False):
        self.call(self._set(frozenset((one, other)), True, is_reset))

    async def _set(self, pair, is_whole, is_reset):
        gate = self._gate(pair)
        if is_reset:
            for writer in list(self.pairs.get(pair, ())):
                writer.transport.abort()
        if is_whole:
            gate.set()
        else:
            gate.clear()

    def _gate(self, pair):
        if pair not in self.gates:
            self.gates[pair] = asyncio.Event()
            self.gates[pair].set()
        return self.gates[pair]

    async def _serve(self, node, reader, writer):
        there = None
        pair = frozenset((node,))
        try:
            head = await reader.readexactly(14)
            size = max(struct.unpack_from(">h", head, 12)[0], 0)
            name = await reader.readexactly(size)
            found = NODE.match(name)
            pair = frozenset((node, int(found[1]))) if found else pair
            self.pairs.setdefault(pair, set()).add(writer)
            gate = self._gate(pair)
            await gate.wait()
            from_there, there = await asyncio.open_connection("127.0.0.1", self.targets[node])
            self.pairs[pair].add(there)
            there.write(head + name)
            await asyncio.gather(self._pump(reader, there, gate),
                                 self._pump(from_there, writer, gate))
        except (OSError, asyncio.IncompleteReadError, asyncio.CancelledError):
            pass
        finally:
            for each in (writer, there):
                self.pairs.get(pair, set()).discard(each)
                if each:
                    each.close()

    @staticmethod
    async def _pump(reader, writer, gate):
        try:
            while data := await reader.read(CHUNK):
                await gate.wait()
                writer.write(data)
                await writer.drain()
        finally:
            await gate.wait()
            writer.close()

    def close(self):
        self.call(self._end())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join(10)

    async def _end(self):
        for server in self.servers.values():
            server.close()
        others = asyncio.all_tasks() - {asyncio.current_task()}
        for task in others:
            task.cancel()
        await asyncio.gather(*others, return_exceptions=True)

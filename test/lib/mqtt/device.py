"""A small MQTT client that shows every packet, for the tests of sessions."""
# SPDX-License-Identifier: Apache-2.0
import socket
import struct
import typing

from lib import case

TIMEOUT_S = 30 * case.SLOWER
(CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBSCRIBE, SUBACK, UNSUBSCRIBE,
 UNSUBACK, PINGREQ, PINGRESP, DISCONNECT) = range(1, 15)
NEVER = 0xFFFFFFFF


class Packet(typing.NamedTuple):
    kind: int
    id: int = 0
    reason: int = 0
    qos: int = 0
    is_duplicate: bool = False
    is_retained: bool = False
    is_present: bool = False
    topic: str = ""
    payload: bytes = b""


def varint(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def read_varint(data, at):
    """Returns the number and the position after it. Raises IndexError if it is incomplete."""
    if data[at] < 128:
        return data[at], at + 1
    rest, end = read_varint(data, at + 1)
    return data[at] & 127 | rest << 7, end


def string(text):
    data = text.encode() if isinstance(text, str) else text
    return struct.pack(">H", len(data)) + data


class Device:
    """One connection. `will` is (topic, payload, delay in seconds), with QoS 1."""

    def __init__(self, port, name, version=5, clean=False, expiry_s=NEVER, will=None, window=100,
                 login=None, timeout_s=TIMEOUT_S):
        self.version, self.input = version, bytearray()
        self.socket = socket.create_connection(("127.0.0.1", port), timeout_s)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        flags = 2 * clean | (12 if will else 0) | (192 if login else 0)
        body = string("MQTT") + struct.pack(">BBH", version, flags, 0)
        body += self.properties(struct.pack(">BIBH", 17, expiry_s, 33, window)) + string(name)
        if will:
            body += self.properties(struct.pack(">BI", 24, will[2]))
            body += string(will[0]) + string(will[1])
        try:
            self.send(CONNECT, body + b"".join(map(string, login or ())))
            self.connack = self.expect(CONNACK)
        except OSError:
            self.close()
            raise

    def properties(self, data=b""):
        return varint(len(data)) + data if self.version == 5 else b""

    def send(self, kind, body=b"", flags=0):
        self.socket.sendall(bytes([kind << 4 | flags]) + varint(len(body)) + body)

    def acknowledge(self, kind, packet_id):
        self.send(kind, struct.pack(">H", packet_id), 2 if kind == PUBREL else 0)

    def send_message(self, topic, payload, qos=1, packet_id=1, retain=False, duplicate=False):
        head = string(topic) + (struct.pack(">H", packet_id) if qos else b"")
        self.send(PUBLISH, head + self.properties() + payload, 8 * duplicate | qos << 1 | retain)

    def publish(self, topic, payload, qos=1, packet_id=1, retain=False):
        """Returns the reason code of PUBACK or PUBREC. It sends no PUBREL."""
        self.send_message(topic, payload, qos, packet_id, retain)
        return self.expect(PUBACK if qos == 1 else PUBREC).reason

    def subscribe(self, topic, qos):
        self.send(SUBSCRIBE, b"\0\1" + self.properties() + string(topic) + bytes([qos]), 2)
        assert self.expect(SUBACK).reason == qos
        return self

    def parse(self, first, body):
        kind, qos = first >> 4, first >> 1 & 3
        if kind == CONNACK:
            return Packet(kind, reason=body[1], is_present=bool(body[0]))
        if kind in (DISCONNECT, PINGRESP):
            return Packet(kind, reason=body[0] if body else 0)
        number = int.from_bytes(body[:2], "big")
        if kind != PUBLISH:
            return Packet(kind, number, body[-1] if kind == SUBACK else sum(body[2:3]))
        end = 2 + number
        at = end + (2 if qos else 0)
        start = sum(read_varint(body, at)) if self.version == 5 else at
        return Packet(kind, int.from_bytes(body[end:at], "big"), 0, qos, bool(first & 8),
                      bool(first & 1), False, body[2:end].decode(), body[start:])

    def receive(self):
        while True:
            try:
                size, at = read_varint(self.input, 1)
            except IndexError:
                size, at = 1, len(self.input)
            if len(self.input) >= at + size:
                first, body = self.input[0], bytes(self.input[at:at + size])
                del self.input[:at + size]
                return self.parse(first, body)
            more = self.socket.recv(1 << 16)
            if not more:
                raise ConnectionResetError("the server has closed the connection")
            self.input += more

    def expect(self, kind):
        packet = self.receive()
        if packet.kind == DISCONNECT != kind:
            raise ConnectionResetError(f"the server disconnects with {packet.reason:#x}")
        assert packet.kind == kind, packet
        return packet

    def take(self, count):
        """Receives messages with QoS 0 or 1, and acknowledges them."""
        packets = []
        for _ in range(count):
            packets.append(self.expect(PUBLISH))
            if packets[-1].qos:
                self.acknowledge(PUBACK, packets[-1].id)
        return packets

    def sync(self):
        """Returns when the sessions' log has everything that was sent before."""
        self.send(UNSUBSCRIBE, b"\0\1" + self.properties() + string("nothing"), 2)
        self.expect(UNSUBACK)

    def leave(self):
        """Disconnects, and waits until the server has closed the connection."""
        self.send(DISCONNECT)
        while self.socket.recv(1 << 16):
            pass
        self.close()

    def close(self):
        self.socket.close()

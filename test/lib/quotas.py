"""Helpers for Kafka client quotas: AlterClientQuotas and DescribeClientQuotas."""
# SPDX-License-Identifier: Apache-2.0
import struct

from lib import raw

DESCRIBE, ALTER = 48, 49


def entity(parts):
    return raw.array([raw.string(kind) + raw.string(name) for kind, name in parts.items()])


def alter(client, parts, limits, validate_only=False):
    """Returns (error code, message). A limit of None removes the quota."""
    ops = [raw.string(key) + struct.pack(">db", value or 0, value is None)
           for key, value in limits.items()]
    body = raw.array([entity(parts) + raw.array(ops)]) + struct.pack(">b", validate_only)
    reader = client.call(ALTER, 0, body)
    reader.take("i")
    reader.take("i")
    return reader.take("h"), reader.string()


def describe(client, components=(), strict=False):
    """Returns {entity as sorted pairs: {key: limit}}, or the error code."""
    asked = [raw.string(kind) + struct.pack(">b", match) + raw.string(name)
             for kind, match, name in components]
    reader = client.call(DESCRIBE, 0, raw.array(asked) + struct.pack(">b", strict))
    reader.take("i")
    code, _ = reader.take("h"), reader.string()
    if code:
        return code

    def entry():
        parts = reader.array(lambda: (reader.string(), reader.string()))
        return (tuple(sorted(parts, key=str)),
                dict(reader.array(lambda: (reader.string(), reader.take("d")))))

    return dict(reader.array(entry))

"""A Protobuf message and the settings for Confluent's serializers."""
# SPDX-License-Identifier: Apache-2.0
from google.protobuf import descriptor_pb2
from google.protobuf import descriptor_pool
from google.protobuf import message_factory

OLD_FORMAT = {"use.deprecated.format": False}


def message_class():
    """A message with the features that descriptors encode specially: imports, maps, optional."""
    file = descriptor_pb2.FileDescriptorProto(
        name="order.proto", package="shop", syntax="proto3",
        dependency=["google/protobuf/timestamp.proto"])
    message = file.message_type.add(name="Order")
    message.field.add(name="id", number=1, type=5, label=1)
    message.field.add(name="time", number=2, type=11, label=1,
                      type_name=".google.protobuf.Timestamp")
    entry = message.nested_type.add(name="CountsEntry")
    entry.options.map_entry = True
    entry.field.add(name="key", number=1, type=9, label=1)
    entry.field.add(name="value", number=2, type=5, label=1)
    message.field.add(name="counts", number=3, type=11, label=3,
                      type_name=".shop.Order.CountsEntry")
    message.oneof_decl.add(name="_text")
    message.field.add(name="text", number=4, type=9, label=1, oneof_index=0, proto3_optional=True)
    pool = descriptor_pool.Default()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))

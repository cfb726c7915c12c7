# Generates C tables of the Kafka message fields that name an account's resources.
# SPDX-License-Identifier: Apache-2.0

from __future__ import annotations

from schema_model import Field
from schema_model import Message
from schema_model import SchemaError
from schema_model import Struct

# Field names that imply the kind of resource. Other fields have `is=...` in their schema.
KNOWN = {
    "topic": """topic topic_name topic_names subscribed_topic_names source_topics
        repartition_sink_topics""",
    "id": """group_id group_ids groups_names transactional_id transactional_ids
        v3_and_below_transactional_id""",
    "words": """error_message batch_index_error_message acknowledge_error_message status_detail""",
    "none": """assignor_name client_host client_id client_software_name client_software_version
        cluster_id committed_metadata configuration_keys documentation entity_name entity_type
        feature group_instance_id group_state group_type host host_filter instance_id leader
        log_dir match mechanism mechanisms member_id metadata owner_principal_name
        owner_principal_type path principal principal_filter principal_name principal_type
        process_id protocol_data protocol_name protocol_type rack rack_id reason requested_metrics
        resource_name_filter server_assignor source_topic_regex state_filters states_filter
        subscribed_topic_regex subtopology_id token_id token_requester_principal_name
        token_requester_principal_type transaction_state transactional_id_pattern types_filter
        unknown_state_filters user value""",
}
KINDS = {name: kind for kind, names in KNOWN.items() for name in names.split()}
ATTRIBUTES = ("topic", "id", "resource", "subscription", "assignment", "words", "none")


def kind_of(field: Field) -> str:
    """Returns what a field names. An unclassified string is an error: it could leak one account's
    names to another."""
    if field.struct or field.kind not in ("string", "bytes"):
        return "none"
    kind = field.names or (KINDS.get(field.name) if field.kind == "string" else "none")
    if kind not in ATTRIBUTES:
        raise SchemaError("%s: what is %s the name of? Add is=topic, is=none or another word of "
                          "schema/kafka/README.md" % (field.where, field.name))
    return kind


def has_names(struct: Struct) -> bool:
    return any([has_names(field.struct) if field.struct else kind_of(field) != "none"
                for field in struct.fields])


def table_name(struct: Struct) -> str:
    return struct.function + "_names"


def row(struct: Struct, field: Field) -> str:
    owner = "struct " + struct.c_name
    kind = "struct" if field.struct else kind_of(field)
    parts = [".kind = KAFKA_NAME_" + kind.upper(),
             ".offset = offsetof(%s, %s)" % (owner, field.name)]
    if field.array:
        parts.append(".count_offset = offsetof(%s, %s_count)" % (owner, field.name))
    if kind == "resource":
        if not struct.field_named("resource_type"):
            raise SchemaError(field.where + ": is=resource needs a field resource_type beside it")
        parts.append(".type_offset = offsetof(%s, resource_type)" % owner)
    if field.struct:
        parts.append(".inner = &" + table_name(field.struct))
    if field.nullable_struct():
        parts.append(".is_pointer = true")
    return "{%s}," % ", ".join(parts)


def tables(message: Message) -> list[str]:
    """Returns lines of C: a table for each struct that has names, inner structs first."""
    lines = []
    for struct in message.structs:
        if not has_names(struct):
            continue
        rows = [row(struct, field) for field in struct.fields
                if (has_names(field.struct) if field.struct else kind_of(field) != "none")]
        lines.append("static const struct kafka_name %s_fields[] = {" % table_name(struct))
        lines += ["    " + text for text in rows]
        lines.append("};")
        lines.append("static const struct kafka_names %s = {" % table_name(struct))
        lines.append("    .fields = %s_fields," % table_name(struct))
        lines.append("    .count = %d," % len(rows))
        lines.append("    .size = sizeof(struct %s)," % struct.c_name)
        lines.append("};")
        lines.append("")
    return lines

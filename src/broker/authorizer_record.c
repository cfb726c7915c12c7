// Encodes and decodes ACLs as records of Kafka's metadata log.
// SPDX-License-Identifier: Apache-2.0
#include "broker/authorizer_state.h"
#include "cluster/metadata/record.h"

void broker_authorizer_record_encode(const struct uuid *id, const struct security_acl *acl,
                                     struct text *out)
{
    struct cluster_record record = {.type = CLUSTER_RECORD_ACCESS_CONTROL_ENTRY};
    record.access_control_entry = (struct kafka_access_control_entry_record){
        .id = *id,
        .resource_type = (int8_t)acl->resource,
        .resource_name = acl->name,
        .pattern_type = (int8_t)acl->pattern,
        .principal = acl->principal,
        .host = acl->host,
        .operation = (int8_t)acl->operation,
        .permission_type = (int8_t)acl->permission,
    };
    cluster_record_store(&record, out);
}

static enum err fields_read(struct slice value, struct uuid *out_id, struct security_acl *out)
{
    struct cluster_record record;
    const struct kafka_access_control_entry_record *entry = &record.access_control_entry;
    if (!cluster_record_load(value, CLUSTER_RECORD_ACCESS_CONTROL_ENTRY, &record))
        return ERR_CORRUPT;
    *out_id = entry->id;
    out->resource = (enum security_acl_resource)(uint8_t)entry->resource_type;
    out->name = entry->resource_name;
    out->pattern = (enum security_acl_pattern)(uint8_t)entry->pattern_type;
    out->principal = entry->principal;
    out->host = entry->host;
    out->operation = (enum security_acl_operation)(uint8_t)entry->operation;
    out->permission = (enum security_acl_permission)(uint8_t)entry->permission_type;
    return ERR_OK;
}

enum err broker_authorizer_record_decode(struct slice value, struct uuid *out_id,
                                         struct security_acl *out)
{
    return fields_read(value, out_id, out) || security_acl_check(out, NULL) ? ERR_CORRUPT : ERR_OK;
}

enum err broker_authorizer_record_adopt(struct slice value, struct uuid *out_id,
                                        struct security_acl *out)
{
    if (fields_read(value, out_id, out) || security_acl_check_kinds(out, NULL) ||
        MAX(out->name.size, MAX(out->principal.size, out->host.size)) > UINT16_MAX)
        return ERR_CORRUPT;
    if (out->pattern == SECURITY_ACL_PREFIXED && out->name.size == 0) {
        /* an empty prefix matches every name */
        out->pattern = SECURITY_ACL_LITERAL;
        out->name = SLICE_LITERAL("*");
    }
    return ERR_OK;
}

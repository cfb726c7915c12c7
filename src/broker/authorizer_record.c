// Encodes and decodes ACLs as records of Kafka's metadata log.
// SPDX-License-Identifier: Apache-2.0
//
// Fields as in metadata.h:
//   head (type 18, AccessControlEntryRecord, version 0), id 16 bytes, resource type u8, resource
//   name, pattern type u8, principal, host, operation u8, permission type u8, end
#include "broker/authorizer_state.h"
#include "broker/metadata.h"

#define RECORD_TYPE    18
#define RECORD_VERSION 0

void broker_authorizer_record_encode(const struct uuid *id, const struct security_acl *acl,
                                     struct text *out)
{
    broker_metadata_add_head(out, RECORD_TYPE, RECORD_VERSION);
    text_add(out, slice_make(id->bytes, sizeof(id->bytes)));
    broker_metadata_add_u8(out, (uint8_t)acl->resource);
    broker_metadata_add_sized(out, acl->name);
    broker_metadata_add_u8(out, (uint8_t)acl->pattern);
    broker_metadata_add_sized(out, acl->principal);
    broker_metadata_add_sized(out, acl->host);
    broker_metadata_add_u8(out, (uint8_t)acl->operation);
    broker_metadata_add_u8(out, (uint8_t)acl->permission);
    broker_metadata_add_varint(out, 0);
}

static enum err fields_read(struct slice value, struct uuid *out_id, struct security_acl *out)
{
    uint8_t resource, pattern, operation, permission;
    struct slice id;
    if (!broker_metadata_take_head(&value, RECORD_TYPE, RECORD_VERSION) ||
        !broker_metadata_take(&value, sizeof(out_id->bytes), &id) ||
        !broker_metadata_take_u8(&value, &resource) ||
        !broker_metadata_take_sized(&value, &out->name) ||
        !broker_metadata_take_u8(&value, &pattern) ||
        !broker_metadata_take_sized(&value, &out->principal) ||
        !broker_metadata_take_sized(&value, &out->host) ||
        !broker_metadata_take_u8(&value, &operation) ||
        !broker_metadata_take_u8(&value, &permission) || !broker_metadata_take_end(&value))
        return ERR_CORRUPT;
    memcpy(out_id->bytes, id.data, id.size);
    out->resource = (enum security_acl_resource)resource;
    out->pattern = (enum security_acl_pattern)pattern;
    out->operation = (enum security_acl_operation)operation;
    out->permission = (enum security_acl_permission)permission;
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

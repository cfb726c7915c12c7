// Encodes and decodes delegation tokens as records of Kafka's metadata log.
// SPDX-License-Identifier: Apache-2.0
//
// Fields are encoded as in broker/metadata.h:
//   head (type 10, DelegationTokenRecord, version 0), owner, requester, number of renewers + 1 as
//   a varint, each renewer, then i64 in ms since 1970: issue time, maximum time, expiry time;
//   token id, count of tagged fields (0)
// Owner, requester and renewers are prefixed with the principal type: "User:alice".
#include "broker/metadata.h"
#include "state/users/token_state.h"

#define RECORD_TYPE    10
#define RECORD_VERSION 0
#define USER           "User:"

static void add_user(struct text *out, struct slice name)
{
    broker_metadata_add_varint(out, (uint32_t)(strlen(USER) + name.size) + 1);
    text_add_text(out, USER);
    text_add(out, name);
}

static bool take_user(struct slice *in, struct slice *out)
{
    struct slice principal;
    size_t size = strlen(USER);
    if (!broker_metadata_take_sized(in, &principal) || principal.size <= size ||
        memcmp(principal.data, USER, size) != 0)
        return false;
    *out = slice_make(principal.data + size, principal.size - size);
    return true;
}

void users_token_record_add_renewer(struct text *renewers, struct slice name)
{
    add_user(renewers, name);
}

bool users_token_renewer(struct slice *renewers, struct slice *out_name)
{
    return renewers->size > 0 && take_user(renewers, out_name);
}

void users_token_record_encode(const struct users_token *token, struct text *out)
{
    broker_metadata_add_head(out, RECORD_TYPE, RECORD_VERSION);
    add_user(out, token->owner);
    add_user(out, token->requester);
    broker_metadata_add_varint(out, (uint32_t)token->renewer_count + 1);
    text_add(out, token->renewers);
    broker_metadata_add_i64(out, token->issued_ms);
    broker_metadata_add_i64(out, token->max_ms);
    broker_metadata_add_i64(out, token->expires_ms);
    broker_metadata_add_sized(out, token->id);
    broker_metadata_add_varint(out, 0);
}

static bool take_renewers(struct slice *in, struct users_token *out)
{
    uint32_t count;
    struct slice name;
    if (!broker_metadata_take_varint(in, &count) || count == 0 ||
        count > USERS_TOKEN_RENEWERS_MAX + 1)
        return false;
    const uint8_t *start = in->data;
    for (uint32_t i = 1; i < count; i++)
        if (!take_user(in, &name))
            return false;
    out->renewer_count = count - 1;
    out->renewers = slice_make(start, (size_t)(in->data - start));
    return true;
}

enum err users_token_record_decode(struct slice value, struct users_token *out)
{
    *out = (struct users_token){.renewer_count = 0};
    bool is_fine = broker_metadata_take_head(&value, RECORD_TYPE, RECORD_VERSION) &&
                   take_user(&value, &out->owner) && take_user(&value, &out->requester) &&
                   take_renewers(&value, out) &&
                   broker_metadata_take_i64(&value, &out->issued_ms) &&
                   broker_metadata_take_i64(&value, &out->max_ms) &&
                   broker_metadata_take_i64(&value, &out->expires_ms) &&
                   broker_metadata_take_sized(&value, &out->id) && broker_metadata_take_end(&value);
    return is_fine ? ERR_OK : ERR_CORRUPT;
}

// Encodes and decodes delegation tokens as records of Kafka's metadata log.
// SPDX-License-Identifier: Apache-2.0
//
// A token keeps its renewers encoded, so this file uses lib/record/form.h and not the generated
// codec, which would allocate an array. The fields:
//   frame version (1), type (10, DelegationTokenRecord), version (0), owner, requester, array of
//   renewers, then i64 in ms since 1970: issue time, maximum time, expiry time; token id, count of
//   tagged fields (0)
// Owner, requester and renewers are prefixed with the principal type: "User:alice".
#include "state/users/token_state.h"

#define FRAME_VERSION  1
#define RECORD_TYPE    10
#define RECORD_VERSION 0
#define USER           "User:"

void users_token_record_put_user(struct form_out *w, struct slice name)
{
    form_put_count(w, strlen(USER) + name.size + 1);
    form_put(w, USER, strlen(USER));
    form_put(w, name.data, name.size);
}

static struct slice take_user(struct form_in *r)
{
    struct slice principal = form_take_text(r, false);
    size_t size = strlen(USER);
    if (principal.size > size && memcmp(principal.data, USER, size) == 0)
        return slice_make(principal.data + size, principal.size - size);
    r->err = ERR_CORRUPT;
    return SLICE_NULL;
}

bool users_token_renewer(struct slice *renewers, struct slice *out_name)
{
    struct form_in r = {.rest = *renewers};
    if (renewers->size == 0)
        return false;
    *out_name = take_user(&r);
    *renewers = r.rest;
    return !r.err;
}

enum err users_token_record_encode(const struct users_token *token, struct codec_output *out)
{
    struct form_out w = {.out = out};
    form_put_count(&w, FRAME_VERSION);
    form_put_count(&w, RECORD_TYPE);
    form_put_count(&w, RECORD_VERSION);
    users_token_record_put_user(&w, token->owner);
    users_token_record_put_user(&w, token->requester);
    form_put_count(&w, token->renewer_count + 1);
    form_put(&w, token->renewers.data, token->renewers.size);
    form_put_i64(&w, token->issued_ms);
    form_put_i64(&w, token->max_ms);
    form_put_i64(&w, token->expires_ms);
    form_put_text_not_null(&w, token->id);
    form_put_count(&w, 0);
    return w.err;
}

enum err users_token_record_decode(struct slice value, struct users_token *out)
{
    struct form_in r = {.rest = value};
    *out = (struct users_token){.renewer_count = 0};
    if (form_take_varint(&r) != FRAME_VERSION || form_take_varint(&r) != RECORD_TYPE ||
        form_take_varint(&r) != RECORD_VERSION)
        return ERR_CORRUPT;
    out->owner = take_user(&r);
    out->requester = take_user(&r);
    out->renewer_count = form_take_count(&r, 1);
    if (out->renewer_count > USERS_TOKEN_RENEWERS_MAX)
        return ERR_CORRUPT;
    out->renewers = r.rest;
    for (size_t i = 0; i < out->renewer_count; i++)
        (void)take_user(&r);
    out->renewers.size -= r.rest.size;
    out->issued_ms = form_take_i64(&r);
    out->max_ms = form_take_i64(&r);
    out->expires_ms = form_take_i64(&r);
    out->id = form_take_text(&r, false);
    return form_take_varint(&r) != 0 || r.err || r.rest.size > 0 ? ERR_CORRUPT : ERR_OK;
}

// CONNECT read from JSON, INFO written as JSON.
// SPDX-License-Identifier: Apache-2.0
#include <strings.h>

#include "lib/json/json.h"
#include "lib/wire/nats_json.h"

enum member_kind { MEMBER_BOOL, MEMBER_INT, MEMBER_STRING };

struct member {
    const char *name;
    enum member_kind kind;
    size_t offset;
};

#define MEMBER(name, kind)                                                                         \
    {                                                                                              \
#name, kind, offsetof(struct wire_nats_connect, name)                                      \
    }

static const struct member MEMBERS[] = {
    MEMBER(verbose, MEMBER_BOOL),
    MEMBER(pedantic, MEMBER_BOOL),
    MEMBER(echo, MEMBER_BOOL),
    MEMBER(tls_required, MEMBER_BOOL),
    MEMBER(headers, MEMBER_BOOL),
    MEMBER(no_responders, MEMBER_BOOL),
    MEMBER(new_account, MEMBER_BOOL),
    MEMBER(protocol, MEMBER_INT),
    MEMBER(nkey, MEMBER_STRING),
    MEMBER(jwt, MEMBER_STRING),
    MEMBER(sig, MEMBER_STRING),
    MEMBER(auth_token, MEMBER_STRING),
    MEMBER(user, MEMBER_STRING),
    MEMBER(pass, MEMBER_STRING),
    MEMBER(name, MEMBER_STRING),
    MEMBER(lang, MEMBER_STRING),
    MEMBER(version, MEMBER_STRING),
    MEMBER(account, MEMBER_STRING),
    MEMBER(remote_account, MEMBER_STRING),
    MEMBER(proxy_sig, MEMBER_STRING),
};

void wire_nats_json_connect_init(struct wire_nats_connect *connect)
{
    *connect = (struct wire_nats_connect){.verbose = true, .pedantic = true, .echo = true};
}

static const struct member *find_member(struct slice key)
{
    for (size_t i = 0; i < COUNT_OF(MEMBERS); i++)
        if (strlen(MEMBERS[i].name) == key.size &&
            strncasecmp(MEMBERS[i].name, (const char *)key.data, key.size) == 0)
            return &MEMBERS[i];
    return NULL;
}

static enum err set_member(const struct member *member, const struct json_token *token,
                           struct arena *arena, struct wire_nats_connect *connect)
{
    void *field = (char *)connect + member->offset;
    if (token->kind == JSON_NULL)
        return ERR_OK;
    switch (member->kind) {
    case MEMBER_BOOL:
        if (token->kind != JSON_TRUE && token->kind != JSON_FALSE)
            return ERR_INVALID;
        *(bool *)field = token->kind == JSON_TRUE;
        return ERR_OK;
    case MEMBER_INT:
        if (token->kind != JSON_NUMBER || !text_parse_i64(token->raw, field))
            return ERR_INVALID;
        return ERR_OK;
    default:
        if (token->kind != JSON_STRING)
            return ERR_INVALID;
        return json_unescape(token, arena, field);
    }
}

enum err wire_nats_json_connect_decode(struct slice input, struct arena *arena,
                                       struct wire_nats_connect *connect)
{
    struct json_reader json;
    struct json_token token, value;
    json_reader_init(&json, input);
    if (!json_next(&json, &token) || (token.kind != JSON_OBJECT && token.kind != JSON_NULL))
        return ERR_INVALID;
    while (json_next_member(&json, &token, &value)) {
        struct slice name;
        enum err err = json_unescape(&token, arena, &name);
        const struct member *member = err ? NULL : find_member(name);
        if (member)
            err = set_member(member, &value, arena, connect);
        if (err)
            return err;
    }
    return json_read(&json, &token);
}

void wire_nats_json_info_encode(const struct wire_nats_info *info, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    text_add_text(out, "INFO ");
    json_object(w, NULL);
    json_string(w, "server_id", info->server_id);
    json_string(w, "server_name", info->server_name);
    json_string(w, "version", info->version);
    json_uint(w, "proto", (uint64_t)MAX(info->proto, 0));
    json_string_nonempty(w, "git_commit", info->git_commit);
    json_string(w, "go", info->go);
    json_string(w, "host", info->host);
    json_uint(w, "port", info->port);
    json_bool(w, "headers", info->headers);
    json_flag(w, "auth_required", info->auth_required);
    json_flag(w, "tls_required", info->tls_required);
    json_flag(w, "tls_verify", info->tls_verify);
    json_flag(w, "tls_available", info->tls_available);
    json_uint(w, "max_payload", info->max_payload);
    json_flag(w, "jetstream", info->jetstream);
    json_string_nonempty(w, "ip", info->ip);
    json_uint_nonzero(w, "client_id", info->client_id);
    json_string_nonempty(w, "client_ip", info->client_ip);
    json_string_nonempty(w, "nonce", info->nonce);
    json_string_nonempty(w, "cluster", info->cluster);
    json_string_nonempty(w, "domain", info->domain);
    if (info->connect_urls_count > 0) {
        json_array(w, "connect_urls");
        for (size_t i = 0; i < info->connect_urls_count; i++)
            json_string(w, NULL, info->connect_urls[i]);
        json_end(w);
    }
    json_flag(w, "ldm", info->ldm);
    json_flag(w, "connect_info", info->connect_info);
    json_string_nonempty(w, "remote_account", info->remote_account);
    json_flag(w, "acc_is_sys", info->acc_is_sys);
    json_uint_nonzero(w, "api_lvl", info->api_lvl);
    json_string_nonempty(w, "xkey", info->xkey);
    json_end(w);
    text_add_text(out, " \r\n");
}

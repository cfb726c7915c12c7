// NATS's JSON: a decoder of CONNECT and an encoder of INFO.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

/* Options of a client's CONNECT. Strings are null if never given. */
struct wire_nats_connect {
    bool verbose;
    bool pedantic;
    bool echo;
    bool tls_required;
    bool headers;
    bool no_responders;
    bool new_account;
    int64_t protocol;
    struct slice nkey;
    struct slice jwt;
    struct slice sig;
    struct slice auth_token;
    struct slice user;
    struct slice pass;
    struct slice name;
    struct slice lang;
    struct slice version;
    struct slice account;
    struct slice remote_account;
    struct slice proxy_sig;
};

/* nats-server's defaults before CONNECT: verbose, pedantic and echo are on. */
void wire_nats_json_connect_init(struct wire_nats_connect *connect);
/* Sets the members present in json and keeps the others, so that a second CONNECT updates the
 * first. Names in any case; unknown names and null values are ignored; the last duplicate wins.
 * ERR_INVALID: a wrong type (nats-server then closes without -ERR). Strings point into json or the
 * arena. After an error *connect may be partly changed. */
enum err wire_nats_json_connect_decode(struct slice json, struct arena *arena,
                                       struct wire_nats_connect *connect);

/* Fields of INFO; those after `proto` are omitted if zero, false or null, except the ones that
 * nats-server always sends. */
struct wire_nats_info {
    struct slice server_id;
    struct slice server_name;
    struct slice version;
    int proto;
    struct slice git_commit;
    struct slice go;   /* always sent */
    struct slice host; /* always sent */
    uint16_t port;     /* always sent */
    bool headers;      /* always sent */
    bool auth_required;
    bool tls_required;
    bool tls_verify;
    bool tls_available;
    uint64_t max_payload; /* always sent */
    bool jetstream;
    struct slice ip;
    uint64_t client_id;
    struct slice client_ip;
    struct slice nonce;
    struct slice cluster;
    struct slice domain;
    const struct slice *connect_urls;
    size_t connect_urls_count;
    bool ldm;
    bool connect_info;
    struct slice remote_account;
    bool acc_is_sys;
    uint32_t api_lvl;
    struct slice xkey;
};

/* Adds "INFO {...} \r
 * " in nats-server's field order; out of memory sets out->failed. */
void wire_nats_json_info_encode(const struct wire_nats_info *info, struct text *out);

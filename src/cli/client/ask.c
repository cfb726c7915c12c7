// A small Kafka client over the generated codecs; everything has a deadline.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/ask.h"

#include <stdlib.h>

#include "cli/client/conn.h"
#include "cli/client/sasl.h"
#include "lib/base/text.h"
#include "lib/security/certificate.h"
#include "lib/wire/kafka_api_versions.h"
#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_codecs.h"
#include "lib/wire/kafka_error.h"
#include "lib/wire/kafka_request_header.h"
#include "lib/wire/kafka_response_header.h"

struct cli_ask {
    struct cli_conn conn;
    int timeout_ms;
    int32_t correlation_id;
    struct arena arena; /* what the server said about itself */
    struct kafka_api_versions_response versions;
};

bool cli_ask_parse_address(struct slice text, const char *port_default, struct arena *arena,
                           struct cli_ask_address *out)
{
    struct slice scheme = SLICE_LITERAL("PLAINTEXT://"); /* as listeners are written */
    if (text.size > scheme.size && memcmp(text.data, scheme.data, scheme.size) == 0)
        text = slice_make(text.data + scheme.size, text.size - scheme.size);
    const uint8_t *end = text.data + text.size;
    struct slice host = text, port = slice_text(port_default);
    bool bracket = text.size > 0 && text.data[0] == '[';
    const uint8_t *close = bracket ? memchr(text.data, ']', text.size) : NULL;
    const uint8_t *colon = bracket ? (close && close + 1 < end ? close + 1 : NULL)
                                   : memrchr(text.data, ':', text.size);
    if (bracket && (!close || (colon && *colon != ':')))
        return false;
    if (colon) {
        host.size = (size_t)(colon - text.data);
        port = slice_make(colon + 1, (size_t)(end - colon - 1));
    }
    if (bracket)
        host = slice_make(text.data + 1, (size_t)(close - text.data - 1));
    uint64_t number;
    if (host.size == 0 || !text_parse_u64(port, &number) || number == 0 || number > UINT16_MAX)
        return false;
    out->host = (const char *)arena_copy(arena, host).data;
    out->port = (const char *)arena_copy(arena, port).data;
    return out->host && out->port;
}

struct slice cli_ask_next_address(struct slice *rest)
{
    const uint8_t *comma = rest->size > 0 ? memchr(rest->data, ',', rest->size) : NULL;
    struct slice first = slice_make(rest->data, comma ? (size_t)(comma - rest->data) : rest->size);
    *rest = comma ? slice_make(comma + 1, rest->size - first.size - 1) : SLICE_NULL;
    return first;
}

/* Someone else's first bytes, read as a length. */
static const char *stranger(uint32_t length)
{
    uint8_t bytes[4];
    be32_put(bytes, length);
    if (memcmp(bytes, "INFO", 4) == 0 || memcmp(bytes, "-ERR", 4) == 0)
        return "this is a NATS port; Kafka clients use a different port";
    if (memcmp(bytes, "HTTP", 4) == 0)
        return "this is an HTTP server, not a Kafka server";
    if ((bytes[0] == 0x15 || bytes[0] == 0x16) && bytes[1] == 3)
        return "the server requires TLS: add -X security.protocol=ssl";
    if (memcmp(bytes, "SSH-", 4) == 0)
        return "this is an SSH server, not a Kafka server";
    return NULL;
}

/* The next frame without its length, in the arena; the pages of a long one are touched as its
 * bytes come. */
static enum err receive_frame(struct cli_ask *ask, int64_t deadline_ms, struct arena *arena,
                              struct slice *out, struct diag *diag)
{
    uint8_t head[4];
    enum err err = cli_conn_receive(&ask->conn, head, sizeof(head), deadline_ms);
    if (err)
        return err;
    uint32_t length = be32_get(head);
    const char *who = stranger(length);
    if (who || length > CLI_ASK_SIZE_MAX) {
        diag_set(diag, "%s", who ? who : "the response is too long, or not from a Kafka server");
        return who ? ERR_PROTOCOL : ERR_TOO_LARGE;
    }
    uint8_t *data = arena_alloc(arena, length);
    if (!data)
        return ERR_NO_MEMORY;
    *out = slice_make(data, length);
    return cli_conn_receive(&ask->conn, data, length, deadline_ms);
}

static const struct kafka_codec *codec_of(int16_t key, bool is_response)
{
    for (size_t i = 0; i < kafka_codecs_count; i++)
        if (kafka_codecs[i]->key == key && kafka_codecs[i]->is_response == is_response)
            return kafka_codecs[i];
    return NULL;
}

static enum err send_request(struct cli_ask *ask, const struct cli_ask_call *call, int16_t version,
                             int64_t deadline_ms)
{
    const struct kafka_api *api = kafka_api_find(call->key);
    struct kafka_request_header header = {.request_api_key = call->key,
                                          .request_api_version = version,
                                          .correlation_id = ++ask->correlation_id,
                                          .client_id = SLICE_LITERAL("leat")};
    struct wire_writer w;
    wire_writer_init_growing(&w);
    wire_writer_int32(&w, 0);
    kafka_request_header_encode(&header, kafka_api_request_header_version(api, version), &w);
    codec_of(call->key, false)->encode(call->request, version, &w);
    enum err err = w.error;
    if (!err && w.size - 4 > INT32_MAX)
        err = ERR_TOO_LARGE;
    if (!err) {
        be32_put(w.data, (uint32_t)(w.size - 4));
        err = cli_conn_send(&ask->conn, wire_writer_output(&w), deadline_ms);
    }
    wire_writer_deinit(&w);
    return err;
}

/* The response to a request that has timed out still arrives, before the next response. */
static bool is_late(const struct cli_ask *ask, struct slice frame)
{
    int32_t id = frame.size >= 4 ? (int32_t)be32_get(frame.data) : 0;
    return id > 0 && id < ask->correlation_id;
}

static enum err call_version(struct cli_ask *ask, const struct cli_ask_call *call, int16_t version,
                             struct diag *diag)
{
    const struct kafka_api *api = kafka_api_find(call->key);
    int64_t deadline_ms = cli_conn_now_ms() + ask->timeout_ms;
    enum err err = send_request(ask, call, version, deadline_ms);
    struct slice frame = SLICE_NULL;
    for (bool is_due = !err; is_due; is_due = !err && is_late(ask, frame))
        err = receive_frame(ask, deadline_ms, call->arena, &frame, diag);
    if (err)
        return err;
    struct wire_reader r;
    wire_reader_init(&r, frame, call->arena);
    struct kafka_response_header header;
    kafka_response_header_read(&r, kafka_api_response_header_version(api, version), &header);
    if (!r.error && header.correlation_id != ask->correlation_id)
        return ERR_CORRUPT;
    /* A server that does not know the version of ApiVersions answers in version 0. */
    bool old = call->key == KAFKA_API_API_VERSIONS && wire_reader_left(&r) >= 2 &&
               be16_get(r.at) == KAFKA_UNSUPPORTED_VERSION;
    codec_of(call->key, true)->read(&r, old ? 0 : version, call->response);
    return r.error ? ERR_CORRUPT : ERR_OK;
}

static void describe(enum err err, const struct cli_ask *ask, struct diag *diag)
{
    if (err == ERR_TIMEOUT)
        diag_set(diag, "no response within %d ms", ask->timeout_ms);
    else if (err == ERR_CLOSED)
        diag_set(diag, "the server closed the connection");
    else if (err == ERR_CORRUPT)
        diag_set(diag, "the response is not from a Kafka server");
    else if (err && err != ERR_PROTOCOL && err != ERR_TOO_LARGE)
        diag_set(diag, "%s", err_text(err));
}

static enum err learn_versions(struct cli_ask *ask, struct diag *diag)
{
    struct kafka_api_versions_request request = {.client_software_name = SLICE_LITERAL("leat"),
                                                 .client_software_version =
                                                     SLICE_LITERAL(LEAT_VERSION)};
    struct cli_ask_call call = {.key = KAFKA_API_API_VERSIONS,
                                .request = &request,
                                .response = &ask->versions,
                                .arena = &ask->arena};
    enum err err = call_version(ask, &call, 3, diag);
    if (!err && ask->versions.error_code == KAFKA_UNSUPPORTED_VERSION)
        err = call_version(ask, &call, 0, diag);
    if (!err && ask->versions.error_code != 0)
        err = ERR_UNSUPPORTED;
    if (err == ERR_CORRUPT || err == ERR_TOO_LARGE || err == ERR_CLOSED) {
        if (err == ERR_CLOSED)
            diag_set(
                diag, "the server closed the connection: %s",
                ask->conn.ssl
                    ? "if it requires a client certificate, add -X ssl.certificate.location=FILE "
                      "-X ssl.key.location=FILE; its log shows why a certificate is rejected"
                    : "if it requires TLS, add -X security.protocol=ssl");
        else if (err != ERR_TOO_LARGE)
            describe(err, ask, diag);
        return err == ERR_CLOSED ? err : ERR_PROTOCOL;
    }
    describe(err, ask, diag);
    return err;
}

enum err cli_ask_open(const struct cli_ask_address *address, int timeout_ms, struct cli_ask **out,
                      struct diag *diag)
{
    struct cli_ask *ask = calloc(1, sizeof(*ask));
    if (!ask)
        return ERR_NO_MEMORY;
    arena_init(&ask->arena, 0);
    ask->timeout_ms = timeout_ms;
    ask->conn.fd = -1;
    enum err err = cli_conn_connect(address, timeout_ms, &ask->conn, diag);
    if (!err && address->tls)
        err = cli_conn_start_tls(&ask->conn, address, timeout_ms, diag);
    if (!err)
        err = learn_versions(ask, diag);
    if (!err && address->sasl)
        err = cli_sasl_authenticate(address->sasl, ask, diag);
    if (err)
        cli_ask_close(ask);
    else
        *out = ask;
    return err;
}

void cli_ask_close(struct cli_ask *ask)
{
    if (!ask)
        return;
    cli_conn_close(&ask->conn);
    arena_deinit(&ask->arena);
    free(ask);
}

int16_t cli_ask_version(const struct cli_ask *ask, int16_t key)
{
    const struct kafka_api *api = kafka_api_find(key);
    for (size_t i = 0; api && i < ask->versions.api_keys_count; i++) {
        const struct kafka_api_versions_response_api_version *known = &ask->versions.api_keys[i];
        if (known->api_key != key)
            continue;
        int16_t version = MIN(known->max_version, api->version_max);
        return version >= MAX(known->min_version, api->version_min) ? version : -1;
    }
    return -1;
}

int64_t cli_ask_certificate_end(const struct cli_ask *ask)
{
    const X509 *certificate = ask->conn.ssl ? SSL_get0_peer_certificate(ask->conn.ssl) : NULL;
    return certificate ? security_certificate_end_ms(certificate) : INT64_MAX;
}

const struct kafka_api_versions_response *cli_ask_versions(const struct cli_ask *ask)
{
    return &ask->versions;
}

enum err cli_ask_call(struct cli_ask *ask, const struct cli_ask_call *call, struct diag *diag)
{
    int16_t version = cli_ask_version(ask, call->key);
    if (call->version_max > 0)
        version = MIN(version, call->version_max);
    if (version < 0) {
        const struct kafka_api *api = kafka_api_find(call->key);
        diag_set(diag, "the server does not support %s", api ? api->name : "this");
        return ERR_UNSUPPORTED;
    }
    enum err err = call_version(ask, call, version, diag);
    describe(err, ask, diag);
    return err;
}

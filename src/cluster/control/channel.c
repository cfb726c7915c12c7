// Connects to a node, negotiates API versions, sends a request and decodes the response.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/control/channel.h"

#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/reactor/dial.h"
#include "lib/wire/kafka_api_versions.h"
#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_request_header.h"
#include "lib/wire/kafka_response_header.h"
#include "lib/wire/kafka_sasl_authenticate.h"
#include "lib/wire/kafka_sasl_handshake.h"

#define DIAL_MS     5000 /* short, so that a restarted node is reached soon */
#define LENGTH_SIZE 4
/* Kafka sends up to 1 MiB, or one batch if that is larger */
#define RESPONSE_SIZE_MAX ((size_t)128 << 20)
#define HANDSHAKE_API     1
#define AUTHENTICATE_API  2
#define VERSIONS_API      3    /* ApiVersions version; supported since Kafka 2.4 */
#define RENEW_PERCENT     80   /* of a SASL session's lifetime, after which it is renewed */
#define RENEW_MIN_MS      1100 /* brokers refuse a second login within a second */

struct cluster_channel {
    struct core *core;
    const char *client_id;
    struct cluster_security secure;
    struct cluster_sasl_exchange *sasl; /* the SASL exchange in progress, or NULL */
    bool has_handshake;                 /* the SASL handshake has completed */
    uint64_t login_ns;                  /* time of the last SASL response */
    int64_t session_ms;                 /* lifetime of the SASL session; 0: unlimited */
    struct cluster_address address;     /* address of dial or conn */
    struct dial *dial;                  /* dial and conn are never both set */
    struct conn *conn;
    struct kafka_api_versions_response versions; /* api_keys is NULL until received */
    struct arena versions_arena;
    struct cluster_request outgoing; /* the pending request; done is NULL if idle */
    struct buf *input;               /* has the response that is being handled; no reference */
    struct buf_range
        oversize; /* the part of a response that has arrived, if it exceeds the budget */
    int32_t correlation_id;
    int16_t version; /* version of the request in flight */
    bool was_dropped;
    struct core_timer timer;
    struct core_task task; /* starts the request */
    struct cluster_traffic traffic;
    struct diag why;
};

static void disconnect(struct cluster_channel *channel)
{
    if (channel->dial)
        dial_cancel(channel->dial);
    if (channel->conn) {
        conn_set_state(channel->conn, NULL);
        conn_abort(channel->conn, CONN_CLOSED_BY_US);
    }
    cluster_login_free(channel->sasl);
    channel->sasl = NULL;
    channel->dial = NULL;
    channel->conn = NULL;
    buf_unref(channel->oversize.buf);
    channel->oversize = (struct buf_range){0};
    channel->versions.api_keys = NULL;
    arena_reset(&channel->versions_arena);
}

static void finish(struct cluster_channel *channel, const void *response)
{
    struct cluster_request outgoing = channel->outgoing;
    struct diag why = channel->why;
    core_timer_cancel(channel->core, &channel->timer);
    core_task_cancel(&channel->task);
    if (!response)
        disconnect(channel);
    channel->outgoing.done = NULL;
    if (outgoing.done)
        outgoing.done(outgoing.arg, response, response ? NULL : why.text);
}

static void fail(struct cluster_channel *channel, const char *why)
{
    diag_set(&channel->why, "%s", why);
    finish(channel, NULL);
}

/* --- requests --------------------------------------------------------------------------------- */

static bool message_write(struct cluster_channel *channel, const struct kafka_codec *codec,
                          const void *message, int16_t version)
{
    const struct kafka_api *api = kafka_api_find(codec->key);
    struct kafka_request_header header = {
        .request_api_key = codec->key,
        .request_api_version = version,
        .correlation_id = ++channel->correlation_id,
        .client_id = slice_text(channel->client_id),
    };
    struct wire_writer w;
    wire_writer_init_growing(&w);
    wire_writer_int32(&w, 0);
    kafka_request_header_encode(&header, kafka_api_request_header_version(api, version), &w);
    codec->encode(message, version, &w);
    channel->version = version;
    bool is_fine = w.error == ERR_OK;
    if (is_fine) {
        be32_put(w.data, (uint32_t)(w.size - LENGTH_SIZE));
        channel->traffic.requests++;
        channel->traffic.bytes_out += w.size;
        is_fine = conn_write(channel->conn, wire_writer_output(&w));
    }
    wire_writer_deinit(&w);
    return is_fine;
}

/* Returns the newest version that both sides support, or -1 with a message in channel->why. */
static int16_t version_common(struct cluster_channel *channel)
{
    const struct kafka_codec *codec = channel->outgoing.request;
    int16_t low = MAX(codec->version_min, channel->outgoing.version_min), high = -1;
    for (size_t i = 0; i < channel->versions.api_keys_count; i++) {
        const struct kafka_api_versions_response_api_version *each = &channel->versions.api_keys[i];
        if (each->api_key == codec->key && each->min_version <= codec->version_max)
            high = MIN(each->max_version, codec->version_max);
    }
    if (high >= low)
        return high;
    diag_set(&channel->why, "it does not support %s version %d, which Kafka 4.3 does",
             kafka_api_find(codec->key)->name, low);
    return -1;
}

static void request_send(struct cluster_channel *channel)
{
    int16_t version = version_common(channel);
    if (channel->outgoing.is_perishable)
        conn_reset_on_close(channel->conn);
    if (version < 0)
        finish(channel, NULL);
    else if (!message_write(channel, channel->outgoing.request, channel->outgoing.message, version))
        fail(channel, err_text(ERR_NO_MEMORY));
}

static void versions_request(struct cluster_channel *channel)
{
    struct kafka_api_versions_request request = {
        .client_software_name = SLICE_LITERAL("leat"),
        .client_software_version = SLICE_LITERAL(LEAT_VERSION),
    };
    if (!message_write(channel, &kafka_api_versions_request_codec, &request, VERSIONS_API))
        fail(channel, err_text(ERR_NO_MEMORY));
}

/* --- SASL authentication ---------------------------------------------------------------------- */

static void login_begin(struct cluster_channel *channel)
{
    struct kafka_sasl_handshake_request request = {
        .mechanism = slice_text(channel->secure.login->mechanism)};
    channel->sasl = cluster_login_new(channel->core, channel->secure.login);
    channel->has_handshake = false;
    if (!channel->sasl ||
        !message_write(channel, &kafka_sasl_handshake_request_codec, &request, HANDSHAKE_API))
        fail(channel, err_text(ERR_NO_MEMORY));
}

static void login_continue(struct cluster_channel *channel, struct slice challenge)
{
    struct kafka_sasl_authenticate_request request;
    if (cluster_login_next(channel->sasl, challenge, &request.auth_bytes, &channel->why)) {
        finish(channel, NULL);
    } else if (!request.auth_bytes.data) {
        cluster_login_free(channel->sasl);
        channel->sasl = NULL;
        request_send(channel);
    } else if (!message_write(channel, &kafka_sasl_authenticate_request_codec, &request,
                              AUTHENTICATE_API)) {
        fail(channel, err_text(ERR_NO_MEMORY));
    }
}

/* --- responses -------------------------------------------------------------------------------- */

static enum err message_read(struct cluster_channel *channel, const struct kafka_codec *codec,
                             struct slice frame, struct arena *arena, void *out)
{
    const struct kafka_api *api = kafka_api_find(codec->key);
    struct kafka_response_header header;
    struct wire_reader r;
    wire_reader_init(&r, frame, arena);
    kafka_response_header_read(&r, kafka_api_response_header_version(api, channel->version),
                               &header);
    if (r.error == ERR_OK && header.correlation_id != channel->correlation_id)
        return ERR_INVALID;
    if (r.error == ERR_OK)
        codec->read(&r, channel->version, out);
    return r.error;
}

static void versions_take(struct cluster_channel *channel, struct slice frame)
{
    enum err err = message_read(channel, &kafka_api_versions_response_codec, frame,
                                &channel->versions_arena, &channel->versions);
    if (err || channel->versions.error_code != KAFKA_NONE)
        fail(channel, "its ApiVersions response is invalid or reports an error");
    else if (channel->secure.login)
        login_begin(channel);
    else
        request_send(channel);
}

static void login_take(struct cluster_channel *channel, struct slice frame)
{
    struct kafka_sasl_handshake_response handshake;
    struct kafka_sasl_authenticate_response authenticate = {0};
    struct arena arena;
    arena_init(&arena, 0);
    enum err err = channel->has_handshake
                       ? message_read(channel, &kafka_sasl_authenticate_response_codec, frame,
                                      &arena, &authenticate)
                       : message_read(channel, &kafka_sasl_handshake_response_codec, frame, &arena,
                                      &handshake);
    int16_t code = channel->has_handshake || err ? authenticate.error_code : handshake.error_code;
    channel->has_handshake = true;
    channel->login_ns = core_now_ns(channel->core);
    channel->session_ms = authenticate.session_lifetime_ms;
    if (err || code != KAFKA_NONE) {
        diag_set(&channel->why, "authentication of %.*s with %s failed: error %d %.*s",
                 (int)channel->secure.login->name.size,
                 (const char *)channel->secure.login->name.data, channel->secure.login->mechanism,
                 code, (int)MIN(authenticate.error_message.size, (size_t)200),
                 authenticate.error_message.data ? (const char *)authenticate.error_message.data
                                                 : "");
        finish(channel, NULL);
    } else {
        login_continue(channel, authenticate.auth_bytes);
    }
    arena_deinit(&arena);
}

static void response_take(struct cluster_channel *channel, struct slice frame)
{
    const struct kafka_codec *codec = channel->outgoing.response;
    struct arena arena;
    arena_init(&arena, 0);
    void *response = arena_alloc(&arena, codec->size);
    enum err err = response ? message_read(channel, codec, frame, &arena, response) : ERR_NO_MEMORY;
    if (err) {
        diag_set(&channel->why, "cannot decode its response: %s", err_text(err));
        finish(channel, NULL);
    } else {
        finish(channel, response);
    }
    arena_deinit(&arena);
}

static void frame_take(struct cluster_channel *channel, struct buf *buf, struct slice frame)
{
    channel->input = buf;
    channel->traffic.responses++;
    channel->traffic.bytes_in += LENGTH_SIZE + frame.size;
    if (!channel->versions.api_keys)
        versions_take(channel, frame);
    else if (channel->sasl)
        login_take(channel, frame);
    else
        response_take(channel, frame);
}

/* A follower cannot ask for less than one batch. If its memory is full, a batch that exceeds the
 * spare part would never arrive, so its response gets a buffer outside the budget. */
static bool is_oversize(const struct cluster_channel *channel, size_t size)
{
    const struct budget *budget = reactor_budget(core_reactor(channel->core));
    return channel->outgoing.request->key == KAFKA_API_FETCH && size > budget->spare_size / 8 &&
           budget_used(budget) + 2 * size > budget->size_max - budget->spare_size / 2;
}

static struct conn_taken oversize_add(struct cluster_channel *channel, struct slice input)
{
    struct buf *buf = channel->oversize.buf;
    size_t size = MIN(input.size, (size_t)(buf->capacity - channel->oversize.size));
    memcpy(buf->data + channel->oversize.size, input.data, size);
    channel->oversize.size += (uint32_t)size;
    if (channel->oversize.size == buf->capacity) {
        channel->oversize = (struct buf_range){0};
        frame_take(channel, buf, slice_make(buf->data, buf->capacity));
        buf_unref(buf);
    }
    return (struct conn_taken){size, 0};
}

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct cluster_channel *channel = conn_state(conn);
    struct slice input = buf_range_slice(range);
    if (!channel)
        return (struct conn_taken){range.size, 0};
    if (channel->oversize.buf)
        return oversize_add(channel, input);
    if (input.size < LENGTH_SIZE)
        return (struct conn_taken){0, LENGTH_SIZE};
    size_t size = be32_get(input.data);
    if (size > RESPONSE_SIZE_MAX || !channel->outgoing.done) {
        fail(channel, "it sent data that is not a Kafka response");
        return (struct conn_taken){range.size, 0};
    }
    if (input.size >= LENGTH_SIZE + size) {
        frame_take(channel, range.buf, slice_make(input.data + LENGTH_SIZE, size));
        return (struct conn_taken){LENGTH_SIZE + size, 0};
    }
    if (is_oversize(channel, size) && (channel->oversize.buf = buf_new(size)))
        return (struct conn_taken){LENGTH_SIZE, 0};
    return (struct conn_taken){0, LENGTH_SIZE + size};
}

static void on_close(struct conn *conn, enum conn_close_reason reason)
{
    struct cluster_channel *channel = conn_state(conn);
    if (!channel)
        return;
    channel->conn = NULL;
    channel->was_dropped = channel->outgoing.done && channel->versions.api_keys && !channel->sasl;
    fail(channel,
         reason == CONN_CLOSED_SHUTDOWN ? "this server is stopping" : "the connection was closed");
}

static const struct conn_ops ops = {.on_input = on_input, .on_close = on_close};
/* no connection limits: each request has its own timeout */
static const struct conn_limits limits = {0};

/* --- connecting ------------------------------------------------------------------------------- */

static void on_connection(void *arg, struct conn *conn, const char *why)
{
    struct cluster_channel *channel = arg;
    channel->dial = NULL;
    if (!conn) {
        fail(channel, why);
        return;
    }
    channel->conn = conn;
    conn_set_state(conn, channel);
    versions_request(channel);
}

/* Connects, or sends on the open connection. This runs as a task, so that a failure is never
 * reported inside cluster_channel_send(). */
static void task_run(struct core *core, struct core_task *task)
{
    struct cluster_channel *channel = CONTAINER_OF(task, struct cluster_channel, task);
    int64_t age_ms = (int64_t)((core_now_ns(core) - channel->login_ns) / NS_PER_MS);
    /* The peer closes the connection at a request after the end of the session (KIP-368). */
    bool is_expiring =
        channel->session_ms > 0 && age_ms * 100 / RENEW_PERCENT >= channel->session_ms;
    if (channel->conn && is_expiring && age_ms < RENEW_MIN_MS)
        disconnect(channel);
    if (channel->conn) {
        (is_expiring ? login_begin : request_send)(channel);
        return;
    }
    struct dial_options options = {
        .host = channel->address.host,
        .port = channel->address.port,
        .take_context = channel->secure.tls ? security_tls_context(channel->secure.tls) : NULL,
        .timeout_ms = MIN(channel->outgoing.timeout_ms, DIAL_MS),
        .ops = &ops,
        .limits = &limits,
        .done = on_connection,
        .arg = channel,
    };
    channel->dial = dial_start(core, &options);
    if (!channel->dial)
        fail(channel, err_text(ERR_NO_MEMORY));
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_channel *channel = CONTAINER_OF(timer, struct cluster_channel, timer);
    diag_set(&channel->why, "no response within %u ms", channel->outgoing.timeout_ms);
    finish(channel, NULL);
}

struct cluster_channel *cluster_channel_new(struct core *core, const char *client_id,
                                            struct cluster_security secure)
{
    struct cluster_channel *channel = calloc(1, sizeof(*channel));
    if (!channel)
        return NULL;
    channel->core = core;
    channel->client_id = client_id;
    channel->secure = secure;
    arena_init(&channel->versions_arena, 0);
    core_timer_init(&channel->timer, timer_run);
    core_task_init(&channel->task, task_run);
    return channel;
}

void cluster_channel_free(struct cluster_channel *channel)
{
    if (!channel)
        return;
    disconnect(channel);
    core_timer_cancel(channel->core, &channel->timer);
    core_task_cancel(&channel->task);
    arena_deinit(&channel->versions_arena);
    free(channel);
}

void cluster_channel_send(struct cluster_channel *channel, const struct cluster_address *address,
                          const struct cluster_request *outgoing)
{
    CHECK(!channel->outgoing.done);
    if (strcmp(channel->address.host, address->host) != 0 ||
        channel->address.port != address->port || channel->address.epoch != address->epoch)
        disconnect(channel);
    channel->address = *address;
    channel->outgoing = *outgoing;
    channel->was_dropped = false;
    core_timer_set(channel->core, &channel->timer,
                   core_now_ns(channel->core) + outgoing->timeout_ms * NS_PER_MS);
    core_task_post(channel->core, &channel->task);
}

void cluster_channel_abort(struct cluster_channel *channel, const char *why)
{
    fail(channel, why);
}

int64_t cluster_channel_epoch(const struct cluster_channel *channel)
{
    return channel->address.epoch;
}

bool cluster_channel_was_dropped(const struct cluster_channel *channel)
{
    return channel->was_dropped;
}

bool cluster_channel_is_busy(const struct cluster_channel *channel)
{
    return channel->outgoing.done != NULL;
}

struct cluster_traffic cluster_channel_traffic(const struct cluster_channel *channel)
{
    return channel->traffic;
}

struct buf_range cluster_channel_range(const struct cluster_channel *channel, struct slice part)
{
    struct buf *buf = channel->input;
    CHECK(part.data >= buf->data && part.data + part.size <= buf->data + buf->capacity);
    return (struct buf_range){buf, (uint32_t)(part.data - buf->data), (uint32_t)part.size};
}

// Describes this server and its clients for events, reports, traces and the audit log.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/describe.h"

#include <arpa/inet.h>

#include "lib/base/base62.h"
#include "lib/base/date.h"
#include "nats/delivery/peers.h"

#define EVENT_ID_SIZE   22
#define FLAGS_JETSTREAM 7 /* capability flags of nats-server 2.15 with JetStream */

uint16_t nats_describe_address(const struct sockaddr_storage *address, char out[INET6_ADDRSTRLEN])
{
    const void *bytes = &((const struct sockaddr_in *)address)->sin_addr;
    int family = address->ss_family;
    if (family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)address;
        bytes = &v6->sin6_addr;
        if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
            bytes = &v6->sin6_addr.s6_addr[12];
            family = AF_INET;
        }
    }
    if (!inet_ntop(family, bytes, out, INET6_ADDRSTRLEN))
        out[0] = '\0';
    return ntohs(address->ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)address)->sin6_port
                                                : ((const struct sockaddr_in *)address)->sin_port);
}

void nats_describe_client_ip(const struct nats_conn *conn, char out[INET6_ADDRSTRLEN])
{
    (void)nats_describe_address(conn_peer_address(conn->conn), out);
}

void nats_describe_time(struct json_writer *w, const char *key, int64_t time_ms)
{
    char when[DATE_TEXT_SIZE];
    json_text(w, key, date_format_ms(time_ms, when));
}

void nats_describe_traffic(struct json_writer *w, const char *key, uint64_t messages,
                           uint64_t bytes)
{
    json_object(w, key);
    json_uint(w, "msgs", messages);
    json_uint(w, "bytes", bytes);
    json_end(w);
}

void nats_describe_event(const struct nats_core *home, const char *type, struct json_writer *w)
{
    char id[EVENT_ID_SIZE + 1] = {0};
    for (size_t i = 0; i < EVENT_ID_SIZE; i += BASE62_RANDOM_MAX)
        base62_put(id + i, MIN(EVENT_ID_SIZE - i, (size_t)BASE62_RANDOM_MAX),
                   core_random(home->core));
    json_object(w, NULL);
    json_text(w, "type", type);
    json_text(w, "id", id);
    nats_describe_time(w, "timestamp", core_wall_ms(home->core));
}

void nats_describe_tags(const struct nats *nats, struct json_writer *w)
{
    const struct nats_config *started = nats->options.config;
    if (started->tag_count == 0)
        return;
    json_array(w, "tags");
    for (size_t i = 0; i < started->tag_count; i++)
        json_string(w, NULL, started->tags[i]);
    json_end(w);
}

void nats_describe_labels(const struct nats_core *home, struct json_writer *w)
{
    nats_describe_tags(home->nats, w);
    if (!home->config->metadata)
        return;
    json_object(w, "metadata");
    for (const struct nats_config_label *each = home->config->metadata; each; each = each->next) {
        json_key_string(w, each->name);
        json_string(w, NULL, each->value);
    }
    json_end(w);
}

void nats_describe_server(const struct nats_core *home, bool has_labels, struct json_writer *w)
{
    struct nats *nats = home->nats;
    const struct nats_config *config = home->config;
    struct slice id = slice_make(nats->id, NATS_ID_SIZE);
    json_object(w, "server");
    json_string(w, "name", config->server_name.data ? config->server_name : id);
    json_string_nonnull(w, "domain", nats->options.domain);
    json_text(w, "host", nats->host);
    json_string(w, "id", id);
    if (home->peers)
        json_string(w, "cluster", home->peers->bus.cluster_name);
    json_text(w, "ver", NATS_VERSION);
    if (has_labels)
        nats_describe_labels(home, w);
    json_bool(w, "jetstream", config->has_jetstream);
    json_int(w, "flags", config->has_jetstream ? FLAGS_JETSTREAM : 0);
    json_uint(w, "seq", atomic_fetch_add(&nats->response_count, 1) + 1);
    nats_describe_time(w, "time", core_wall_ms(home->core));
    json_end(w);
}

/* As nats-server shows who somebody is. */
static struct slice name_of(const struct nats_conn *conn)
{
    if (conn->principal == &security_principal_anonymous)
        return conn->connect.user;
    return conn->principal->login == SECURITY_LOGIN_TOKEN ? SLICE_LITERAL("[REDACTED]")
                                                          : conn->principal->name;
}

void nats_describe_conn(const struct nats_conn *conn, struct nats_conn_facts *out)
{
    struct core *core = conn->home->core;
    *out = (struct nats_conn_facts){
        .id = conn->id,
        .kind = conn->kind,
        .now_ms = core_wall_ms(core),
        .opened_ms = conn->opened_ms,
        .idle_ns = core_now_ns(core) - MIN(conn->input_ns, core_now_ns(core)),
        .rtt_ns = conn->rtt_ns,
        .in_messages = conn->in_messages,
        .in_bytes = conn->in_bytes,
        .out_messages = conn->out_messages,
        .out_bytes = conn->out_bytes,
        .pending_bytes = conn_output_size(conn->conn),
        .subscription_count = conn->subs.count,
        .name = conn->connect.name,
        .lang = conn->connect.lang,
        .version = conn->connect.version,
        .user = name_of(conn),
        .account = conn->is_connected ? conn->principal->account : SLICE_NULL,
    };
    out->port = nats_describe_address(conn_peer_address(conn->conn), out->ip);
}

void nats_describe_client_info(const struct nats_conn_facts *facts, bool has_rtt,
                               struct json_writer *w)
{
    nats_describe_time(w, "start", facts->opened_ms);
    json_text(w, "host", facts->ip);
    json_uint(w, "id", facts->id);
    json_string_nonempty(w, "acc", facts->account);
    json_string_nonempty(w, "user", facts->user);
    json_string_nonempty(w, "name", facts->name);
    json_string_nonempty(w, "lang", facts->lang);
    json_string_nonempty(w, "ver", facts->version);
    if (has_rtt)
        json_uint_nonzero(w, "rtt", facts->rtt_ns);
}

void nats_describe_client_kind(const struct nats_conn_facts *facts, struct json_writer *w)
{
    json_text(w, "kind", nats_config_is_leaf(facts->kind) ? "Leafnode" : "Client");
    if (!nats_config_is_leaf(facts->kind))
        json_text(w, "client_type", nats_config_client_type(facts->kind));
    if (nats_config_is_mqtt(facts->kind))
        json_string_nonempty(w, "client_id", facts->name);
}

void nats_describe_client(const struct nats_conn *conn, struct slice service, struct text *out)
{
    const struct nats_core *home = conn->home;
    struct slice name = home->config->server_name;
    struct nats_conn_facts facts;
    nats_describe_conn(conn, &facts);
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    nats_describe_client_info(&facts, true, w);
    json_string(w, "server", name.data ? name : slice_text(home->nats->id));
    json_string_nonempty(w, "svc", service);
    nats_describe_client_kind(&facts, w);
    json_end(w);
}

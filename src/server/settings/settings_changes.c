// Which settings of a file that is read again are in force only after a restart.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_changes.h"

#include <string.h>

static bool same_text(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

static void note(struct text *out, bool is_same, const char *name)
{
    if (!is_same)
        text_add_format(out, "%s%s", out->size > 0 ? ", " : "", name);
}

static bool same_listeners(const struct server_settings *a, const struct server_settings *b)
{
    if (a->kafka_listener_count != b->kafka_listener_count)
        return false;
    for (size_t i = 0; i < a->kafka_listener_count; i++)
        if (!server_address_equal(&a->kafka_listeners[i].address, &b->kafka_listeners[i].address))
            return false;
    return true;
}

static bool same_advertised(const struct server_settings *a, const struct server_settings *b)
{
    for (size_t i = 0; i < MIN(a->kafka_listener_count, b->kafka_listener_count); i++)
        if (!same_text(a->kafka_listeners[i].advertised_host,
                       b->kafka_listeners[i].advertised_host) ||
            a->kafka_listeners[i].advertised_port != b->kafka_listeners[i].advertised_port)
            return false;
    return true;
}

static bool same_websocket(const struct server_settings *a, const struct server_settings *b)
{
    const struct nats_config_websocket *one = &a->nats->websocket, *two = &b->nats->websocket;
    bool same = one->is_on == two->is_on && one->rules.same_origin == two->rules.same_origin &&
                one->rules.compresses == two->rules.compresses &&
                one->rules.origin_count == two->rules.origin_count &&
                one->handshake_timeout_ms == two->handshake_timeout_ms &&
                one->ping_interval_ms == two->ping_interval_ms &&
                slice_equal(one->rules.headers, two->rules.headers) &&
                slice_equal(one->token, two->token) &&
                slice_equal(one->user.name, two->user.name) &&
                slice_equal(one->user.password, two->user.password) &&
                slice_equal(one->no_auth_name, two->no_auth_name) &&
                (!one->is_on || server_address_equal(&a->websocket.address, &b->websocket.address));
    for (size_t i = 0; same && i < WEBSOCKET_COOKIE_COUNT; i++)
        same = slice_equal(one->rules.cookies[i], two->rules.cookies[i]);
    for (size_t i = 0; same && i < one->rules.origin_count; i++) {
        const struct http_url *from = &one->rules.origins[i], *to = &two->rules.origins[i];
        same = from->port == to->port && from->is_secure == to->is_secure &&
               slice_equal(from->host, to->host);
    }
    return same;
}

static bool same_tags(const struct server_settings *a, const struct server_settings *b)
{
    bool is_same = a->jetstream.tag_count == b->jetstream.tag_count;
    for (size_t i = 0; is_same && i < a->jetstream.tag_count; i++)
        is_same = slice_equal(a->jetstream.tags[i], b->jetstream.tags[i]);
    return is_same;
}

/* A reload applies the routes, authorization, permissions and pings. */
static bool same_cluster(const struct server_settings *a, const struct server_settings *b)
{
    const struct nats_config_cluster *one = &a->nats->cluster, *two = &b->nats->cluster;
    if (!one->is_on || !two->is_on)
        return one->is_on == two->is_on;
    return slice_equal(one->name, two->name) &&
           slice_equal(one->advertise_host, two->advertise_host) &&
           one->advertise_port == two->advertise_port &&
           one->write_deadline_ms == two->write_deadline_ms &&
           !a->nats_route.tls == !b->nats_route.tls &&
           server_address_equal(&a->nats_route.address, &b->nats_route.address);
}

/* The controller and replication keep the password that they derived from the routes' one. */
static bool same_node_login(const struct server_settings *a, const struct server_settings *b)
{
    const struct cluster_login *one = a->cluster.between_login, *two = b->cluster.between_login;
    if (!a->cluster.is_self_managed)
        return true;
    return one && two ? slice_equal(one->password, two->password) : one == two;
}

static bool same_jetstream(const struct server_settings *a, const struct server_settings *b)
{
    return a->jetstream.is_on == b->jetstream.is_on &&
           slice_equal(a->jetstream.unique_tag, b->jetstream.unique_tag) &&
           a->jetstream.storage_size_max == b->jetstream.storage_size_max &&
           a->jetstream.memory_size_max == b->jetstream.memory_size_max &&
           memcmp(&a->jetstream.limits, &b->jetstream.limits, sizeof(a->jetstream.limits)) == 0 &&
           slice_equal(a->nats->domain, b->nats->domain);
}

#define SAME_BOOL(a, b)   ((a) == (b))
#define SAME_INT(a, b)    ((a) == (b))
#define SAME_LONG(a, b)   ((a) == (b))
#define SAME_DOUBLE(a, b) (!((a) < (b)) && !((a) > (b)))
#define SAME_TEXT(a, b)   same_text(a, b)
#define SAME_LIST(a, b)   same_text(a, b)
#define SAME_RESET(a, b)  ((a) == (b))

static void note_kafka(const struct server_settings *a, const struct server_settings *b,
                       struct text *out)
{
    note(out, same_listeners(a, b), "kafka.listen");
    note(out, a->kafka_anonymous == b->kafka_anonymous, "kafka.anonymous");
    note(out, same_advertised(a, b), "kafka.advertised.listeners");
#define SETTING(kind, field, name, value, min, max, dynamic, doc)                                  \
    note(out, SAME_##kind(a->broker.field, b->broker.field), "kafka." name);
#include "broker/settings.def"
#undef SETTING
}

void server_settings_changes(const struct server_settings *now, const struct server_settings *read,
                             struct text *out)
{
    note(out, same_text(now->data, read->data), "data");
    note(out, !now->encryption.key.kind == !read->encryption.key.kind, "encryption");
    note(out, now->core_count == read->core_count, "cores");
    note(out, slice_equal(now->mask_key, read->mask_key), "masking");
    note(out, now->memory_bytes == read->memory_bytes, "memory");
    note(out, now->scrub_bytes_per_second == read->scrub_bytes_per_second, "scrub_rate");
    note(out,
         now->has_nats == read->has_nats &&
             (!now->has_nats || server_address_equal(&now->nats_address, &read->nats_address)),
         "listen");
    note(out, same_websocket(now, read), "websocket");
    note(out, same_cluster(now, read), "cluster");
    note(out, same_node_login(now, read), "cluster.authorization");
    note(out, now->nats->is_least_loaded == read->nats->is_least_loaded, "queue_groups");
    note(out,
         now->has_http == read->has_http &&
             (!now->has_http || server_address_equal(&now->http_address, &read->http_address)),
         "http");
    note(out,
         now->has_registry == read->has_registry &&
             (!now->has_registry ||
              server_address_equal(&now->registry_address, &read->registry_address)),
         "schema_registry");
    note(out,
         now->console_is_read_only == read->console_is_read_only &&
             slice_equal(now->console_networks, read->console_networks),
         "console");
    note(out, now->monitoring_asks_login == read->monitoring_asks_login, "monitoring");
    note(out, same_text(now->pid_file, read->pid_file), "pid_file");
    note(out, same_text(now->log_file, read->log_file), "log_file");
    note(out, same_text(now->ports_file_dir, read->ports_file_dir), "ports_file_dir");
    note(out, slice_equal(now->nats->view_prefix, read->nats->view_prefix), "leat_view");
    note(out, same_jetstream(now, read), "jetstream");
    note(out, same_tags(now, read), "server_tags");
    note_kafka(now, read, out);
}

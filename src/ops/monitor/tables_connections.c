// Fills sys.connections from the connection reports of NATS, Kafka and PostgreSQL.
// SPDX-License-Identifier: Apache-2.0
#include "ops/monitor/tables_connections.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/tenant.h"
#include "kafka/report.h"
#include "kafka/usage.h"
#include "nats/report/report.h"
#include "sql/postgres/postgres.h"
#include "sql/query/json.h"
#include "sql/query/steps.h"

#define STEP_CONNECTIONS 128

struct report {
    struct text text;
    struct slice rest; /* its connections that have no row yet, or null */
};

/* State of one fill: NATS is queried first, then Kafka. */
struct walk {
    const struct monitor_tables *tables;
    struct core *core;
    struct query_rows *rows;
    struct report nats;
    struct report kafka;
    struct text scratch;
    bool sees_all;  /* if false, only the caller's own connections */
    bool is_tenant; /* the caller sees only its own account */
};

static struct slice text_of(struct walk *walk, struct slice object, const char *name)
{
    struct slice value = query_json_member(object, name);
    struct slice text = value.size > 1 ? query_json_text(value, &walk->scratch) : SLICE_NULL;
    return text.size > 0 ? text : SLICE_NULL;
}

static void add_number(struct walk *walk, struct slice object, const char *name)
{
    int64_t number;
    struct slice value = query_json_member(object, name);
    query_rows_add_integer(walk->rows, query_json_integer(value, &number) ? number : 0);
}

/* Returns true if the caller may see the connection. */
static bool is_visible(struct walk *walk, struct slice object, const char *user)
{
    const struct security_principal *caller = query_rows_caller(walk->rows)->principal;
    if (walk->is_tenant && !slice_equal(text_of(walk, object, "account"), caller->account))
        return false;
    return walk->sees_all || slice_equal(text_of(walk, object, user), caller->name);
}

static void add_names(struct walk *walk, struct slice object, const char *user)
{
    query_rows_add_text(walk->rows, text_of(walk, object, "name"));
    query_rows_add_text(walk->rows, text_of(walk, object, user));
}

/* --- PostgreSQL ------------------------------------------------------------------------------- */

static void add_postgres(void *arg, const struct postgres_connection *one)
{
    const struct walk *walk = arg;
    const struct security_principal *caller = query_rows_caller(walk->rows)->principal;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)one->peer;
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)one->peer;
    bool is_v6 = one->peer->ss_family == AF_INET6;
    char id[32], ip[INET6_ADDRSTRLEN] = "", address[80];
    if ((walk->is_tenant && !slice_equal(one->principal->account, caller->account)) ||
        !(walk->sees_all || security_principal_is_same(one->principal, caller)))
        return;
    (void)inet_ntop(one->peer->ss_family,
                    is_v6 ? (const void *)&v6->sin6_addr : (const void *)&v4->sin_addr, ip,
                    sizeof(ip));
    (void)snprintf(id, sizeof(id), "postgres-%u", one->id);
    (void)snprintf(address, sizeof(address), is_v6 ? "[%s]:%u" : "%s:%u", ip,
                   ntohs(is_v6 ? v6->sin6_port : v4->sin_port));
    query_rows_add_text(walk->rows, slice_text(id));
    query_rows_add_text(walk->rows, SLICE_LITERAL("postgres"));
    query_rows_add_text(walk->rows, slice_text(address));
    query_rows_add_text(walk->rows, one->application.size > 0 ? one->application : SLICE_NULL);
    query_rows_add_text(walk->rows, one->principal->name);
    query_rows_add_integer(walk->rows, one->age_s);
    query_rows_add_integer(walk->rows, 0);
    query_rows_add_integer(walk->rows, (int64_t)one->rows);
    query_rows_add_integer(walk->rows, (int64_t)one->bytes_in);
    query_rows_add_integer(walk->rows, (int64_t)one->bytes_out);
}

/* --- Kafka ------------------------------------------------------------------------------------ */

static void add_kafka(struct walk *walk, struct slice one)
{
    char id[32];
    int64_t number, opened_ms;
    if (!is_visible(walk, one, "user") ||
        !query_json_integer(query_json_member(one, "id"), &number) ||
        !query_json_integer(query_json_member(one, "opened_ms"), &opened_ms))
        return;
    (void)snprintf(id, sizeof(id), "kafka-%lld", (long long)number);
    query_rows_add_text(walk->rows, slice_text(id));
    query_rows_add_text(walk->rows, SLICE_LITERAL("kafka"));
    query_rows_add_text(walk->rows, text_of(walk, one, "address"));
    add_names(walk, one, "user");
    query_rows_add_integer(walk->rows,
                           MAX(core_wall_ms(walk->core) - opened_ms, (int64_t)0) / 1000);
    add_number(walk, one, "records_in");
    add_number(walk, one, "records_out");
    add_number(walk, one, "bytes_in");
    add_number(walk, one, "bytes_out");
}

/* --- NATS ------------------------------------------------------------------------------------- */

/* Converts "1d2h3m4s" to seconds. */
static int64_t seconds_of(struct slice text)
{
    int64_t total = 0, number = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte >= '0' && byte <= '9') {
            number = number * 10 + byte - '0';
            continue;
        }
        total += number * (byte == 'd' ? 86400 : byte == 'h' ? 3600 : byte == 'm' ? 60 : 1);
        number = 0;
    }
    return total;
}

static void add_nats(struct walk *walk, struct slice one)
{
    char id[32], address[80];
    int64_t number, port;
    if (!is_visible(walk, one, "authorized_user") ||
        !query_json_integer(query_json_member(one, "cid"), &number) ||
        !query_json_integer(query_json_member(one, "port"), &port))
        return;
    struct slice ip = text_of(walk, one, "ip");
    bool is_v6 = ip.data && memchr(ip.data, ':', ip.size);
    (void)snprintf(id, sizeof(id), "nats-%lld", (long long)number);
    (void)snprintf(address, sizeof(address), "%s%.*s%s:%lld", is_v6 ? "[" : "", (int)ip.size,
                   (const char *)ip.data, is_v6 ? "]" : "", (long long)port);
    query_rows_add_text(walk->rows, slice_text(id));
    query_rows_add_text(walk->rows, text_of(walk, one, "type"));
    query_rows_add_text(walk->rows, slice_text(address));
    add_names(walk, one, "authorized_user");
    query_rows_add_integer(walk->rows, seconds_of(text_of(walk, one, "uptime")));
    add_number(walk, one, "in_msgs");
    add_number(walk, one, "out_msgs");
    add_number(walk, one, "in_bytes");
    add_number(walk, one, "out_bytes");
}

/* --- filling ---------------------------------------------------------------------------------- */

static void report_keep(struct walk *walk, struct report *report, struct slice list)
{
    text_add(&report->text, list);
    report->rest = text_slice(&report->text);
    if (!list.data || report->text.failed || !query_json_begin_array(&report->rest)) {
        report->rest = SLICE_NULL;
        query_rows_fail(walk->rows);
    }
}

static bool report_next(struct report *report, struct slice *out)
{
    if (report->rest.data && query_json_next_element(&report->rest, out))
        return true;
    text_deinit(&report->text);
    *report = (struct report){0};
    return false;
}

static bool connection_next(void *state, struct core *core, struct query_rows *rows)
{
    struct walk *walk = state;
    struct slice one;
    if (report_next(&walk->nats, &one)) {
        add_nats(walk, one);
        return true;
    }
    if (report_next(&walk->kafka, &one)) {
        add_kafka(walk, one);
        return true;
    }
    postgres_each(walk->tables->postgres, add_postgres, walk);
    text_deinit(&walk->scratch);
    return false;
}

static void on_kafka_report(void *arg, struct slice list)
{
    struct walk *walk = arg;
    report_keep(walk, &walk->kafka, list);
    query_steps_run(
        walk->core, walk->rows,
        &(struct query_steps_options){connection_next, walk, sizeof(*walk), STEP_CONNECTIONS});
    free(walk);
}

static void on_nats_report(void *arg, struct slice page)
{
    struct walk *walk = arg;
    report_keep(walk, &walk->nats, query_json_member(page, "connections"));
    kafka_usage_report(walk->tables->kafka, on_kafka_report, walk);
}

void monitor_tables_connections(void *arg, struct core *core, struct query_rows *rows)
{
    const struct monitor_tables *tables = arg;
    const struct nats_report_options options = {.limit = UINT64_MAX, .auth = true};
    struct walk *walk = malloc(sizeof(*walk));
    if (!walk) {
        query_rows_fail(rows);
        query_rows_end(rows);
        return;
    }
    *walk = (struct walk){.tables = tables, .core = core, .rows = rows};
    text_init(&walk->scratch);
    walk->is_tenant = broker_tenant_is(query_rows_caller(rows)->principal);
    walk->sees_all =
        broker_authorizer_allows(core, query_rows_caller(rows), SECURITY_ACL_CLUSTER,
                                 SECURITY_ACL_DESCRIBE, SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME));
    nats_report_connz(tables->nats, &options, on_nats_report, walk);
}

/* --- counting --------------------------------------------------------------------------------- */

static void count_postgres(void *arg, const struct postgres_connection *one)
{
    uint64_t *count = arg;
    (*count)++;
}

static void total_fill(void *arg, struct core *core, struct query_rows *rows)
{
    const struct monitor_tables *tables = arg;
    uint64_t count =
        nats_report_client_count(tables->nats) + kafka_report_connections(tables->kafka);
    postgres_each(tables->postgres, count_postgres, &count);
    query_rows_add_integer(rows, (int64_t)count);
    query_rows_end(rows);
}

struct query_table monitor_tables_connections_total(struct monitor_tables *tables)
{
    return (struct query_table){"connections_total", "count INTEGER", total_fill, tables};
}

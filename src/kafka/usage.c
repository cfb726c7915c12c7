// Counts the traffic of each connection, and collects the counters from all cores.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/usage.h"

#include <stdlib.h>

#include "kafka/conn.h"
#include "kafka/state.h"
#include "lib/json/json.h"

void kafka_usage_open(struct kafka_usage *usage, const struct kafka_conn *conn)
{
    const struct core *core = conn_core(kafka_conn_conn(conn));
    struct kafka_core *home = kafka_core(core);
    usage->conn = conn;
    usage->id =
        home->usage_last++ * reactor_core_count(home->kafka->options.reactor) + core_id(core);
    usage->opened_ms = core_wall_ms(core);
    text_init(&usage->client_id);
    list_push_back(&home->usages, &usage->node);
    metric_add(&home->opened, 1);
}

void kafka_usage_close(struct kafka_usage *usage)
{
    list_remove(&usage->node);
    metric_add(&kafka_core(conn_core(kafka_conn_conn(usage->conn)))->closed, 1);
    text_deinit(&usage->client_id);
}

void kafka_usage_move(struct kafka_usage *usage)
{
    list_push_back(&kafka_core(conn_core(kafka_conn_conn(usage->conn)))->usages, &usage->node);
}

void kafka_usage_count(const struct kafka_request *request, size_t bytes_out)
{
    if (!request->conn)
        return;
    struct kafka_usage *usage = kafka_conn_usage(request->conn);
    struct slice name = request->frame.header.client_id;
    usage->bytes_in += request->bytes.size;
    usage->bytes_out += bytes_out;
    if (slice_equal(name, text_slice(&usage->client_id)))
        return;
    text_clear(&usage->client_id);
    text_add(&usage->client_id, name);
}

void kafka_usage_add_records(const struct kafka_request *request, int64_t in, int64_t out)
{
    if (!request->conn)
        return;
    struct kafka_usage *usage = kafka_conn_usage(request->conn);
    usage->records_in += (uint64_t)in;
    usage->records_out += (uint64_t)out;
}

/* --- the report ------------------------------------------------------------------------------- */

struct walk {
    struct core_message message;
    unsigned next; /* next core to visit */
    unsigned count;
    struct text text;
    struct json_writer writer; /* appends to text */
    kafka_usage_fn fn;
    void *arg;
};

static void add_usage(struct json_writer *w, const struct kafka_usage *usage)
{
    char peer[KAFKA_ENDPOINT_PEER_SIZE];
    const struct security_principal *principal = kafka_conn_principal(usage->conn);
    kafka_endpoint_of_peer(kafka_conn_conn(usage->conn), peer);
    json_object(w, NULL);
    json_uint(w, "id", usage->id);
    json_text(w, "address", peer);
    json_string(w, "name", text_slice(&usage->client_id));
    json_string(w, "user", principal->login == SECURITY_LOGIN_NONE ? SLICE_NULL : principal->name);
    json_string(w, "account", principal->account);
    json_int(w, "opened_ms", usage->opened_ms);
    json_uint(w, "records_in", usage->records_in);
    json_uint(w, "records_out", usage->records_out);
    json_uint(w, "bytes_in", usage->bytes_in);
    json_uint(w, "bytes_out", usage->bytes_out);
    json_end(w);
}

/* Visits the cores in order, starting with core 0, and then returns to core 0. */
static void walk_step(struct core *core, struct core_message *message)
{
    struct walk *walk = CONTAINER_OF(message, struct walk, message);
    if (walk->next > walk->count) {
        json_end(&walk->writer);
        walk->fn(walk->arg, walk->text.failed ? SLICE_NULL : text_slice(&walk->text));
        text_deinit(&walk->text);
        free(walk);
        return;
    }
    list_for_each (node, &kafka_core(core)->usages)
        add_usage(&walk->writer, LIST_ENTRY(node, struct kafka_usage, node));
    unsigned to = walk->next++;
    core_send(core, to < walk->count ? to : 0, message);
}

void kafka_usage_report(const struct kafka *kafka, kafka_usage_fn fn, void *arg)
{
    struct core *core = reactor_core(kafka->options.reactor, 0);
    struct walk *walk = malloc(sizeof(*walk));
    if (!walk) {
        fn(arg, SLICE_NULL);
        return;
    }
    *walk = (struct walk){.message.run = walk_step,
                          .next = 1,
                          .count = reactor_core_count(kafka->options.reactor),
                          .writer = {.out = &walk->text, .style = JSON_PLAIN},
                          .fn = fn,
                          .arg = arg};
    json_array(&walk->writer, NULL);
    core_send(core, 0, &walk->message);
}

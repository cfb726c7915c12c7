// The workload of keyed sources whose topics have old rows and get the default retention.
// SPDX-License-Identifier: Apache-2.0
//
// CREATE SOURCE refuses such a topic, so each topic is first created without a limit. Once its
// source is confirmed, the operator exposes it: the topic is deleted and created again, or its
// limits are reset. In a cluster both go directly to the controller, as through a broker that knows
// no sources. The first source has no key, and its records must expire.
#include <inttypes.h>

#include "lib/wire/kafka_produce.h"
#include "sim/server/kafka_admin.h"
#include "sim/server/kafka_batches.h"
#include "sim/server/sql_client.h"
#include "sim/server/threads.h"
#include "sql/continuous/task.h"

#define TABLE_COUNT   4
#define KEY_COUNT     8
#define REPLICAS      3
#define AGE_MS        (INT64_C(30) * 86400000)
#define BY_ID_VERSION 13 /* of Produce and Fetch; a node may still lead the deleted topic */
#define REFUSAL       "continuous: a retention cannot be lifted"

enum stage { STAGE_UNUSED, STAGE_CREATE, STAGE_DECLARE, STAGE_DELETE, STAGE_RETURN, STAGE_EXPOSED };

struct row {
    int64_t offset;  /* of the newest acknowledged record of the key */
    uint32_t number; /* in its value; 0: the key has none */
};

static struct table {
    struct caller client;
    char name[8];
    unsigned route;
    enum stage stage;
    bool is_keyed;
    bool is_compacted;
    bool is_recreated; /* otherwise it has its rows before the source is declared */
    struct row rows[KEY_COUNT];
    int64_t end; /* of the acknowledged records */
    uint32_t sent_count;
    unsigned sent_key;
    bool is_scanning;
    int64_t scan_offset;
    unsigned scan_keys; /* the set of keys whose rows the scan has found */
    int32_t scan_epoch;
    int32_t checked_epoch; /* the leader epoch in which the last complete scan began */
    bool has_expired;
    uint64_t sent_at, served_at;
} tables[TABLE_COUNT];

static struct sim *sim;
static struct admin admin; /* of a single server */
static struct sql_client declarer;
static struct core_timer timer;
static struct table *current; /* which the operator is preparing, or NULL */
static bool is_final, is_over;
static char lack_text[512];

static struct model_partition *replicas_of(const char *topic)
{
    struct controller *c = &sim->site.controller;
    int32_t at = partition_named(c, slice_text(topic), 0);
    return at < 0 ? NULL : &c->partitions[at];
}

static void lead(const struct model_partition *replicas, int32_t id)
{
    struct controller *c = &sim->site.controller;
    (void)leader_set(c, (int32_t)(replicas - c->partitions), id);
    host_wake(&c->host);
}

/* --- the rows --------------------------------------------------------------------------------- */

static struct slice value_of(unsigned key, uint32_t number)
{
    static char text[512];
    return slice_text(format_into(text, "{\"k\":\"%u\",\"n\":%u}", key, number));
}

static int16_t retriable(int16_t code)
{
    return code == KAFKA_UNKNOWN_TOPIC_ID ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : code;
}

static int16_t produced(struct caller *caller, const void *message)
{
    struct table *table = CONTAINER_OF(caller, struct table, client);
    const struct kafka_produce_response *response = message;
    int64_t offset = response->responses->partition_responses->base_offset;
    int16_t code = response->responses->partition_responses->error_code;
    if (code)
        return retriable(code);
    TRACE(&sim->clients, "%s has the key %u at %" PRId64, table->name, table->sent_key, offset);
    table->rows[table->sent_key] = (struct row){offset, table->sent_count};
    table->end = offset + 1;
    table->served_at = table->sent_at;
    return KAFKA_NONE;
}

/* The first row never changes, so any deletion by the retention loses it. */
static void produce(struct table *table)
{
    static struct codec_output batches[TABLE_COUNT];
    struct codec_output *batch = &batches[table - tables];
    struct build build;
    table->sent_key = table->end > 0 ? 1 + (unsigned)sim_dice(sim, KEY_COUNT - 1) : 0;
    char key = (char)('0' + table->sent_key);
    struct build_record record = {.timestamp_ms = core_wall_ms(sim->clients.core) - AGE_MS,
                                  .key = slice_make(&key, 1),
                                  .value = value_of(table->sent_key, ++table->sent_count)};
    build_init(&build, BATCH_SIZE_MAX);
    CHECK(build_add(&build, &record) == ERR_OK);
    batches_finish(sim, &build, batch);
    struct call call = caller_produce_call(&table->client, table->route, batch, produced);
    struct kafka_produce_request *request = call.request;
    request->topic_data->topic_id = *callers_topic_id(table->route);
    call.version = BY_ID_VERSION;
    table->sent_at = ++sim->ledger.clock;
    table->client.rests = true;
    caller_call(&table->client, call);
}

/* A write without a response may follow the acknowledged row, and compaction then removes that. */
static void record_check(struct table *table, int64_t offset, const struct record *record)
{
    unsigned key = record->key.data[0] - (unsigned)'0';
    CHECK(key < KEY_COUNT);
    const struct row *row = &table->rows[key];
    REQUIRE(&sim->site.world,
            !row->number || offset != row->offset ||
                slice_equal(record->value, value_of(key, row->number)),
            "%s has another row at offset %" PRId64, table->name, offset);
    if (offset >= row->offset)
        table->scan_keys |= 1u << key;
}

static void scan_end(struct table *table)
{
    for (unsigned key = 0; key < KEY_COUNT; key++)
        REQUIRE(&sim->site.world, !table->rows[key].number || (table->scan_keys & 1u << key),
                "%s has lost the row of the key %u", table->name, key);
    table->is_scanning = false;
    table->checked_epoch = table->scan_epoch;
}

static int16_t fetched(struct caller *caller, const void *message)
{
    struct table *table = CONTAINER_OF(caller, struct table, client);
    const struct kafka_fetch_response_partition *result =
        ((const struct kafka_fetch_response *)message)->responses->partitions;
    struct slice bytes = result->records.bytes, records;
    struct batch_header header;
    struct record record;
    if (result->log_start_offset > 0 || result->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
        REQUIRE(&sim->site.world, !table->is_keyed, "%s has lost its first rows", table->name);
        table->has_expired = true;
        table->is_scanning = false;
        return KAFKA_NONE;
    }
    while (batches_next(sim, &bytes, &header, &records)) {
        while (record_next(&records, &record) == ERR_OK)
            record_check(table, header.base_offset + record.offset_delta, &record);
        table->scan_offset = batch_last_offset(&header) + 1;
    }
    if (!result->error_code && table->scan_offset >= MAX(table->end, result->high_watermark))
        scan_end(table);
    return retriable(result->error_code);
}

static void fetch(struct table *table)
{
    if (!table->is_scanning) {
        table->is_scanning = true;
        table->scan_offset = table->scan_keys = 0;
        table->scan_epoch = callers_leader_epoch(table->route);
    }
    struct call call = caller_fetch_call(&table->client, table->route, table->scan_offset, fetched);
    struct kafka_fetch_request *request = call.request;
    request->topics->topic_id = *callers_topic_id(table->route);
    call.version = BY_ID_VERSION;
    table->client.rests = table->scan_offset == 0;
    caller_call(&table->client, call);
}

static void client_act(struct caller *caller)
{
    struct table *table = CONTAINER_OF(caller, struct table, client);
    if (is_over || caller_looks_up(caller, table->route))
        return;
    /* A leader notices a hung disk only when it has to write. */
    table->is_scanning &= !caller->has_failed;
    caller->has_failed = false;
    if (table->end > 0 && (table->is_scanning || sim->is_ending || sim_dice(sim, 6) == 0))
        fetch(table);
    else if (table->end > 0 && sim_writer_rests(sim, table->served_at))
        sim_pause(sim, &caller->timer);
    else
        produce(table);
}

static void client_start(struct table *table)
{
    table->route = callers_route_add(table->name, 0);
    if (sim->hub_count > 1)
        callers_route_bind(table->route, &replicas_of(table->name)->topic_id);
    table->client = (struct caller){sim, table->name, .act = client_act};
    caller_start(&table->client);
}

/* --- the operator ----------------------------------------------------------------------------- */

/* Returns false while no node is active. */
static bool topic_create(const struct table *table, bool is_unlimited)
{
    struct controller *c = &sim->site.controller;
    const char *policy = table->is_compacted ? "compact,delete" : "delete";
    if (sim->hub_count == 1) {
        admin_topic_create(
            &admin, table->name, 1,
            FORMAT("cleanup.policy=%s\n%s", policy, is_unlimited ? "retention.ms=-1\n" : ""));
        return true;
    }
    struct kafka_create_topics_request_config settings[] = {
        {SLICE_LITERAL("cleanup.policy"), slice_text(policy)},
        {SLICE_LITERAL("retention.ms"), SLICE_LITERAL("-1")}};
    struct kafka_create_topics_request_topic topic = {.name = slice_text(table->name),
                                                      .num_partitions = 1,
                                                      .replication_factor = REPLICAS,
                                                      .configs = settings,
                                                      .configs_count = is_unlimited ? 2 : 1};
    struct kafka_create_topics_response_topic answer;
    TRACE(&sim->clients, "%s is created %s a limit", table->name,
          is_unlimited ? "without" : "with");
    int16_t code = topic_begin(c, &topic, false, &answer);
    records_write(c);
    host_wake(&c->host);
    return code == KAFKA_NONE;
}

static void topic_delete(const struct table *table)
{
    struct controller *c = &sim->site.controller;
    struct kafka_delete_topics_request_topic topic = {.name = slice_text(table->name)};
    struct kafka_delete_topics_response response;
    struct arena arena;
    if (sim->hub_count == 1) {
        admin_topic_delete(&admin, table->name);
        return;
    }
    arena_init(&arena, 0);
    on_delete_topics(c, &(struct kafka_delete_topics_request){.topics = &topic, .topics_count = 1},
                     &response, &arena);
    arena_deinit(&arena);
    records_write(c);
    host_wake(&c->host);
}

static void limits_reset(const struct table *table)
{
    struct controller *c = &sim->site.controller;
    struct slice name = slice_text(table->name);
    TRACE(&sim->clients, "%s inherits its limits", table->name);
    config_add(c, CLUSTER_RESOURCE_TOPIC, name, SLICE_LITERAL("retention.ms"), SLICE_NULL);
    config_add(c, CLUSTER_RESOURCE_TOPIC, name, SLICE_LITERAL("retention.bytes"), SLICE_NULL);
    records_write(c);
    host_wake(&c->host);
}

/* A repeated request must have reached a single server before the next one is sent. */
static void operator_run(struct core *core, struct core_timer *unused)
{
    struct table *table = current;
    if (!table)
        return;
    sim_wake_in(sim, &timer, 1 + sim_dice(sim, 40));
    if (sim->hub_count == 1 && !admin_is_settled(&admin))
        return;
    if (table->stage == STAGE_CREATE && topic_create(table, true)) {
        table->stage = STAGE_DECLARE;
        if (!table->is_recreated)
            client_start(table);
    } else if (table->stage == STAGE_DELETE) {
        topic_delete(table);
        table->stage = STAGE_RETURN;
    } else if (table->stage == STAGE_RETURN && topic_create(table, false)) {
        table->stage = STAGE_EXPOSED;
    } else if (table->stage == STAGE_EXPOSED) {
        if (table->is_recreated)
            client_start(table);
        current = NULL;
    }
}

static void declarer_act(struct sql_client *client)
{
    if (current && current->stage == STAGE_DECLARE)
        sql_client_send(client, FORMAT("CREATE SOURCE IF NOT EXISTS %s (k TEXT%s, n INTEGER)",
                                       current->name, current->is_keyed ? " PRIMARY KEY" : ""));
}

/* The new leader of the definitions may not know yet that the source is committed. */
static void declarer_done(struct sql_client *client, bool is_ok, const char *text)
{
    if (!is_ok)
        return;
    if (sim->hub_count > 1 && sim_dice(sim, 2))
        lead(replicas_of(CONTINUOUS_TOPIC), sim_hub(sim)->id);
    current->stage = current->is_recreated ? STAGE_DELETE : STAGE_EXPOSED;
    if (!current->is_recreated)
        limits_reset(current);
}

static void table_begin(void)
{
    struct table *table = &tables[sim_dice(sim, TABLE_COUNT)];
    if (current || table->stage != STAGE_UNUSED)
        return;
    (void)snprintf(table->name, sizeof(table->name), "stock%c", (char)('0' + (table - tables)));
    table->stage = STAGE_CREATE;
    table->is_keyed = table > tables;
    table->is_compacted = table->is_keyed && sim_dice(sim, 3) == 0;
    table->is_recreated = sim->hub_count == 1 || sim_dice(sim, 2);
    table->checked_epoch = -1;
    current = table;
    sim_wake_in(sim, &timer, 0);
}

/* --- the phases of a history ------------------------------------------------------------------ */

static void configure(struct sim *configured)
{
    sim = configured;
    callers_properties_add(sim, "log.retention.check.interval.ms=500\n");
    callers_coordinators_configure(sim);
    sql_client_configure(sim);
    threads_enable(sim);
}

static void start(struct sim *started)
{
    if (sim->hub_count == 1)
        admin_start(&admin, sim, "stocker");
    declarer = (struct sql_client){.act = declarer_act, .done = declarer_done};
    sql_client_start(&declarer, sim, "declarer");
    core_timer_init(&timer, operator_run);
    taps_pin(REFUSAL, sim_dice(sim, 3) > 0);
    table_begin();
}

static void step(struct sim *stepped)
{
    const struct table *table = &tables[sim_dice(sim, TABLE_COUNT)];
    if (sim_dice(sim, 16) == 0)
        taps_pin(REFUSAL, sim_dice(sim, 2));
    if (sim->hub_count > 1 && table->stage == STAGE_EXPOSED && sim_dice(sim, 2))
        limits_reset(table);
    table_begin();
}

static const char *lack(struct sim *asked, uint64_t since)
{
    if (current)
        return format_into(lack_text, "%s stays at stage %d", current->name, current->stage);
    for (const struct table *table = tables; table < tables + TABLE_COUNT; table++)
        if (table->stage != STAGE_UNUSED && table->served_at <= since)
            return format_into(lack_text, "%s accepts no record", table->name);
    return NULL;
}

/* Each replica leads in turn until a scan has found all rows. passed is a set of nodes. */
static const char *replicas_lack(const struct table *table, unsigned *passed)
{
    const struct model_partition *replicas = replicas_of(table->name);
    unsigned members = replicas ? replicas->members : 1u << 1;
    int32_t leader = replicas ? replicas->leader : 1;
    if (leader > 0 && table->checked_epoch >= (replicas ? replicas->leader_epoch : 0))
        *passed |= 1u << leader;
    if (!(members & ~*passed))
        return NULL;
    if (replicas && leader > 0 && (*passed & 1u << leader))
        lead(replicas, __builtin_ctz(members & ~*passed));
    return format_into(lack_text, "a replica of %s cannot be read", table->name);
}

static bool is_lifted(const struct table *table)
{
    const struct member *member = &sim->site.members[1];
    const struct broker_topic *topic =
        member->server
            ? broker_topic_find(member->host.core, BROKER_SCOPE_BOTH, slice_text(table->name))
            : NULL;
    return topic && topic->config->retention_ms < 0;
}

static const char *end_lack(struct sim *asked, void *arg)
{
    unsigned *passed = arg;
    const char *text = NULL;
    for (const struct table *table = tables; table < tables + TABLE_COUNT; table++) {
        if (table->stage == STAGE_UNUSED)
            continue;
        const char *own = NULL;
        if (!table->is_keyed && !table->has_expired)
            own = "the records of a source without a key do not expire";
        else if (table->is_keyed && is_final && !is_lifted(table))
            own = "the default retention of a keyed source is not lifted";
        else if (table->is_keyed)
            own = replicas_lack(table, &passed[table - tables]);
        text = own ? own : text;
    }
    return text;
}

/* The lifts may be refused until every replica has led. */
static void check(struct sim *checked)
{
    unsigned passed[TABLE_COUNT] = {0};
    for (struct table *table = tables; table < tables + TABLE_COUNT; table++)
        table->checked_epoch = table->scan_epoch = -1;
    sim_await(sim, end_lack, passed);
    SOMETIMES("tables: rows outlast a retention that is never lifted",
              tables[1].stage == STAGE_EXPOSED && !is_lifted(&tables[1]));
    taps_pin(REFUSAL, false);
    is_final = true;
    sim_await(sim, end_lack, passed);
    is_over = true;
    peer_stop(&declarer.peer);
}

const struct workload tables_workload = {"tables", 10,   configure,     start,
                                         step,     lack, .check = check};

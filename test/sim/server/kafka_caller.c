// Finds leaders and coordinators for a Kafka client, and reads committed records and offsets.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/kafka_caller.h"

#include "lib/wire/kafka_find_coordinator.h"
#include "lib/wire/kafka_metadata.h"
#include "lib/wire/kafka_offset_fetch.h"
#include "lib/wire/kafka_produce.h"
#include "sim/server/kafka_batches.h"

#define TIMEOUT_MS_MIN 1000
#define TIMEOUT_MS_MAX 4000
#define HASTE_MS_MAX   20
#define READ_COMMITTED 1

static struct uuid topic_ids[ROUTE_COUNT];
static bool is_bound[ROUTE_COUNT];
static int32_t leader_epochs[ROUTE_COUNT]; /* the highest that a caller has seen */
static const char *added_topics[ROUTE_COUNT];
static int32_t indexes[ROUTE_COUNT]; /* of the partitions */

void callers_properties_add(struct sim *sim, const char *lines)
{
    for (int32_t id = 1; id <= sim->hub_count; id++)
        text_add_text(&sim->site.members[id].properties, lines);
}

void callers_coordinators_configure(struct sim *sim)
{
    static bool is_done;
    struct controller *c = &sim->site.controller;
    unsigned partitions = 1 + (unsigned)sim_dice(sim, 3);
    if (is_done)
        return;
    is_done = true;
    callers_properties_add(sim, FORMAT("offsets.topic.num.partitions=%u\n"
                                       "transaction.state.log.num.partitions=%u\n",
                                       partitions, partitions));
    feature_add(c, "group.version", 1);
    feature_add(c, "transaction.version", 2);
    records_write(c);
}

void callers_configure(struct sim *sim)
{
    static const char *const names[] = {"U", "V"};
    unsigned count = 0;
    for (unsigned i = 0; i < sim->ledger.log_count; i++)
        count += !sim->ledger.logs[i].is_stream;
    for (; count < COUNT_OF(names); count++)
        text_add_format(&ledger_log_add(&sim->ledger, names[count], false)->extra,
                        "nats.subjects=%s.>\n", names[count]);
    callers_coordinators_configure(sim);
}

unsigned callers_route_add(const char *topic, int32_t index)
{
    static unsigned route = ROUTE_ADDED;
    CHECK(route < ROUTE_COUNT);
    added_topics[route] = topic;
    indexes[route] = index;
    return route++;
}

void callers_route_bind(unsigned route, const struct uuid *id)
{
    topic_ids[route] = *id;
    is_bound[route] = true;
}

const struct uuid *callers_topic_id(unsigned route)
{
    return &topic_ids[route];
}

int32_t callers_leader_epoch(unsigned route)
{
    return leader_epochs[route];
}

static struct slice topic_of(const struct caller *caller, unsigned route)
{
    return slice_text(route < LOGS_MAX ? caller->sim->ledger.logs[route].name
                                       : added_topics[route]);
}

/* --- calls ------------------------------------------------------------------------------------ */

static bool is_retriable(int16_t code)
{
    static const int16_t codes[] = {
        KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
        KAFKA_LEADER_NOT_AVAILABLE,
        KAFKA_NOT_LEADER_OR_FOLLOWER,
        KAFKA_REQUEST_TIMED_OUT,
        KAFKA_NOT_ENOUGH_REPLICAS,
        KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        KAFKA_KAFKA_STORAGE_ERROR,
        KAFKA_FENCED_LEADER_EPOCH,
        KAFKA_UNKNOWN_LEADER_EPOCH,
        KAFKA_OFFSET_NOT_AVAILABLE,
        KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
        KAFKA_COORDINATOR_NOT_AVAILABLE,
        KAFKA_NOT_COORDINATOR,
        KAFKA_CONCURRENT_TRANSACTIONS,
        KAFKA_UNSTABLE_OFFSET_COMMIT,
        KAFKA_NOT_CONTROLLER,
        KAFKA_SHARE_SESSION_LIMIT_REACHED,
    };
    for (size_t i = 0; i < COUNT_OF(codes); i++)
        if (codes[i] == code)
            return true;
    return false;
}

static void call_end(struct caller *caller, int16_t code)
{
    struct sim *sim = caller->sim;
    struct cluster_address *address = &caller->routes[caller->call.route].address;
    if (code || caller->rests)
        sim_pause(sim, &caller->timer);
    else
        sim_wake_in(sim, &caller->timer, sim_dice(sim, HASTE_MS_MAX));
    if (code == KAFKA_NONE)
        return;
    const char *text = FORMAT("%s gets the error %d from %s%s for %s", caller->name, code,
                              address->port ? "" : "its lookup at ", address->host,
                              caller->call.request_codec ? caller->codec.name : "a topic id");
    TRACE(&sim->clients, "%s", text);
    REQUIRE(&sim->site.world, is_retriable(code), "%s, which is fatal", text);
    caller->has_failed = true;
    address->port = 0;
}

static void request_send(struct caller *caller, struct cluster_request request)
{
    request.timeout_ms +=
        TIMEOUT_MS_MIN + (unsigned)sim_dice(caller->sim, TIMEOUT_MS_MAX - TIMEOUT_MS_MIN);
    request.arg = caller;
    cluster_channel_send(caller->routes[caller->call.route].channel,
                         &caller->routes[caller->call.route].address, &request);
}

static void answered(void *arg, const void *response, const char *why)
{
    struct caller *caller = arg;
    call_end(caller, response ? caller->call.take(caller, response) : KAFKA_REQUEST_TIMED_OUT);
}

static void call_send(struct caller *caller)
{
    const struct call *call = &caller->call;
    if (call->request_codec)
        request_send(caller,
                     (struct cluster_request){&caller->codec, call->request, call->response_codec,
                                              call->version, call->wait_ms, .done = answered});
    else
        call_end(caller, KAFKA_NONE);
}

/* The port is 0 if the lookup has failed. */
static void route_found(struct caller *caller, struct slice host, int32_t port)
{
    struct cluster_address *address = &caller->routes[caller->call.route].address;
    if (port)
        (void)snprintf(address->host, sizeof(address->host), "%.*s", (int)host.size,
                       (const char *)host.data);
    address->port = (uint16_t)port;
    if (port)
        call_send(caller);
    else
        call_end(caller, KAFKA_LEADER_NOT_AVAILABLE);
}

static void coordinator_found(void *arg, const void *message, const char *why)
{
    const struct kafka_find_coordinator_response *response = message;
    if (response && response->coordinators->error_code == KAFKA_NONE)
        route_found(arg, response->coordinators->host, response->coordinators->port);
    else
        route_found(arg, SLICE_NULL, 0);
}

static void leader_found(void *arg, const void *message, const char *why)
{
    struct caller *caller = arg;
    const struct kafka_metadata_response *response = message;
    unsigned route = caller->call.route;
    const struct kafka_metadata_response_partition *partition = NULL;
    for (size_t i = 0; response && i < response->topics->partitions_count; i++)
        if (response->topics->partitions[i].partition_index == indexes[route])
            partition = &response->topics->partitions[i];
    if (partition && is_bound[route] && !uuid_equal(&response->topics->topic_id, &topic_ids[route]))
        partition = NULL;
    for (size_t i = 0; partition && i < response->brokers_count; i++) {
        if (response->brokers[i].node_id != partition->leader_id ||
            partition->leader_epoch < leader_epochs[route])
            continue;
        leader_epochs[route] = partition->leader_epoch;
        topic_ids[route] = response->topics->topic_id;
        route_found(caller, response->brokers[i].host, response->brokers[i].port);
        return;
    }
    route_found(caller, SLICE_NULL, 0);
}

/* A caller asks a node with a permanent fault only once, as Kafka's clients prefer other nodes
 * after a failure. Repeated timeouts could use up the time in which it must be served. */
static const struct member *hub_choose(struct caller *caller)
{
    struct sim *sim = caller->sim;
    const struct member *member = sim_hub(sim);
    if (member == caller->tried_retired && member->is_retired)
        return &sim->site.members[1 + member->id % sim->hub_count];
    if (member->is_retired)
        caller->tried_retired = member;
    return member;
}

static void route_find(struct caller *caller, unsigned route)
{
    struct cluster_address *address = &caller->routes[route].address;
    (void)snprintf(address->host, sizeof(address->host), "10.0.0.%u",
                   hub_choose(caller)->host.address);
    address->port = KAFKA_PORT;
    if (route == ROUTE_ANY) {
        call_send(caller);
        return;
    }
    if (route != ROUTE_GROUP && route != ROUTE_TRANSACTION) {
        struct kafka_metadata_request_topic *topic =
            NEW(caller, kafka_metadata_request_topic, .name = topic_of(caller, route));
        request_send(caller, (struct cluster_request){
                                 &kafka_metadata_request_codec,
                                 NEW(caller, kafka_metadata_request, .topics = topic, 1),
                                 &kafka_metadata_response_codec, 12, .done = leader_found});
        return;
    }
    struct slice *key = NEW(caller, slice, 0);
    *key = slice_text(route == ROUTE_GROUP ? caller->group : caller->transactional_id);
    request_send(caller, (struct cluster_request){
                             &kafka_find_coordinator_request_codec,
                             NEW(caller, kafka_find_coordinator_request,
                                 .key_type = route == ROUTE_TRANSACTION, key, 1),
                             &kafka_find_coordinator_response_codec, 4, .done = coordinator_found});
}

void caller_call(struct caller *caller, struct call call)
{
    caller->call = call;
    if (call.request_codec) {
        caller->codec = *call.request_codec;
        caller->codec.version_max = call.version;
    }
    if (caller->routes[call.route].address.port)
        call_send(caller);
    else
        route_find(caller, call.route);
}

bool caller_looks_up(struct caller *caller, unsigned route)
{
    if (caller->routes[route].address.port)
        return false;
    caller_call(caller, (struct call){.route = route});
    return true;
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct caller *caller = CONTAINER_OF(timer, struct caller, timer);
    arena_reset(&caller->arena);
    caller->rests = false;
    caller->act(caller);
}

void caller_start(struct caller *caller)
{
    for (size_t i = 0; i < ROUTE_COUNT; i++) {
        caller->routes[i].channel = cluster_channel_new(caller->sim->clients.core, caller->name,
                                                        (struct cluster_security){NULL, NULL});
        CHECK(caller->routes[i].channel);
    }
    arena_init(&caller->arena, 0);
    core_timer_init(&caller->timer, timer_run);
    sim_pause(caller->sim, &caller->timer);
}

/* --- records ---------------------------------------------------------------------------------- */

static void batch_take(struct caller *caller, const struct kafka_fetch_response_partition *from,
                       const struct batch_header *header, struct slice records)
{
    struct cursor *cursor = caller->cursor;
    struct ledger *ledger = &caller->sim->ledger;
    struct record record;
    bool is_aborted = batches_is_aborted(from, header, records);
    while (!(header->attributes & BATCH_CONTROL) && record_next(&records, &record) == ERR_OK) {
        int64_t offset = header->base_offset + record.offset_delta;
        if (offset < cursor->offset)
            continue;
        uint32_t id = is_aborted ? ledger_identify(ledger, caller->name, record.value)
                                 : ledger_read(ledger, cursor->reader, offset, record.value);
        if (cursor->observe)
            cursor->observe(caller->sim, id, is_aborted);
    }
    cursor->offset = MAX(cursor->offset, batch_last_offset(header) + 1);
}

static int16_t fetched(struct caller *caller, const void *message)
{
    const struct kafka_fetch_response *response = message;
    const struct kafka_fetch_response_partition *partition = response->responses->partitions;
    struct slice bytes = partition->records.bytes, records;
    struct batch_header header;
    while (batches_next(caller->sim, &bytes, &header, &records))
        batch_take(caller, partition, &header, records);
    if (partition->preferred_read_replica >= 0) /* until the next error */
        racks_address(caller->sim, partition->preferred_read_replica,
                      &caller->routes[caller->call.route].address);
    return partition->error_code;
}

struct call caller_fetch_call(struct caller *caller, unsigned route, int64_t offset,
                              caller_take_fn take)
{
    struct kafka_fetch_request *request = NEW(caller, kafka_fetch_request, 0);
    struct kafka_fetch_request_partition *partition = NEW(caller, kafka_fetch_request_partition, 0);
    kafka_fetch_request_init(request);
    kafka_fetch_request_partition_init(partition);
    request->max_wait_ms = (int32_t)sim_dice(caller->sim, 200);
    request->min_bytes = 1;
    request->isolation_level = READ_COMMITTED;
    request->topics = NEW(caller, kafka_fetch_request_topic, .topic = topic_of(caller, route),
                          .partitions = partition, 1);
    request->topics_count = 1;
    partition->partition = indexes[route];
    partition->fetch_offset = offset;
    partition->partition_max_bytes = 1 << (10 + sim_dice(caller->sim, 11));
    partition->current_leader_epoch = leader_epochs[route];
    return (struct call){route, API(fetch), 12, request, .take = take};
}

struct call caller_produce_call(struct caller *caller, unsigned route,
                                const struct codec_output *batch, caller_take_fn take)
{
    void *partition = NEW(caller, kafka_produce_request_partition, indexes[route],
                          slice_make(batch->data, batch->size));
    void *topic =
        NEW(caller, kafka_produce_request_topic, topic_of(caller, route), {{0}}, partition, 1);
    void *request = NEW(caller, kafka_produce_request, slice_text(caller->transactional_id),
                        .acks = -1, .timeout_ms = 3000, topic, 1);
    return (struct call){route, API(produce), 12, request, .take = take};
}

void caller_fetch(struct caller *caller, struct cursor *cursor)
{
    unsigned route = (unsigned)(cursor->reader->log - caller->sim->ledger.logs);
    struct call call = caller_fetch_call(caller, route, cursor->offset, fetched);
    struct kafka_fetch_request *request = call.request;
    if (caller->sim->has_racks)
        request->rack_id = racks_name(sim_hub(caller->sim)->id);
    caller->cursor = cursor;
    caller_call(caller, call);
}

/* --- offsets ---------------------------------------------------------------------------------- */

void caller_offset_fetch(struct caller *caller, const struct log *log, caller_take_fn take)
{
    static int32_t first;
    struct kafka_offset_fetch_request *request =
        NEW(caller, kafka_offset_fetch_request, slice_text(caller->group),
            NEW(caller, kafka_offset_fetch_request_topic, slice_text(log->name), &first, 1), 1,
            .require_stable = true);
    caller_call(caller, (struct call){ROUTE_GROUP, API(offset_fetch), 7, request, .take = take});
}

int16_t caller_offset(const void *message, int64_t *out_offset, struct slice *out_metadata)
{
    const struct kafka_offset_fetch_response *response = message;
    if (response->error_code)
        return response->error_code;
    *out_offset = response->topics->partitions->committed_offset;
    *out_metadata = response->topics->partitions->metadata;
    return response->topics->partitions->error_code;
}

// Tests to which node the senders' requests go, and how they end, on the simulated network.
// SPDX-License-Identifier: Apache-2.0
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include "cluster/state.h"
#include "cluster/transactions.h"
#include "lib/os/fake_net.h"
#include "lib/reactor/conn.h"
#include "lib/wire/kafka_api_versions.h"
#include "lib/wire/kafka_create_topics.h"
#include "lib/wire/kafka_delete_topics.h"
#include "lib/wire/kafka_end_txn.h"
#include "lib/wire/kafka_frame.h"
#include "lib/wire/kafka_offset_commit.h"
#include "lib/wire/kafka_produce.h"

#include <cmocka.h>

#define CONTROLLER 0 /* its index among the nodes; a broker's index is its id */
#define SELF       1
#define NODES      4
#define NO_LEADER  (-1)
#define PORT       9090 /* plus the index */
#define HOST       "10.0.0.1"
#define PROMPT_MS  30 /* enough to connect and get a response */

enum topic { ORDERS = 1, GROUPS, TRANSACTIONS };

/* A scripted node. */
struct node {
    int16_t code; /* of its responses */
    bool is_silent;
    int requests; /* other than ApiVersions */
    int16_t key;  /* of the last one */
};

/* One host runs the scripted nodes, and those parts of a cluster that the senders use. */
struct world {
    struct os_fake_net *net;
    struct os_fake *fake;
    struct budget budget;
    struct reactor *reactor;
    struct cluster_image *image;
    struct cluster_address controller;
    struct cluster cluster;
    struct node nodes[NODES];
};

/* Holds any request, and counts its completions. */
struct job {
    union {
        struct cluster_append append;
        struct cluster_commit commit;
        struct cluster_txn_request txn;
        struct cluster_removal removal;
        struct cluster_create_request creation;
        struct cluster_groups groups;
        struct cluster_producer_id id;
    };
    int completions;
};

#define DONE(member, type)                                                                         \
    static void member##_done(struct type *request)                                                \
    {                                                                                              \
        CONTAINER_OF(request, struct job, member)->completions++;                                  \
    }
DONE(append, cluster_append)
DONE(commit, cluster_commit)
DONE(txn, cluster_txn_request)
DONE(removal, cluster_removal)
DONE(creation, cluster_create_request)
DONE(groups, cluster_groups)
DONE(id, cluster_producer_id)

/* Replaces the observer: the test passes its image in the observer's place. */
const struct cluster_image *__wrap_cluster_observer_image(const struct cluster_observer *observer);
const struct cluster_image *__wrap_cluster_observer_image(const struct cluster_observer *observer)
{
    return (const void *)observer;
}

static struct uuid id_of(enum topic topic)
{
    return (struct uuid){{[0] = (uint8_t)topic}};
}

/* --- the nodes -------------------------------------------------------------------------------- */

static void respond(struct conn *conn, const struct wire_kafka_frame *frame,
                    const struct kafka_codec *codec, const void *response)
{
    int16_t version = frame->header.request_api_version;
    struct wire_writer w;
    wire_writer_init_growing(&w);
    wire_kafka_frame_response_start(&w, frame, version,
                                    wire_kafka_codec_size(codec, response, version));
    codec->encode(response, version, &w);
    assert_true(conn_write(conn, wire_writer_output(&w)));
    wire_writer_deinit(&w);
}

#define RESPOND(api, ...)                                                                          \
    respond(conn, frame, &kafka_##api##_response_codec,                                            \
            &(struct kafka_##api##_response){__VA_ARGS__})

static void versions_respond(struct conn *conn, const struct wire_kafka_frame *frame)
{
    struct kafka_api_versions_response_api_version keys[KAFKA_API_ENVELOPE + 1] = {0};
    for (size_t key = 0; key < COUNT_OF(keys); key++) {
        keys[key].api_key = (int16_t)key;
        keys[key].max_version = INT16_MAX;
    }
    RESPOND(api_versions, .api_keys = keys, .api_keys_count = COUNT_OF(keys));
}

static void code_respond(struct conn *conn, const struct wire_kafka_frame *frame, int16_t code)
{
    struct kafka_produce_response_partition appended = {.error_code = code};
    struct kafka_produce_response_topic produced = {.topic_id = id_of(ORDERS),
                                                    .partition_responses = &appended,
                                                    .partition_responses_count = 1};
    struct kafka_offset_commit_response_partition offset = {.error_code = code};
    struct kafka_offset_commit_response_topic offsets = {.partitions = &offset,
                                                         .partitions_count = 1};
    struct kafka_delete_topics_response_topic deleted = {.error_code = code};
    struct kafka_create_topics_response_topic created = {.error_code = code};
    if (frame->api->key == KAFKA_API_PRODUCE)
        RESPOND(produce, .responses = &produced, .responses_count = 1);
    else if (frame->api->key == KAFKA_API_OFFSET_COMMIT)
        RESPOND(offset_commit, .topics = &offsets, .topics_count = 1);
    else if (frame->api->key == KAFKA_API_END_TXN)
        RESPOND(end_txn, .error_code = code);
    else if (frame->api->key == KAFKA_API_DELETE_TOPICS)
        RESPOND(delete_topics, .responses = &deleted, .responses_count = 1);
    else if (frame->api->key == KAFKA_API_CREATE_TOPICS)
        RESPOND(create_topics, .topics = &created, .topics_count = 1);
    else
        RESPOND(envelope, .error_code = code);
}

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct node *node = conn_state(conn);
    struct slice input = buf_range_slice(range);
    struct wire_kafka_frame frame;
    if (input.size < 4 || input.size < 4 + be32_get(input.data))
        return (struct conn_taken){0, 0};
    size_t size = be32_get(input.data);
    assert_int_equal(wire_kafka_frame_parse(slice_make(input.data + 4, size), &frame), ERR_OK);
    if (frame.api->key == KAFKA_API_API_VERSIONS) {
        versions_respond(conn, &frame);
    } else {
        node->requests++;
        node->key = frame.api->key;
        if (!node->is_silent)
            code_respond(conn, &frame, node->code);
    }
    return (struct conn_taken){4 + size, 0};
}

static void on_open(struct conn *conn, void *arg)
{
    conn_set_state(conn, arg);
}

static void on_close(struct conn *conn, enum conn_close_reason reason)
{
}

static const struct conn_ops ops = {.on_open = on_open, .on_input = on_input, .on_close = on_close};

/* --- the metadata ----------------------------------------------------------------------------- */

static void record_apply(struct world *world, const struct cluster_record *record)
{
    struct wire_writer w;
    wire_writer_init_growing(&w);
    cluster_record_encode(record, &w);
    assert_int_equal(cluster_image_apply(world->image, wire_writer_output(&w), NULL), ERR_OK);
    wire_writer_deinit(&w);
}

static void topic_create(struct world *world, enum topic topic, struct slice name)
{
    record_apply(world,
                 &(struct cluster_record){.type = CLUSTER_RECORD_TOPIC,
                                          .topic = {.name = name, .topic_id = id_of(topic)}});
}

static void leader_set(struct world *world, enum topic topic, int32_t partition, int32_t leader)
{
    struct cluster_record record = {.type = CLUSTER_RECORD_PARTITION};
    kafka_partition_record_init(&record.partition);
    record.partition.topic_id = id_of(topic);
    record.partition.partition_id = partition;
    record.partition.leader = leader;
    record_apply(world, &record);
}

static void node_start(struct world *world, int32_t id)
{
    uint16_t port = (uint16_t)(PORT + id);
    struct listener_options listen = {
        .address_size = sizeof(struct sockaddr_in), .ops = &ops, .arg = &world->nodes[id]};
    struct listener *listener;
    struct diag diag;
    *(struct sockaddr_in *)&listen.address =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
    assert_int_equal(listener_open(world->cluster.core, &listen, &listener, &diag), ERR_OK);
    struct kafka_register_broker_record_broker_endpoint endpoint = {
        .name = SLICE_LITERAL("INTERNAL"), .host = SLICE_LITERAL(HOST), .port = port};
    struct cluster_record record = {
        .type = CLUSTER_RECORD_REGISTER_BROKER,
        .register_broker = {.broker_id = id, .end_points = &endpoint, .end_points_count = 1}};
    if (id != CONTROLLER)
        record_apply(world, &record);
}

/* --- the world -------------------------------------------------------------------------------- */

static void run(struct world *world, unsigned ms)
{
    for (unsigned i = 0; i < ms; i++) {
        os_fake_net_advance(world->net, 1000000);
        core_run_once(world->cluster.core, 0);
    }
}

/* Checks that the job, which has just been sent, completes once and within this time. */
static void complete(struct world *world, const struct job *job, unsigned ms)
{
    assert_int_equal(job->completions, 0);
    run(world, ms);
    assert_int_equal(job->completions, 1);
}

#define assert_requests(world, controller, self, second, third)                                    \
    do {                                                                                           \
        const int expected[NODES] = {controller, self, second, third};                             \
        for (size_t at = 0; at < NODES; at++)                                                      \
            assert_int_equal((world)->nodes[at].requests, expected[at]);                           \
    } while (0)

/* Frees the client, as leaving the cluster does. */
static void leave(struct world *world)
{
    struct cluster_client *client = world->cluster.client;
    world->cluster.client = NULL;
    world->cluster.can_lead = false;
    cluster_client_free(client);
    cluster_rpc_close(&world->cluster);
}

static int setup(void **state)
{
    struct world *world = calloc(1, sizeof(*world));
    assert_non_null(world);
    struct cluster *cluster = &world->cluster;
    world->net = os_fake_net_new(1);
    world->fake = os_fake_new(1);
    assert_int_equal(os_fake_net_join(world->net, world->fake), 1);
    budget_init(&world->budget, 64 << 20);
    struct reactor_options options = {
        .os = os_fake_os(world->fake), .budget = &world->budget, .core_count = 1};
    assert_int_equal(reactor_open(&options, &world->reactor), ERR_OK);
    world->image = cluster_image_new(&world->budget);
    world->controller = (struct cluster_address){.host = HOST, .port = PORT};
    *cluster = (struct cluster){.options.node_id = SELF,
                                .core = reactor_core(world->reactor, 0),
                                .observer = (void *)world->image,
                                .can_lead = true};
    list_init(&cluster->rpcs);
    cluster_create_open(cluster);
    list_init(&cluster->producer_ids.waiting);
    cluster_quorum_init(&cluster->quorum, &world->controller, 1);
    cluster_quorum_learn(&cluster->quorum, 1, 100, SLICE_LITERAL(HOST), PORT);
    struct cluster_inter_broker between = {.observer = cluster->observer, .listener = "INTERNAL"};
    cluster->client = cluster_client_new(cluster->core, "1", &cluster->quorum, &between);
    assert_non_null(cluster->client);
    for (int32_t id = 0; id < NODES; id++)
        node_start(world, id);
    topic_create(world, ORDERS, SLICE_LITERAL("orders"));
    run(world, 1);
    *state = world;
    return 0;
}

static int teardown(void **state)
{
    struct world *world = *state;
    world->cluster.is_closed = true;
    leave(world);
    cluster_create_close(&world->cluster);
    cluster_image_free(world->image);
    reactor_close(world->reactor);
    assert_int_equal(budget_used(&world->budget), 0);
    os_fake_free(world->fake);
    os_fake_net_free(world->net);
    free(world);
    return 0;
}

/* --- the senders ------------------------------------------------------------------------------ */

static void append_send(struct world *world, struct job *job)
{
    *job = (struct job){
        .append = {.done = append_done, .topic = id_of(ORDERS), .batch = SLICE_LITERAL("b")}};
    cluster_appends_send(&world->cluster, &job->append);
}

static enum err append(struct world *world)
{
    struct job job;
    append_send(world, &job);
    complete(world, &job, PROMPT_MS);
    return job.append.err;
}

static enum err commit(struct world *world, const char *group, unsigned ms)
{
    struct job job = {.commit = {.done = commit_done, .group = slice_text(group)}};
    cluster_commits_send(&world->cluster, &job.commit);
    complete(world, &job, ms);
    return job.commit.err;
}

static enum err transaction_end(struct world *world, unsigned ms)
{
    struct job job = {.txn = {.done = txn_done, .op = CLUSTER_TXN_END, .id = SLICE_LITERAL("a")}};
    cluster_transactions_send(&world->cluster, &job.txn);
    complete(world, &job, ms);
    return job.txn.err;
}

static void removal_send(struct world *world, struct job *job, struct slice user)
{
    *job = (struct job){.removal = {.done = removal_done, .user = user, .topic = id_of(ORDERS)}};
    cluster_remove(&world->cluster, &job->removal);
}

static void creation_send(struct world *world, struct job *job)
{
    *job = (struct job){.creation = {.done = creation_done, .name = SLICE_LITERAL("new")}};
    cluster_create_topic(&world->cluster, &job->creation);
}

/* --- tests ------------------------------------------------------------------------------------ */

static void test_an_append_follows_the_leader_only_when_it_is_sent_again(void **state)
{
    struct world *world = *state;
    struct job job;
    leader_set(world, ORDERS, 0, 2);
    assert_int_equal(append(world), ERR_OK);
    append_send(world, &job);
    leader_set(world, ORDERS, 0, 3);
    world->nodes[2].code = KAFKA_NOT_LEADER_OR_FOLLOWER;
    complete(world, &job, 1000);
    assert_int_equal(job.append.err, ERR_MOVED);
    assert_requests(world, 0, 0, 2, 0);
    assert_int_equal(append(world), ERR_OK);
    assert_requests(world, 0, 0, 2, 1);
}

static void test_an_append_without_another_leader_is_not_sent(void **state)
{
    struct world *world = *state;
    assert_int_equal(append(world), ERR_OFFLINE); /* the partition is unknown */
    leader_set(world, ORDERS, 0, NO_LEADER);
    assert_int_equal(append(world), ERR_OFFLINE);
    leader_set(world, ORDERS, 0, SELF);
    assert_int_equal(append(world), ERR_MOVED);
    leader_set(world, ORDERS, 0, NODES); /* it is not registered */
    assert_int_equal(append(world), ERR_TIMEOUT);
    leader_set(world, ORDERS, 0, 2);
    world->cluster.can_lead = false;
    assert_int_equal(append(world), ERR_OFFLINE);
    assert_requests(world, 0, 0, 0, 0);
}

static void test_a_request_to_a_silent_broker_is_not_repeated(void **state)
{
    struct world *world = *state;
    struct job job;
    topic_create(world, GROUPS, CLUSTER_ROUTING_GROUPS);
    topic_create(world, TRANSACTIONS, CLUSTER_ROUTING_TRANSACTIONS);
    for (enum topic topic = ORDERS; topic <= TRANSACTIONS; topic++)
        leader_set(world, topic, 0, 2);
    world->nodes[2].is_silent = true;
    append_send(world, &job);
    run(world, PROMPT_MS);
    leader_set(world, ORDERS, 0, 3);
    run(world, 14900);
    complete(world, &job, 100);
    assert_int_equal(job.append.err, ERR_TIMEOUT);
    assert_int_equal(commit(world, "a", 5000 + PROMPT_MS), ERR_MOVED);
    assert_int_equal(transaction_end(world, 12000 + PROMPT_MS), ERR_MOVED);
    assert_requests(world, 0, 0, 3, 0);
}

/* Java's hash codes of "a", "b" and "c" are 97, 98 and 99. */
static void test_the_key_selects_the_coordinator(void **state)
{
    struct world *world = *state;
    assert_int_equal(commit(world, "a", PROMPT_MS), ERR_MOVED); /* the topic is missing */
    topic_create(world, GROUPS, CLUSTER_ROUTING_GROUPS);
    leader_set(world, GROUPS, 0, NO_LEADER);
    leader_set(world, GROUPS, 1, 2);
    leader_set(world, GROUPS, 2, 3);
    assert_int_equal(commit(world, "c", PROMPT_MS), ERR_MOVED);
    assert_int_equal(commit(world, "a", PROMPT_MS), ERR_OK);
    assert_requests(world, 0, 0, 1, 0);
    world->nodes[3].code = KAFKA_NOT_COORDINATOR;
    assert_int_equal(commit(world, "b", PROMPT_MS), ERR_MOVED);
    assert_requests(world, 0, 0, 1, 1);
    leader_set(world, GROUPS, 2, 2);
    world->nodes[2].code = KAFKA_UNKNOWN_MEMBER_ID;
    assert_int_equal(commit(world, "b", PROMPT_MS), ERR_MEMBER_UNKNOWN);
    assert_requests(world, 0, 0, 2, 1);
}

static void test_a_transaction_has_the_topic_of_its_coordinator_created_once(void **state)
{
    struct world *world = *state;
    world->nodes[CONTROLLER].is_silent = true;
    assert_int_equal(transaction_end(world, PROMPT_MS), ERR_MOVED);
    assert_int_equal(transaction_end(world, PROMPT_MS), ERR_MOVED);
    assert_int_equal(world->nodes[CONTROLLER].key, KAFKA_API_CREATE_TOPICS);
    assert_int_equal(world->cluster.creations.count, 1);
    topic_create(world, TRANSACTIONS, CLUSTER_ROUTING_TRANSACTIONS);
    leader_set(world, TRANSACTIONS, 0, 3);
    assert_int_equal(transaction_end(world, PROMPT_MS), ERR_OK);
    assert_requests(world, 1, 0, 0, 1);
}

static void test_a_request_follows_the_active_controller(void **state)
{
    struct world *world = *state;
    struct job job;
    world->nodes[CONTROLLER].code = KAFKA_NOT_CONTROLLER;
    removal_send(world, &job, SLICE_NULL);
    run(world, PROMPT_MS);
    world->nodes[3].code = KAFKA_UNKNOWN_TOPIC_ID;
    cluster_quorum_learn(&world->cluster.quorum, 2, 101, SLICE_LITERAL(HOST), PORT + 3);
    complete(world, &job, 100);
    assert_int_equal(job.removal.err, ERR_NOT_FOUND);
    assert_requests(world, 1, 0, 0, 1);
    cluster_quorum_lose(&world->cluster.quorum);
    removal_send(world, &job, SLICE_NULL);
    complete(world, &job, 30100);
    assert_int_equal(job.removal.err, ERR_TIMEOUT);
}

static void test_a_request_of_a_user_goes_in_an_envelope(void **state)
{
    struct world *world = *state;
    struct job job;
    removal_send(world, &job, SLICE_LITERAL("alice"));
    complete(world, &job, PROMPT_MS);
    assert_int_equal(world->nodes[CONTROLLER].key, KAFKA_API_ENVELOPE);
    assert_int_equal(job.removal.err, ERR_INVALID); /* the node's Envelope is empty */
}

static void test_a_second_creation_of_a_pending_topic_fails(void **state)
{
    struct world *world = *state;
    struct job first, second;
    creation_send(world, &first);
    creation_send(world, &second);
    complete(world, &second, PROMPT_MS);
    assert_true(first.completions == 1 && first.creation.is_created);
    assert_false(second.creation.is_created || second.creation.is_refused);
    assert_requests(world, 1, 0, 0, 0);
}

static void test_a_request_that_could_not_be_built_is_not_sent(void **state)
{
    struct world *world = *state;
    struct job job = {.commit = {.done = commit_done, .place_count = SIZE_MAX}};
    topic_create(world, GROUPS, CLUSTER_ROUTING_GROUPS);
    leader_set(world, GROUPS, 0, 2);
    cluster_commits_send(&world->cluster, &job.commit);
    complete(world, &job, PROMPT_MS);
    assert_int_equal(job.commit.err, ERR_NO_MEMORY);
    assert_requests(world, 0, 0, 0, 0);
}

static void test_requests_complete_later_when_the_node_leaves(void **state)
{
    struct world *world = *state;
    struct job pending, job;
    removal_send(world, &pending, SLICE_NULL);
    leave(world);
    removal_send(world, &job, SLICE_LITERAL("alice"));
    complete(world, &job, 1);
    assert_true(pending.completions == 1 && pending.removal.err == ERR_CANCELLED);
    assert_int_equal(job.removal.err, ERR_CANCELLED);
    creation_send(world, &job);
    complete(world, &job, 1);
    job = (struct job){.id.done = id_done};
    cluster_producer_ids_allocate(&world->cluster, &job.id);
    complete(world, &job, 1);
    assert_int_equal(job.id.id, -1);
    job = (struct job){.groups.done = groups_done};
    arena_init(&job.groups.arena, 0);
    cluster_groups_list(&world->cluster, &job.groups);
    complete(world, &job, 1);
    arena_deinit(&job.groups.arena);
    assert_int_equal(commit(world, "a", 1), ERR_MOVED);
    assert_int_equal(append(world), ERR_OFFLINE);
    assert_requests(world, 0, 0, 0, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_an_append_follows_the_leader_only_when_it_is_sent_again),
        TEST(test_an_append_without_another_leader_is_not_sent),
        TEST(test_a_request_to_a_silent_broker_is_not_repeated),
        TEST(test_the_key_selects_the_coordinator),
        TEST(test_a_transaction_has_the_topic_of_its_coordinator_created_once),
        TEST(test_a_request_follows_the_active_controller),
        TEST(test_a_request_of_a_user_goes_in_an_envelope),
        TEST(test_a_second_creation_of_a_pending_topic_fails),
        TEST(test_a_request_that_could_not_be_built_is_not_sent),
        TEST(test_requests_complete_later_when_the_node_leaves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

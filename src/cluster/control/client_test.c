// Tests the client against a scripted node on the simulated network.
// SPDX-License-Identifier: Apache-2.0
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include "cluster/control/client.h"
#include "lib/os/fake_net.h"
#include "lib/reactor/conn.h"
#include "lib/wire/kafka_allocate_producer_ids.h"
#include "lib/wire/kafka_api_versions.h"
#include "lib/wire/kafka_frame.h"

#include <cmocka.h>

#define BROKER 2
#define PORT   9092
#define SILENT (-1) /* a request with this broker_id gets no response */
#define BROKEN (-2) /* and at one with this, the node closes the connection */

/* One host runs the client and a node that is both controller and broker. The node responds to
 * AllocateProducerIds with the request's broker_id as producer_id_len. */
struct world {
    struct os_fake_net *net;
    struct os_fake *fake;
    struct budget budget;
    struct reactor *reactor;
    struct core *core;
    struct cluster_image *image;
    struct cluster_address address;
    struct cluster_quorum quorum;
    struct cluster_client *client;
    int requests;
    int refusals; /* number of responses that report NOT_CONTROLLER */
    int completions;
};

/* A single request or an operation of a batch. */
struct job {
    struct world *world;
    struct cluster_client_request pending;
    struct kafka_allocate_producer_ids_request message;
    struct list node;
    int order;  /* 1 for the first job that completed; 0 while pending */
    int result; /* producer_id_len, or -1 after a failure */
    struct diag why;
};

/* Replaces the observer: the test passes its image in the observer's place. */
const struct cluster_image *__wrap_cluster_observer_image(const struct cluster_observer *observer);
const struct cluster_image *__wrap_cluster_observer_image(const struct cluster_observer *observer)
{
    return (const void *)observer;
}

/* --- the node --------------------------------------------------------------------------------- */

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

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct world *world = conn_state(conn);
    struct slice input = buf_range_slice(range);
    struct wire_kafka_frame frame;
    if (input.size < 4 || input.size < 4 + be32_get(input.data))
        return (struct conn_taken){0, 0};
    size_t size = be32_get(input.data);
    assert_int_equal(wire_kafka_frame_parse(slice_make(input.data + 4, size), &frame), ERR_OK);
    if (frame.api->key == KAFKA_API_API_VERSIONS) {
        struct kafka_api_versions_response_api_version key = {.api_key =
                                                                  KAFKA_API_ALLOCATE_PRODUCER_IDS};
        struct kafka_api_versions_response versions = {.api_keys = &key, .api_keys_count = 1};
        respond(conn, &frame, &kafka_api_versions_response_codec, &versions);
        return (struct conn_taken){4 + size, 0};
    }
    struct kafka_allocate_producer_ids_response response = {
        .error_code = world->requests++ < world->refusals ? KAFKA_NOT_CONTROLLER : 0,
        .producer_id_len = (int32_t)be32_get(frame.body.data),
    };
    if (response.producer_id_len == BROKEN)
        conn_abort(conn, CONN_CLOSED_BY_US);
    else if (response.producer_id_len != SILENT)
        respond(conn, &frame, &kafka_allocate_producer_ids_response_codec, &response);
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

static void broker_register(struct world *world, int64_t epoch, bool is_fenced)
{
    struct kafka_register_broker_record_broker_endpoint endpoint = {
        .name = SLICE_LITERAL("INTERNAL"), .host = slice_text(world->address.host), .port = PORT};
    struct cluster_record record = {.type = CLUSTER_RECORD_REGISTER_BROKER};
    record.register_broker = (struct kafka_register_broker_record){
        .broker_id = BROKER, .broker_epoch = epoch, .end_points = &endpoint, .end_points_count = 1};
    record.register_broker.fenced = is_fenced;
    struct wire_writer w;
    wire_writer_init_growing(&w);
    cluster_record_encode(&record, &w);
    assert_int_equal(cluster_image_apply(world->image, wire_writer_output(&w), NULL), ERR_OK);
    wire_writer_deinit(&w);
}

/* --- jobs ------------------------------------------------------------------------------------- */

static void job_end(struct job *job, const struct kafka_allocate_producer_ids_response *response)
{
    assert_int_equal(job->order, 0);
    job->order = ++job->world->completions;
    job->result = response ? response->producer_id_len : -1;
}

static void job_done(struct cluster_client_request *pending, const void *response, const char *why)
{
    struct job *job = CONTAINER_OF(pending, struct job, pending);
    diag_set(&job->why, "%s", response ? "" : why);
    job_end(job, response);
}

static int16_t code_of(const void *response)
{
    return ((const struct kafka_allocate_producer_ids_response *)response)->error_code;
}

static struct job *job_init(struct job *job, struct world *world, int32_t value)
{
    *job = (struct job){.world = world, .message = {.broker_id = value}};
    job->pending = (struct cluster_client_request){
        .request = &kafka_allocate_producer_ids_request_codec,
        .message = &job->message,
        .response = &kafka_allocate_producer_ids_response_codec,
        .code = code_of,
        .done = job_done,
    };
    return job;
}

static void job_send(struct job *job, int32_t broker)
{
    assert_int_equal(cluster_client_send(job->world->client, broker, &job->pending), ERR_OK);
}

/* A batch carries the sum of its jobs' values. */
static void fill(void *message, struct arena *arena, struct list *waiting, struct list *in_flight)
{
    struct kafka_allocate_producer_ids_request *request = message;
    list_for_each (node, waiting)
        request->broker_id += LIST_ENTRY(node, struct job, node)->message.broker_id;
    list_splice_back(in_flight, waiting);
}

static void take(const void *response, struct list *in_flight)
{
    struct list *node;
    while ((node = list_pop_front(in_flight)))
        job_end(LIST_ENTRY(node, struct job, node), response);
}

static void operation_fail(struct list *node)
{
    job_end(LIST_ENTRY(node, struct job, node), NULL);
}

#define BATCH_OPS(gather)                                                                          \
    {                                                                                              \
        .request = &kafka_allocate_producer_ids_request_codec,                                     \
        .response = &kafka_allocate_producer_ids_response_codec, .timeout_ms = 1000,               \
        .gather_ms = (gather), .fill = fill, .take = take, .fail = operation_fail                  \
    }

static const struct cluster_batch_ops prompt_ops = BATCH_OPS(0);
static const struct cluster_batch_ops gather_ops = BATCH_OPS(100);

/* --- tests ------------------------------------------------------------------------------------ */

static void run(struct world *world, unsigned ms)
{
    for (unsigned i = 0; i < ms; i++) {
        os_fake_net_advance(world->net, 1000000);
        core_run_once(world->core, 0);
    }
}

static int setup(void **state)
{
    struct world *world = calloc(1, sizeof(*world));
    struct listener_options listen = {
        .address_size = sizeof(struct sockaddr_in), .ops = &ops, .arg = world};
    struct listener *listener;
    struct diag diag;
    assert_non_null(world);
    world->net = os_fake_net_new(1);
    world->fake = os_fake_new(1);
    assert_int_equal(os_fake_net_join(world->net, world->fake), 1);
    budget_init(&world->budget, 64 << 20);
    struct reactor_options options = {
        .os = os_fake_os(world->fake), .budget = &world->budget, .core_count = 1};
    assert_int_equal(reactor_open(&options, &world->reactor), ERR_OK);
    world->core = reactor_core(world->reactor, 0);
    *(struct sockaddr_in *)&listen.address =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(PORT)};
    assert_int_equal(listener_open(world->core, &listen, &listener, &diag), ERR_OK);
    world->address = (struct cluster_address){.host = "10.0.0.1", .port = PORT};
    world->image = cluster_image_new(&world->budget);
    broker_register(world, 1, false);
    cluster_quorum_init(&world->quorum, &world->address, 1);
    cluster_quorum_learn(&world->quorum, 1, 100, slice_text(world->address.host), PORT);
    struct cluster_inter_broker between = {.observer = (void *)world->image,
                                           .listener = "INTERNAL"};
    world->client = cluster_client_new(world->core, "7", &world->quorum, &between);
    assert_non_null(world->client);
    run(world, 1);
    *state = world;
    return 0;
}

static int teardown(void **state)
{
    struct world *world = *state;
    cluster_client_free(world->client);
    cluster_image_free(world->image);
    reactor_close(world->reactor);
    assert_int_equal(budget_used(&world->budget), 0);
    os_fake_free(world->fake);
    os_fake_net_free(world->net);
    free(world);
    return 0;
}

static void test_a_blocked_queue_keeps_its_order_and_delays_no_other(void **state)
{
    struct world *world = *state;
    struct job poll, blocked, behind, write, control;
    cluster_client_add(world->client, BROKER, &gather_ops, &job_init(&poll, world, SILENT)->node);
    job_send(job_init(&blocked, world, SILENT), BROKER);
    job_send(job_init(&behind, world, 1), BROKER);
    run(world, 50);
    cluster_client_add(world->client, BROKER, &prompt_ops, &job_init(&write, world, 2)->node);
    cluster_client_send_controller(world->client, &job_init(&control, world, 3)->pending);
    run(world, 50);
    assert_true(world->completions == 2 && write.result == 2 && control.result == 3);
    run(world, 1000);
    assert_true(world->completions == 3 && poll.result == -1);
    run(world, 4000);
    assert_string_equal(blocked.why.text, "no response within 5000 ms");
    assert_true(behind.order == 5 && behind.result == 1);
}

static void test_operations_are_gathered_until_none_is_added(void **state)
{
    struct world *world = *state;
    struct job jobs[5];
    cluster_client_add(world->client, BROKER, &gather_ops, &job_init(&jobs[0], world, 1)->node);
    cluster_client_add(world->client, BROKER, &gather_ops, &job_init(&jobs[1], world, 2)->node);
    for (size_t i = 2; i < COUNT_OF(jobs); i++) {
        run(world, 70);
        cluster_client_add(world->client, BROKER, &gather_ops, &job_init(&jobs[i], world, 4)->node);
    }
    assert_true(world->completions == 2 && jobs[0].result == 3);
    run(world, 250);
    assert_true(world->requests == 2 && jobs[2].result == 12 && jobs[4].order == 5);
}

static void test_an_unknown_or_restarted_broker_fails_the_request(void **state)
{
    struct world *world = *state;
    struct job none, unknown, single, lost;
    cluster_client_add(world->client, -1, &prompt_ops, &job_init(&none, world, 1)->node);
    assert_int_equal(none.result, -1);
    cluster_client_add(world->client, BROKER + 64, &prompt_ops,
                       &job_init(&unknown, world, 1)->node);
    job_send(job_init(&single, world, 1), BROKER + 64);
    job_send(job_init(&lost, world, SILENT), BROKER);
    run(world, 50);
    cluster_client_renew(world->client);
    assert_true(unknown.result == -1 && lost.order == 0);
    assert_string_equal(single.why.text, "its address is unknown");
    broker_register(world, 2, false);
    cluster_client_renew(world->client);
    assert_string_equal(lost.why.text, "it has restarted");
}

static void test_a_silent_fenced_broker_costs_its_queue_one_timeout(void **state)
{
    struct world *world = *state;
    struct job singles[3], operations[3];
    for (size_t i = 0; i < COUNT_OF(singles); i++) { /* first in flight, then waiting */
        job_send(job_init(&singles[i], world, SILENT), BROKER);
        cluster_client_add(world->client, BROKER, &prompt_ops,
                           &job_init(&operations[i], world, i < 2 ? SILENT : 0)->node);
        run(world, 50);
    }
    broker_register(world, 1, true);
    run(world, 1000);
    assert_true(world->completions == 3 && operations[2].result == -1);
    run(world, 4000);
    assert_true(world->completions == 6 && world->requests == 2);
    assert_string_equal(singles[2].why.text, "it is fenced and does not respond");
    /* A fenced broker may be running, so later requests are sent. */
    job_send(job_init(&singles[0], world, 1), BROKER);
    cluster_client_add(world->client, BROKER, &prompt_ops,
                       &job_init(&operations[0], world, 2)->node);
    run(world, 50);
    assert_true(singles[0].result == 1 && operations[0].result == 2);
}

static void test_fencing_fails_only_the_requests_that_were_sent_before(void **state)
{
    struct world *world = *state;
    struct job before, after;
    job_send(job_init(&before, world, SILENT), BROKER);
    run(world, 50);
    broker_register(world, 1, true);
    cluster_client_renew(world->client);
    assert_string_equal(before.why.text, "it has been fenced");
    job_send(job_init(&after, world, SILENT), BROKER);
    run(world, 50);
    cluster_client_renew(world->client);
    assert_int_equal(after.order, 0);
    run(world, 5000);
    assert_int_equal(after.order, 2);
}

static void test_a_controller_request_is_retried_until_its_deadline(void **state)
{
    struct world *world = *state;
    struct job job;
    world->refusals = 2;
    cluster_client_send_controller(world->client, &job_init(&job, world, 1)->pending);
    run(world, 200);
    assert_true(world->requests == 3 && job.result == 1);
    cluster_client_send_controller(world->client, &job_init(&job, world, SILENT)->pending);
    run(world, 50);
    job.message.broker_id = 2;
    cluster_quorum_learn(&world->quorum, 2, 100, slice_text(world->address.host), PORT);
    run(world, 300);
    assert_true(world->requests == 5 && job.result == 2);
    cluster_quorum_lose(&world->quorum);
    cluster_client_send_controller(world->client, &job_init(&job, world, 1)->pending);
    run(world, 29900);
    assert_int_equal(job.order, 0);
    run(world, 200);
    assert_string_equal(job.why.text, "no controller is active");
}

static void test_a_request_that_the_controller_drops_does_not_block_the_queue(void **state)
{
    struct world *world = *state;
    struct job broken, behind;
    cluster_client_send_controller(world->client, &job_init(&broken, world, BROKEN)->pending);
    cluster_client_send_controller(world->client, &job_init(&behind, world, 1)->pending);
    run(world, 500);
    assert_true(world->requests == 4 && broken.order == 1 && behind.result == 1);
    assert_string_equal(broken.why.text, "the connection was closed");
}

static void test_an_isr_change_is_repeated_if_its_response_is_lost(void **state)
{
    struct world *world = *state;
    struct job job;
    cluster_client_send_urgent(world->client, &job_init(&job, world, SILENT)->pending);
    run(world, 50);
    job.message.broker_id = 2;
    run(world, 3500);
    assert_true(world->requests == 2 && job.result == 2);
    cluster_client_send_urgent(world->client, &job_init(&job, world, SILENT)->pending);
    run(world, 29900);
    assert_true(world->requests == 2 + 5 && job.order == 0); /* after 0, 3, 6, 12 and 24 s */
    cluster_client_end(world->client);
}

static void test_an_isr_change_does_not_wait_for_administrative_requests(void **state)
{
    struct world *world = *state;
    struct job slow, urgent;
    cluster_client_send_controller(world->client, &job_init(&slow, world, SILENT)->pending);
    cluster_client_send_urgent(world->client, &job_init(&urgent, world, 1)->pending);
    run(world, 200);
    assert_true(slow.order == 0 && urgent.result == 1);
    cluster_client_end(world->client);
}

static void test_leaving_fails_everything_once(void **state)
{
    struct world *world = *state;
    struct job jobs[2][3];
    for (size_t i = 0; i < COUNT_OF(jobs); i++) { /* first in flight, then waiting */
        cluster_client_send_controller(world->client,
                                       &job_init(&jobs[i][0], world, SILENT)->pending);
        job_send(job_init(&jobs[i][1], world, SILENT), BROKER);
        cluster_client_add(world->client, BROKER, &prompt_ops,
                           &job_init(&jobs[i][2], world, SILENT)->node);
        run(world, 50);
    }
    cluster_client_end(world->client);
    assert_int_equal(world->completions, 2);
    cluster_client_free(world->client);
    world->client = NULL;
    run(world, 6000);
    assert_int_equal(world->completions, 6);
    assert_string_equal(jobs[1][1].why.text, "this node is leaving the cluster");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_blocked_queue_keeps_its_order_and_delays_no_other),
        TEST(test_operations_are_gathered_until_none_is_added),
        TEST(test_an_unknown_or_restarted_broker_fails_the_request),
        TEST(test_a_silent_fenced_broker_costs_its_queue_one_timeout),
        TEST(test_fencing_fails_only_the_requests_that_were_sent_before),
        TEST(test_a_controller_request_is_retried_until_its_deadline),
        TEST(test_a_request_that_the_controller_drops_does_not_block_the_queue),
        TEST(test_an_isr_change_is_repeated_if_its_response_is_lost),
        TEST(test_an_isr_change_does_not_wait_for_administrative_requests),
        TEST(test_leaving_fails_everything_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

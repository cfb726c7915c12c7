// Tests that a fetch reads only the partitions that have changed, and misses no change.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/kafka_fixture.h"

#include "broker/usage.h"
#include "lib/wire/kafka_delete_records.h"
#include "lib/wire/kafka_delete_topics.h"
#include "lib/wire/kafka_fetch.h"

#define VERSION    12
#define BUSY_COUNT 8
#define IDLE_COUNT 50
#define FOR_EVER   600000

/* A consumer of the topics "busy" and "idle", and a second connection that changes them. */
struct consumer {
    struct peer *p;
    int fd;
    int other_fd;
    int32_t number; /* of the fetch in flight */
    struct kafka_fetch_request request;
    struct kafka_fetch_request_topic topics[2];
    struct kafka_fetch_request_partition busy[BUSY_COUNT];
    struct kafka_fetch_request_partition idle[IDLE_COUNT];
    struct kafka_fetch_response response;
};

static void topic_make(struct kafka_fetch_request_topic *topic, const char *name,
                       struct kafka_fetch_request_partition *parts, size_t count)
{
    *topic = (struct kafka_fetch_request_topic){
        .topic = slice_text(name), .partitions = parts, .partitions_count = count};
    for (size_t i = 0; i < count; i++) {
        kafka_fetch_request_partition_init(&parts[i]);
        parts[i].partition = (int32_t)i;
        parts[i].partition_max_bytes = 1 << 20;
    }
}

static void fetch_send(struct consumer *c, int32_t min_bytes)
{
    c->request.min_bytes = min_bytes;
    c->p->fd = c->fd;
    peer_send(c->p, &kafka_fetch_request_codec, VERSION, &c->request);
    c->number = c->p->correlation_id;
    c->p->fd = c->other_fd;
}

static bool fetch_waits(struct consumer *c)
{
    c->p->fd = c->fd;
    bool is_silent = peer_is_silent(c->p);
    c->p->fd = c->other_fd;
    return is_silent;
}

/* Returns the number of partitions in the response. The next request names none. */
static size_t fetch_recv(struct consumer *c)
{
    size_t count = 0;
    c->p->fd = c->fd;
    peer_recv(c->p, &kafka_fetch_response_codec, VERSION, c->number, &c->response);
    c->p->fd = c->other_fd;
    assert_int_equal(c->response.error_code, KAFKA_NONE);
    for (size_t i = 0; i < c->response.responses_count; i++)
        count += c->response.responses[i].partitions_count;
    c->request.session_id = c->response.session_id;
    c->request.session_epoch++;
    c->request.topics_count = 0;
    return count;
}

static const struct kafka_fetch_response_partition *first_of(const struct consumer *c)
{
    return &c->response.responses[0].partitions[0];
}

static struct kafka_session *session_of(const struct consumer *c)
{
    return kafka_session_cache_find(&kafka_core(c->p->core)->sessions, c->request.session_id);
}

static void consumer_open(struct consumer *c)
{
    *c = (struct consumer){.p = peer_new()};
    peer_create(c->p, "busy", BUSY_COUNT);
    peer_create(c->p, "idle", IDLE_COUNT);
    c->fd = c->p->fd;
    peer_connect(c->p);
    c->other_fd = c->p->fd;
    kafka_fetch_request_init(&c->request);
    c->request.replica_id = -1;
    c->request.max_wait_ms = FOR_EVER;
    c->request.topics = c->topics;
    c->request.topics_count = 2;
    topic_make(&c->topics[0], "busy", c->busy, BUSY_COUNT);
    topic_make(&c->topics[1], "idle", c->idle, IDLE_COUNT);
}

static void consumer_open_resting(struct consumer *c)
{
    consumer_open(c);
    c->request.session_epoch = KAFKA_SESSION_EPOCH_INITIAL;
    fetch_send(c, 0);
    assert_int_equal(fetch_recv(c), BUSY_COUNT + IDLE_COUNT);
    fetch_send(c, 0);
    assert_int_equal(fetch_recv(c), 0);
}

static void consumer_close(struct consumer *c)
{
    close(c->fd);
    peer_free(c->p);
}

/* The next request names this partition of "busy" alone. */
static void seek(struct consumer *c, int32_t index, int64_t offset)
{
    c->busy[index].fetch_offset = offset;
    c->topics[0].partitions = &c->busy[index];
    c->topics[0].partitions_count = 1;
    c->request.topics_count = 1;
}

static void produce(struct peer *p, const char *topic, int32_t index, size_t size)
{
    struct kafka_produce_request *request = peer_produce(p, topic, -1, peer_batch(p, size));
    struct kafka_produce_response response;
    request->topic_data[0].partition_data[0].index = index;
    peer_send(p, &kafka_produce_request_codec, 9, request);
    peer_recv(p, &kafka_produce_response_codec, 9, p->correlation_id, &response);
    assert_int_equal(response.responses[0].partition_responses[0].error_code, KAFKA_NONE);
}

static void usage_done(struct broker_call *call)
{
    call->done = NULL;
}

static uint64_t reads_of(struct peer *p, const char *name)
{
    const struct broker_topic *topic =
        broker_topic_find(p->core, BROKER_SCOPE_LOCAL, slice_text(name));
    uint64_t count = 0;
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        struct broker_usage_call usage = {.call.done = usage_done};
        broker_usage_get(p->core, topic->partitions[i], &usage);
        while (usage.call.done)
            core_run_once(p->core, 0);
        count += usage.usage.reads;
    }
    return count;
}

static void a_record_costs_one_read_and_none_of_idle_partitions(void **state)
{
    struct consumer c;
    consumer_open_resting(&c);
    uint64_t idle = reads_of(c.p, "idle"), busy = reads_of(c.p, "busy");
    for (int32_t i = 0; i < 2 * BUSY_COUNT; i++) {
        fetch_send(&c, 1);
        if (i % 3 == 0) /* the others may find their record without waiting */
            assert_true(fetch_waits(&c));
        produce(c.p, "busy", i % BUSY_COUNT, 10);
        assert_int_equal(fetch_recv(&c), 1);
        assert_int_equal(first_of(&c)->partition_index, i % BUSY_COUNT);
        assert_true(first_of(&c)->records.bytes.size > 0);
        seek(&c, i % BUSY_COUNT, first_of(&c)->high_watermark);
    }
    assert_int_equal(reads_of(c.p, "idle"), idle);
    assert_int_equal(reads_of(c.p, "busy") - busy, 2 * BUSY_COUNT);
    consumer_close(&c);
}

static void without_a_session_an_idle_partition_is_read_once(void **state)
{
    struct consumer c;
    consumer_open(&c);
    fetch_send(&c, 1000);
    for (int32_t i = 0; i < 2; i++) {
        assert_true(fetch_waits(&c));
        produce(c.p, "busy", i, 600);
    }
    assert_int_equal(fetch_recv(&c), BUSY_COUNT + IDLE_COUNT);
    assert_true(c.response.responses[0].partitions[1].records.bytes.size > 600);
    assert_int_equal(reads_of(c.p, "idle"), IDLE_COUNT);
    consumer_close(&c);
}

static void the_minimum_is_collected_from_resting_partitions(void **state)
{
    struct consumer c;
    consumer_open_resting(&c);
    uint64_t idle = reads_of(c.p, "idle");
    fetch_send(&c, BUSY_COUNT * 1000);
    for (int32_t i = 0; i < BUSY_COUNT; i++) {
        assert_true(fetch_waits(&c));
        produce(c.p, "busy", i, 1000);
    }
    assert_int_equal(fetch_recv(&c), BUSY_COUNT);
    assert_int_equal(reads_of(c.p, "idle"), idle);
    fetch_send(&c, 1); /* the offsets have not moved, so the records come again */
    assert_int_equal(fetch_recv(&c), BUSY_COUNT);
    consumer_close(&c);
}

static void a_seek_and_a_new_log_start_end_a_rest(void **state)
{
    struct consumer c;
    consumer_open_resting(&c);
    produce(c.p, "busy", 0, 10);
    for (int i = 0; i < 2; i++) {
        seek(&c, 0, 0);
        fetch_send(&c, 1);
        assert_int_equal(fetch_recv(&c), 1);
        seek(&c, 0, 1);
        fetch_send(&c, 0);
        assert_int_equal(fetch_recv(&c), 0);
    }
    struct kafka_delete_records_request_partition part = {.offset = 1};
    struct kafka_delete_records_request_topic topic = {
        .name = SLICE_LITERAL("busy"), .partitions = &part, .partitions_count = 1};
    struct kafka_delete_records_request request = {.topics = &topic, .topics_count = 1};
    struct kafka_delete_records_response response;
    peer_send(c.p, &kafka_delete_records_request_codec, 2, &request);
    peer_recv(c.p, &kafka_delete_records_response_codec, 2, c.p->correlation_id, &response);
    fetch_send(&c, 0);
    assert_int_equal(fetch_recv(&c), 1);
    assert_int_equal(first_of(&c)->log_start_offset, 1);
    consumer_close(&c);
}

static void a_deleted_topic_ends_the_wait_once(void **state)
{
    struct consumer c;
    consumer_open_resting(&c);
    fetch_send(&c, 1);
    assert_true(fetch_waits(&c));
    struct kafka_delete_topics_request_topic topic = {.name = SLICE_LITERAL("idle")};
    struct kafka_delete_topics_request request = {.topics = &topic, .topics_count = 1};
    struct kafka_delete_topics_response response;
    peer_send(c.p, &kafka_delete_topics_request_codec, 6, &request);
    peer_recv(c.p, &kafka_delete_topics_response_codec, 6, c.p->correlation_id, &response);
    assert_int_equal(fetch_recv(&c), IDLE_COUNT);
    assert_int_equal(first_of(&c)->error_code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    fetch_send(&c, 1);
    assert_true(fetch_waits(&c));
    consumer_close(&c);
}

static void a_fetch_whose_session_is_evicted_gets_its_record(void **state)
{
    struct consumer c;
    consumer_open_resting(&c);
    fetch_send(&c, 1);
    assert_true(fetch_waits(&c));
    kafka_session_drop(session_of(&c));
    assert_true(fetch_waits(&c));
    produce(c.p, "idle", 7, 10);
    assert_int_equal(fetch_recv(&c), 1);
    assert_int_equal(c.response.session_id, 0);
    consumer_close(&c);
}

static void an_unused_session_gives_up_its_watches(void **state)
{
    struct consumer c;
    consumer_open_resting(&c);
    struct kafka_sessions *sessions = &kafka_core(c.p->core)->sessions;
    assert_int_equal(session_of(&c)->resting_count, BUSY_COUNT + IDLE_COUNT);
    assert_true(core_timer_is_set(&sessions->timer));
    session_of(&c)->used_ns -= KAFKA_SESSION_REST_NS;
    core_timer_set(c.p->core, &sessions->timer, 0);
    for (unsigned turns = 0; !list_empty(&sessions->rests); turns++) {
        assert_true(turns < PEER_TURNS_MAX);
        peer_turn(c.p);
    }
    assert_false(core_timer_is_set(&sessions->timer));
    produce(c.p, "idle", 7, 10);
    fetch_send(&c, 1);
    assert_int_equal(fetch_recv(&c), 1);
    consumer_close(&c);
}

static void with_little_memory_the_fetch_watches_for_itself(void **state)
{
    struct consumer c;
    consumer_open_resting(&c);
    size_t size = c.p->budget.size_max / 4 * 3;
    budget_charge_always(&c.p->budget, size);
    kafka_session_wake_all(session_of(&c));
    fetch_send(&c, 1);
    assert_true(fetch_waits(&c));
    assert_int_equal(session_of(&c)->resting_count, 0);
    produce(c.p, "idle", 7, 10);
    assert_int_equal(fetch_recv(&c), 1);
    budget_release(&c.p->budget, size);
    consumer_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_costs_one_read_and_none_of_idle_partitions),
        cmocka_unit_test(without_a_session_an_idle_partition_is_read_once),
        cmocka_unit_test(the_minimum_is_collected_from_resting_partitions),
        cmocka_unit_test(a_seek_and_a_new_log_start_end_a_rest),
        cmocka_unit_test(a_deleted_topic_ends_the_wait_once),
        cmocka_unit_test(a_fetch_whose_session_is_evicted_gets_its_record),
        cmocka_unit_test(an_unused_session_gives_up_its_watches),
        cmocka_unit_test(with_little_memory_the_fetch_watches_for_itself),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

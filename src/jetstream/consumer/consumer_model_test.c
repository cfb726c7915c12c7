// Runs random operations on a consumer and compares it with a simple per-message model.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/consumer_fixture.h"

#define MESSAGES_MAX 4000
#define OPERATIONS   6000
#define WAIT_NS      (2 * SECOND)

struct known {
    bool matches;
    bool is_removed;
    bool is_done; /* acknowledged, or has reached max_deliver */
    uint64_t count;
    int64_t due_ns; /* earliest redelivery */
    struct jetstream_delivery delivery;
};

struct model {
    struct consumer_fixture f;
    struct jetstream_consumer_config config;
    struct slice filters[2];
    uint64_t random;
    uint64_t last; /* sequence of the newest message */
    uint64_t first_new;
    uint64_t consumer_seq;
    uint64_t run_messages; /* messages delivered in runs */
    struct text whole;     /* the last whole state that was stored */
    uint64_t merges;
    struct known messages[MESSAGES_MAX + 1];
};

static uint64_t pick(struct model *m, uint64_t below)
{
    m->random = m->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (m->random >> 33) % below;
}

static uint64_t count_unacked(const struct model *m)
{
    uint64_t count = 0;
    for (uint64_t seq = 1; seq < m->first_new; seq++)
        count +=
            m->messages[seq].count > 0 && !m->messages[seq].is_done && !m->messages[seq].is_removed;
    return count;
}

static uint64_t count_new(const struct model *m)
{
    uint64_t count = 0;
    for (uint64_t seq = m->first_new; seq <= m->last; seq++)
        count += m->messages[seq].matches && !m->messages[seq].is_removed;
    return count;
}

static void check_delivery(struct model *m, const struct jetstream_delivery *delivery)
{
    uint64_t seq = delivery->stream_seq;
    struct known *message = &m->messages[seq];
    assert_true(seq >= 1 && seq <= m->last);
    assert_true(message->matches && !message->is_removed && !message->is_done);
    assert_int_equal(delivery->count, message->count + 1);
    assert_int_equal(delivery->consumer_seq, ++m->consumer_seq);
    if (message->count == 0) {
        assert_true(seq >= m->first_new);
        for (uint64_t i = m->first_new; i < seq; i++)
            assert_true(!m->messages[i].matches || m->messages[i].is_removed);
        assert_true(count_unacked(m) < (uint64_t)m->config.max_ack_pending);
        m->first_new = seq + 1;
    } else {
        assert_true(m->f.now_ns >= message->due_ns);
        assert_true(m->config.max_deliver <= 0 || message->count < (uint64_t)m->config.max_deliver);
    }
    assert_int_equal(delivery->pending, count_new(m));
    message->count++;
    message->delivery = *delivery;
    message->due_ns = m->f.now_ns + WAIT_NS - MS; /* the durable state has ms precision */
}

/* A run must yield the same messages as jetstream_consumer_next(), or a prefix of them. */
static void deliver_run(struct model *m)
{
    struct jetstream_delivery_run run;
    if (!jetstream_consumer_run_next(m->f.consumer, m->last, m->f.now_ns, &run))
        return;
    struct jetstream_delivery delivery = run.first;
    size_t count = pick(m, run.count + 1);
    for (size_t i = 0; i < count; i++) {
        check_delivery(m, &delivery);
        delivery.stream_seq++;
        delivery.consumer_seq++;
        delivery.pending--;
    }
    m->run_messages += count;
    jetstream_consumer_run_commit(m->f.consumer, &run, count, m->f.now_ns);
}

static void run(struct model *m)
{
    struct jetstream_step step;
    deliver_run(m);
    while (jetstream_consumer_next(m->f.consumer, m->last, m->f.now_ns, &step)) {
        if (step.kind == JETSTREAM_STEP_MESSAGE)
            check_delivery(m, &step.delivery);
        if (step.kind == JETSTREAM_STEP_ADVISORY && memmem(step.to.data, step.to.size, "MAX_", 4)) {
            const char *at = memmem(step.text.data, step.text.size, "stream_seq\":", 12);
            unsigned long seq = strtoul(at + 12, NULL, 10);
            assert_int_equal(m->messages[seq].count, m->config.max_deliver);
            m->messages[seq].is_done = true;
        }
    }
    assert_true(jetstream_consumer_deadline(m->f.consumer) > m->f.now_ns);
    struct jetstream_consumer_state state;
    jetstream_consumer_state(m->f.consumer, m->f.now_ns, &state);
    assert_int_equal(state.ack_pending, count_unacked(m));
    assert_int_equal(state.pending, count_new(m));
    assert_int_equal(state.delivered.consumer_seq, m->consumer_seq);
    assert_true(state.ack_floor.consumer_seq <= state.delivered.consumer_seq);
    for (uint64_t seq = 1; seq <= state.ack_floor.stream_seq; seq++)
        assert_true(!m->messages[seq].matches || m->messages[seq].is_done ||
                    m->messages[seq].is_removed);
}

static void answer(struct model *m)
{
    static const char *const bodies[] = {
        "", "", "", "", "-NAK", "-NAK {\"delay\":100000000}", "+WPI", "+TERM"};
    uint64_t seq = m->last > 0 ? m->last - pick(m, MIN(m->last, 60)) : 0;
    struct known *message = &m->messages[seq];
    if (message->count == 0)
        return;
    const char *body = bodies[pick(m, COUNT_OF(bodies))];
    jetstream_consumer_ack(m->f.consumer, &message->delivery, slice_text(body),
                           (struct bus_reply){.subject = slice_text(pick(m, 2) ? "r" : "")},
                           m->f.now_ns);
    if (body[0] == '\0' || body[1] == 'T')
        message->is_done = true;
    else if (body[0] == '-')
        message->due_ns = MIN(message->due_ns, m->f.now_ns + (body[4] ? 99 * MS : 0));
}

static void start(struct model *m)
{
    m->f.consumer = NULL;
    fixture_start(&m->f, &m->config);
}

/* Simulates a restart, which keeps only the durable state. */
static void restart(struct model *m)
{
    struct text state, again;
    text_init(&state);
    text_init(&again);
    jetstream_consumer_encode(m->f.consumer, &state);
    jetstream_consumer_free(m->f.consumer);
    start(m);
    assert_int_equal(jetstream_consumer_restore(m->f.consumer, text_slice(&state), m->f.now_ns),
                     ERR_OK);
    jetstream_consumer_encode(m->f.consumer, &again);
    assert_true(slice_equal(text_slice(&state), text_slice(&again)));
    text_deinit(&state);
    text_deinit(&again);
}

static void restore_and_encode(struct model *m, struct slice state, struct slice changes,
                               struct text *out)
{
    struct jetstream_consumer *running = m->f.consumer;
    start(m);
    assert_int_equal(jetstream_consumer_restore_changed(m->f.consumer, state, changes, m->f.now_ns),
                     ERR_OK);
    jetstream_consumer_encode(m->f.consumer, out);
    jetstream_consumer_free(m->f.consumer);
    m->f.consumer = running;
}

/* The last whole state with the changes since must equal the current state. */
static void store(struct model *m)
{
    struct text changes = {0}, current = {0}, merged = {0};
    if (jetstream_consumer_encode_changes(m->f.consumer, &changes)) {
        jetstream_consumer_encode(m->f.consumer, &current);
        restore_and_encode(m, text_slice(&m->whole), text_slice(&changes), &merged);
        assert_true(slice_equal(text_slice(&current), text_slice(&merged)));
        m->merges++;
    } else {
        text_clear(&m->whole);
        jetstream_consumer_encode(m->f.consumer, &m->whole);
        assert_true(jetstream_consumer_track(m->f.consumer, 0));
    }
    text_deinit(&changes);
    text_deinit(&current);
    text_deinit(&merged);
}

static void remove_one(struct model *m)
{
    uint64_t seq = 1 + pick(m, MAX(m->last, 1));
    if (!jetstream_index_remove(m->f.index, seq))
        return;
    m->messages[seq].is_removed = true;
    jetstream_consumer_removed(m->f.consumer, seq);
}

static void trim(struct model *m)
{
    uint64_t seq = 1 + (m->last > 100 ? pick(m, m->last - 50) : 0);
    jetstream_index_trim(m->f.index, seq);
    for (uint64_t i = 1; i < seq; i++)
        m->messages[i].is_removed = true;
    jetstream_consumer_trimmed(m->f.consumer, seq);
}

static void operate(struct model *m)
{
    static const char *const subjects[] = {"s.1", "s.2", "t.1", "u"};
    char body[64];
    uint64_t what = pick(m, 100), subject = pick(m, COUNT_OF(subjects));
    if (what < 30 && m->last < MESSAGES_MAX) {
        fixture_publish(&m->f, subjects[subject], pick(m, 100));
        m->messages[++m->last].matches = m->config.filter_count == 0 || subject < 3;
    } else if (what < 45) {
        snprintf(body, sizeof(body), "{\"batch\":%d,\"expires\":%d}", (int)pick(m, 20),
                 (int)pick(m, 2) * 100000000);
        fixture_pull(&m->f, "a", body);
    } else if (what < 90) {
        answer(m);
    } else if (what < 94) {
        m->f.now_ns += (int64_t)pick(m, (uint64_t)(SECOND));
    } else if (what < 96) {
        m->f.now_ns = MIN(jetstream_consumer_deadline(m->f.consumer), m->f.now_ns + SECOND);
    } else if (what < 98) {
        remove_one(m);
    } else if (what < 99 && pick(m, 4) == 0) {
        trim(m);
    } else if (what == 99) {
        restart(m);
    }
}

/* Pulls and acknowledges until no message is left. */
static void finish(struct model *m)
{
    for (int i = 0; i < 1000 && (count_new(m) > 0 || count_unacked(m) > 0); i++) {
        fixture_pull(&m->f, "z", "100");
        run(m);
        for (uint64_t seq = 1; seq <= m->last; seq++) {
            if (m->messages[seq].count == 0 || m->messages[seq].is_done)
                continue;
            jetstream_consumer_ack(m->f.consumer, &m->messages[seq].delivery, SLICE_NULL,
                                   (struct bus_reply){0}, m->f.now_ns);
            m->messages[seq].is_done = true;
        }
    }
    run(m);
    assert_int_equal(count_new(m), 0);
    assert_int_equal(count_unacked(m), 0);
    for (uint64_t seq = 1; seq <= m->last; seq++)
        assert_true(!m->messages[seq].matches || m->messages[seq].is_done ||
                    m->messages[seq].is_removed);
}

static void play(uint64_t seed, int64_t pending_max, int64_t deliver_max, size_t filter_count)
{
    struct model *m = calloc(1, sizeof(*m));
    m->random = seed;
    m->first_new = 1;
    m->filters[0] = slice_text("s.*");
    m->filters[1] = slice_text("t.>");
    m->config = (struct jetstream_consumer_config){.ack = JETSTREAM_ACK_EXPLICIT,
                                                   .ack_wait_ns = WAIT_NS,
                                                   .max_ack_pending = pending_max,
                                                   .max_deliver = deliver_max,
                                                   .filters = m->filters,
                                                   .filter_count = filter_count};
    fixture_open(&m->f);
    start(m);
    for (int i = 0; i < OPERATIONS; i++) {
        operate(m);
        run(m);
        store(m);
    }
    assert_true(m->merges > OPERATIONS / 2);
    text_deinit(&m->whole);
    finish(m);
    assert_true(filter_count > 0 || m->run_messages > 0);
    fixture_close(&m->f);
    free(m);
}

static void messages_are_delivered_until_acknowledged(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++)
        play(seed, 20, -1, 0);
}

static void filters_choose(void **state)
{
    for (uint64_t seed = 10; seed <= 12; seed++)
        play(seed, 50, -1, 2);
}

static void deliveries_end(void **state)
{
    for (uint64_t seed = 20; seed <= 23; seed++)
        play(seed, 30, 1 + (int64_t)seed % 3, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_are_delivered_until_acknowledged),
        cmocka_unit_test(filters_choose),
        cmocka_unit_test(deliveries_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

// A small commit waits for the clients of the previous one, but no longer than that one took.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/log.h"
#include "store/log_fixture.h"
#include "store/replica.h"

#define COMMIT_NS 200000u
#define HALF      LOG_SIBLINGS_COUNT_MIN /* the clients in each of the two sets */

struct clients {
    struct log_fixture *f;
    struct log_fixture_append *appends[8];
    unsigned count;
};

/* The first batch opens the log's files. */
static struct clients clients_open(void)
{
    struct log_fixture *f = log_fixture_new(3);
    f->config.segment_size_bytes = 1 << 20;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    log_fixture_put(f, 0, &(struct log_fixture_batch){.count = 1, .size = 100, .seed = 1});
    log_fixture_turns(f, 50);
    return (struct clients){.f = f};
}

static void clients_close(struct clients *c)
{
    for (unsigned i = 0; i < c->count; i++) {
        assert_true(c->appends[i]->is_done);
        assert_int_equal(c->appends[i]->err, ERR_OK);
        free(c->appends[i]);
    }
    log_fixture_free(c->f);
}

static void append(struct clients *c, uint32_t count, uint32_t size)
{
    struct log_fixture_batch batch = {.count = count, .size = size, .seed = 1};
    assert_true(c->count < COUNT_OF(c->appends));
    c->appends[c->count] = log_fixture_append(c->f, 0, &batch, NULL);
    assert_non_null(c->appends[c->count++]);
}

/* Returns whether the last append is acknowledged after this time. */
static bool is_done_after(struct clients *c, uint64_t ns)
{
    os_fake_advance(c->f->fake, ns);
    log_fixture_turns(c->f, 10);
    return c->appends[c->count - 1]->is_done;
}

/* Commits count records in commit_ns, while as many arrive. Returns whether those then wait. */
static bool overlap(struct clients *c, uint32_t count, uint32_t size, uint64_t commit_ns)
{
    append(c, count, size);
    log_fixture_turns(c->f, 1);
    assert_true(journal_pending(c->f->logs[0]->home->journal) > 0);
    append(c, count, 20);
    bool waits = !is_done_after(c, commit_ns);
    assert_true(c->appends[c->count - 2]->is_done);
    return waits;
}

static void the_last_client_ends_the_wait(void **state)
{
    struct clients c = clients_open();
    assert_true(overlap(&c, HALF, 20, COMMIT_NS));
    append(&c, HALF - 1, 20);
    assert_false(is_done_after(&c, 0));
    append(&c, 1, 20);
    log_fixture_turns(c.f, 1);
    assert_true(is_done_after(&c, COMMIT_NS));
    /* The merged set stays together, although nothing has arrived during its commit. */
    append(&c, 1, 20);
    assert_false(is_done_after(&c, 0));
    append(&c, 2 * HALF - 1, 20);
    assert_true(is_done_after(&c, 0));
    clients_close(&c);
}

static void the_wait_is_bounded_by_the_last_commit_and_a_maximum(void **state)
{
    static const uint64_t times_ns[] = {COMMIT_NS, NS_PER_S};
    for (size_t i = 0; i < COUNT_OF(times_ns); i++) {
        struct clients c = clients_open();
        assert_true(overlap(&c, HALF, 20, times_ns[i]));
        assert_false(is_done_after(&c, MIN(times_ns[i], LOG_SIBLINGS_WAIT_NS_MAX) - 1));
        assert_true(is_done_after(&c, 1));
        clients_close(&c);
    }
}

static void a_single_client_never_waits(void **state)
{
    struct clients c = clients_open();
    for (uint32_t count = 4 * HALF; count > 0; count /= 2) {
        append(&c, count, 20);
        log_fixture_turns(c.f, 1);
        assert_true(journal_pending(c.f->logs[0]->home->journal) > 0);
        assert_true(is_done_after(&c, COMMIT_NS));
    }
    clients_close(&c);
}

static void few_records_many_bytes_and_replicas_do_not_wait(void **state)
{
    struct clients c = clients_open();
    assert_false(overlap(&c, LOG_SIBLINGS_COUNT_MIN / 2 - 1, 20, COMMIT_NS));
    assert_false(overlap(&c, HALF, LOG_SIBLINGS_BYTES_MAX, COMMIT_NS));
    store_replica_high_watermark_set(c.f->logs[0], 0);
    assert_false(overlap(&c, HALF, 20, COMMIT_NS));
    clients_close(&c);
}

static void many_bytes_end_the_wait(void **state)
{
    struct clients c = clients_open();
    assert_true(overlap(&c, HALF, 20, COMMIT_NS));
    append(&c, 1, LOG_SIBLINGS_BYTES_MAX);
    assert_true(is_done_after(&c, 0));
    clients_close(&c);
}

static void drained(void *arg)
{
    ((struct log_fixture *)arg)->drained = true;
}

static void a_drain_ends_the_wait(void **state)
{
    struct clients c = clients_open();
    assert_true(overlap(&c, HALF, 20, COMMIT_NS));
    store_drain(c.f->store, drained, c.f);
    log_fixture_turns(c.f, 100);
    assert_true(c.f->drained);
    clients_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_client_ends_the_wait),
        cmocka_unit_test(the_wait_is_bounded_by_the_last_commit_and_a_maximum),
        cmocka_unit_test(a_single_client_never_waits),
        cmocka_unit_test(few_records_many_bytes_and_replicas_do_not_wait),
        cmocka_unit_test(many_bytes_end_the_wait),
        cmocka_unit_test(a_drain_ends_the_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

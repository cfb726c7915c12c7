// Tests of a statelog with a coordinator that only remembers the newest value.
// SPDX-License-Identifier: Apache-2.0
#include "broker/statelog/statelog.h"

#include "broker/broker_fixture.h"

struct tiny {
    struct statelog log;
    char value; /* 0 if unset */
    unsigned loads;
};

struct ask {
    struct broker_call call;
    struct tiny *tiny;
    struct broker_append append;
    sem_t over;
    char value; /* in: the value to write, or 0; out: the value found */
};

static enum err tiny_record(struct statelog_partition *partition, const struct batch_header *header,
                            const struct record *record)
{
    CONTAINER_OF(partition->statelog, struct tiny, log)->value = (char)record->value.data[0];
    return ERR_OK;
}

static void tiny_loaded(struct statelog_partition *partition, enum err err)
{
    CONTAINER_OF(partition->statelog, struct tiny, log)->loads++;
}

static const struct statelog_ops tiny_ops = {.topic = "__tiny",
                                             .what = "tiny state",
                                             .segment_bytes = "1048576",
                                             .partition_size = sizeof(struct statelog_partition),
                                             .record = tiny_record,
                                             .loaded = tiny_loaded};

static void ask_done(struct broker_call *call)
{
    sem_post(&CONTAINER_OF(call, struct ask, call)->over);
}

static void written(struct broker_call *call)
{
    struct ask *ask = CONTAINER_OF(call, struct ask, append.call);
    buf_unref(ask->append.batch.buf);
    broker_call_finish(ask->tiny->log.core, &ask->call, call->err);
}

static void ask_serve(struct core *core, struct broker_call *call)
{
    struct ask *ask = CONTAINER_OF(call, struct ask, call);
    struct statelog_partition *partition;
    if (statelog_enter(&ask->tiny->log, call, SLICE_LITERAL("key"), ask->value != 0, &partition) ==
        STATELOG_WAIT)
        return;
    if (!ask->value) {
        ask->value = partition ? ask->tiny->value : '-';
        broker_call_finish(core, call, ERR_OK);
        return;
    }
    struct build_record record = {.key = SLICE_LITERAL("key"), .value = slice_make(&ask->value, 1)};
    ask->append = (struct broker_append){.call.done = written};
    statelog_append(&ask->tiny->log, partition->index, &record, &ask->append);
}

static void ask_fn(struct core *core, void *arg)
{
    broker_call_to_owner(core, &((struct ask *)arg)->call, ask_serve);
}

static enum err ask(struct fixture *f, struct tiny *tiny, char *value)
{
    struct ask ask = {.call.done = ask_done, .tiny = tiny, .value = *value};
    sem_init(&ask.over, 0, 0);
    fixture_on(f, 1, ask_fn, &ask);
    while (sem_wait(&ask.over) != 0) {
    }
    sem_destroy(&ask.over);
    *value = ask.value;
    return ask.call.err;
}

static void init_fn(struct core *core, void *arg)
{
    statelog_init(&((struct tiny *)arg)->log, &tiny_ops, core, 3);
}

static void deinit_fn(struct core *core, void *arg)
{
    statelog_deinit(&((struct tiny *)arg)->log);
}

static void a_load_that_failed_is_tried_again_by_the_next_call(void **state)
{
    struct fixture *f = fixture_new(2);
    struct tiny first = {0}, second = {0};
    fixture_on(f, 0, init_fn, &first);
    char value = 0;
    assert_int_equal(ask(f, &first, &value), ERR_OK);
    assert_int_equal(value, '-'); /* there is no topic yet */
    value = 'a';
    assert_int_equal(ask(f, &first, &value), ERR_OK);
    fixture_on(f, 0, init_fn, &second);
    atomic_store(&f->store.read_err, ERR_IO);
    value = 0;
    assert_int_equal(ask(f, &second, &value), ERR_LOADING);
    atomic_store(&f->store.read_err, ERR_OK);
    assert_int_equal(ask(f, &second, &value), ERR_OK);
    assert_int_equal(value, 'a');
    value = 0;
    assert_int_equal(ask(f, &second, &value), ERR_OK);
    assert_int_equal(value, 'a');
    assert_int_equal(second.loads, 2);
    fixture_on(f, 0, deinit_fn, &first);
    fixture_on(f, 0, deinit_fn, &second);
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_load_that_failed_is_tried_again_by_the_next_call),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

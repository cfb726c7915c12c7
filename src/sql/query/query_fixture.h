// Test fixture: a broker with the query service, and synchronous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker_fixture.h"
#include "sql/query/query.h"

struct run {
    struct query *query;
    struct query_request request;
    struct query_call *call;
    struct broker_caller caller;
    struct text out;
    enum err err;
    struct diag diag;
    size_t offset;
    unsigned pieces;
    bool is_cancelling; /* cancel when the first chunk arrives */
    sem_t done;
};

static inline void run_output(void *arg, struct slice bytes)
{
    struct run *run = arg;
    text_add(&run->out, bytes);
    run->pieces++;
    if (run->is_cancelling)
        query_cancel(run->call);
    else
        query_continue(run->call);
}

static inline void run_done(void *arg, const struct query_end *end)
{
    struct run *run = arg;
    run->err = end->err;
    run->offset = end->offset;
    if (end->err)
        diag_set(&run->diag, "%s", end->message);
    sem_post(&run->done);
}

static inline void run_start(struct core *core, void *arg)
{
    struct run *run = arg;
    run->call = query_start(run->query, &run->request);
    CHECK(run->call);
}

/* Runs a query to completion and collects its output in the member out. */
static inline enum err run_query(struct fixture *f, struct run *run, const char *sql)
{
    if (!run->caller.principal)
        run->caller.principal = &security_principal_anonymous;
    text_deinit(&run->out);
    text_init(&run->out);
    run->diag.text[0] = 0;
    run->pieces = 0;
    run->request.sql = slice_text(sql);
    run->request.caller = &run->caller;
    run->request.output = run_output;
    run->request.done = run_done;
    run->request.arg = run;
    sem_init(&run->done, 0, 0);
    fixture_on(f, 0, run_start, run);
    while (sem_wait(&run->done) != 0) {
    }
    sem_destroy(&run->done);
    return run->err;
}

static inline struct query *query_fixture_open(struct fixture *f)
{
    struct query *query;
    const struct query_options options = {.reactor = f->reactor};
    assert_int_equal(query_open(&options, &query), ERR_OK);
    return query;
}

/* Closes the query service, then the broker and the reactor. */
static inline void query_fixture_close(struct fixture *f, struct query *query)
{
    reactor_stop(f->reactor);
    pthread_join(f->thread, NULL);
    query_close(query);
    broker_close(f->broker);
    reactor_close(f->reactor);
    assert_int_equal(budget_used(&f->budget), 0);
    fixture_store_deinit(&f->store);
    sem_destroy(&f->sem);
    free(f);
}

static inline void add_record(struct fixture *f, const char *topic, int32_t partition,
                              const struct build_record *record)
{
    struct build build;
    struct codec_output out;
    build_init(&build, 1 << 20);
    codec_output_init(&out, 1 << 20);
    assert_int_equal(build_add(&build, record), ERR_OK);
    assert_int_equal(build_finish(&build, &out), ERR_OK);
    struct buf *buf = buf_new(out.size);
    memcpy(buf->data, out.data, out.size);
    struct fixture_append append = {.topic = topic, .partition = partition};
    struct buf_range range = {buf, 0, (uint32_t)out.size};
    build_deinit(&build);
    codec_output_deinit(&out);
    assert_int_equal(fixture_append(f, 0, &append, range), ERR_OK);
}

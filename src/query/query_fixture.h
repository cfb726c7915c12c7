// Test fixture: a broker with the query service, and synchronous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker_fixture.h"
#include "query/query.h"

struct asked {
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

static inline void asked_output(void *arg, struct slice bytes)
{
    struct asked *asked = arg;
    text_add(&asked->out, bytes);
    asked->pieces++;
    if (asked->is_cancelling)
        query_cancel(asked->call);
    else
        query_continue(asked->call);
}

static inline void asked_done(void *arg, const struct query_end *end)
{
    struct asked *asked = arg;
    asked->err = end->err;
    asked->offset = end->offset;
    if (end->err)
        diag_set(&asked->diag, "%s", end->message);
    sem_post(&asked->done);
}

static inline void asked_start(struct core *core, void *arg)
{
    struct asked *asked = arg;
    asked->call = query_start(asked->query, &asked->request);
    CHECK(asked->call);
}

/* Runs a query to completion and collects its output in the member out. */
static inline enum err ask(struct fixture *f, struct asked *asked, const char *sql)
{
    if (!asked->caller.principal)
        asked->caller.principal = &security_principal_anonymous;
    text_deinit(&asked->out);
    text_init(&asked->out);
    asked->diag.text[0] = 0;
    asked->pieces = 0;
    asked->request.sql = slice_text(sql);
    asked->request.caller = &asked->caller;
    asked->request.output = asked_output;
    asked->request.done = asked_done;
    asked->request.arg = asked;
    sem_init(&asked->done, 0, 0);
    fixture_on(f, 0, asked_start, asked);
    while (sem_wait(&asked->done) != 0) {
    }
    sem_destroy(&asked->done);
    return asked->err;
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

// A shard on a log in memory, with one front whose events a test handles.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mqtt/shard/shard.h"

#define FIXTURE_GRACE_MS 10000

struct fixture {
    struct mqtt_shard *shard;
    struct mqtt_shard_options options;
    struct budget budget;
    int64_t now_ms;
    uint64_t front;
    struct text *log;
    int64_t log_start;
    int64_t log_end;
    int64_t log_capacity;
    int64_t damaged; /* an offset that cannot be read; -1: none */
    struct text writing;
    bool is_writing;
    int64_t read_offset; /* -1: no read is in progress */
    struct text parts;   /* of struct mqtt_shard_part, if that read takes only these */
    struct text events;  /* that the test has not taken */
    struct text wills;   /* the payloads of WILL_DUE */
    uint64_t storage_max;
    bool lacks_lease;
    unsigned read_count;
    size_t load_size_max; /* the most memory that the last load has used */
    unsigned trim_count;
    unsigned overflow_count;
};

static inline void fixture_write(void *arg, struct slice chunk)
{
    struct fixture *f = arg;
    assert_false(f->is_writing);
    f->is_writing = true;
    text_add(&f->writing, chunk);
}

static inline void fixture_read(void *arg, int64_t offset)
{
    struct fixture *f = arg;
    assert_int_equal(f->read_offset, -1);
    assert_in_range(offset, f->log_start, f->log_end - 1);
    f->read_offset = offset;
    f->read_count++;
}

static inline bool fixture_read_parts(void *arg, const struct mqtt_shard_part *parts, size_t count)
{
    struct fixture *f = arg;
    fixture_read(f, parts->offset);
    text_add(&f->parts, slice_make(parts, count * sizeof(*parts)));
    return true;
}

static inline void fixture_trim(void *arg, int64_t offset)
{
    struct fixture *f = arg;
    assert_in_range(offset, f->log_start, f->log_end);
    f->log_start = offset;
    f->trim_count++;
}

static inline void fixture_send(void *arg, uint64_t front, struct text *take_events)
{
    struct fixture *f = arg;
    struct slice rest = text_slice(take_events);
    struct mqtt_item event, will;
    if (front == f->front)
        text_add(&f->events, rest);
    while (front == MQTT_SHARD_FRONT_HOST && !mqtt_item_read(&rest, &event))
        if (event.kind == MQTT_ITEM_WILL_DUE && !mqtt_item_read(&event.payload, &will))
            text_add(&f->wills, will.payload);
    text_deinit(take_events);
}

static inline bool fixture_has_lease(void *arg)
{
    return !((struct fixture *)arg)->lacks_lease;
}

static inline uint64_t fixture_storage_max(void *arg, struct slice account)
{
    return ((struct fixture *)arg)->storage_max;
}

static inline bool fixture_will_is_allowed(void *arg, struct slice account,
                                           const struct mqtt_item *will)
{
    return !slice_equal_text(will->user, "denied");
}

static inline void fixture_overflowed(void *arg, struct slice account, struct slice name)
{
    ((struct fixture *)arg)->overflow_count++;
}

/* Appends the write in progress to the log, without telling the shard. */
static inline void fixture_append(struct fixture *f)
{
    if (f->log_end == f->log_capacity) { /* AddressSanitizer copies at every realloc() */
        f->log_capacity = 2 * f->log_capacity + 1;
        struct text *log = realloc(f->log, (size_t)f->log_capacity * sizeof(*log));
        CHECK(log);
        f->log = log;
    }
    f->log[f->log_end++] = f->writing;
    f->writing = (struct text){0};
    f->is_writing = false;
}

/* Discards the shard with its write in progress, and loads a new one for a new front. */
static inline void fixture_load(struct fixture *f)
{
    mqtt_shard_free(f->shard);
    assert_int_equal(budget_total(&f->budget), 0);
    text_clear(&f->writing);
    text_clear(&f->events);
    text_clear(&f->parts);
    f->load_size_max = 0;
    f->is_writing = false;
    f->read_offset = -1;
    f->front++;
    f->shard = mqtt_shard_new(&f->options);
    for (int64_t offset = f->log_start; offset < f->log_end; offset++) {
        if (offset != f->damaged)
            assert_int_equal(mqtt_shard_load(f->shard, offset, text_slice(&f->log[offset])),
                             ERR_OK);
        f->load_size_max = MAX(f->load_size_max, budget_total(&f->budget));
    }
    mqtt_shard_start(f->shard, f->now_ms);
}

static inline void fixture_init(struct fixture *f, size_t cache_size, size_t slack_size)
{
    static const struct mqtt_shard_ops ops = {
        .write = fixture_write,
        .read = fixture_read,
        .read_parts = fixture_read_parts,
        .trim = fixture_trim,
        .send = fixture_send,
        .has_lease = fixture_has_lease,
        .storage_max = fixture_storage_max,
        .will_is_allowed = fixture_will_is_allowed,
        .overflowed = fixture_overflowed,
    };
    *f = (struct fixture){.now_ms = 1000000, .damaged = -1, .storage_max = UINT64_MAX};
    f->options = (struct mqtt_shard_options){.ops = &ops,
                                             .arg = f,
                                             .budget = &f->budget,
                                             .cache_size_max = cache_size,
                                             .slack_size = slack_size,
                                             .grace_ms = FIXTURE_GRACE_MS};
    budget_init(&f->budget, (size_t)1 << 30);
    fixture_load(f);
}

static inline void fixture_deinit(struct fixture *f)
{
    mqtt_shard_free(f->shard);
    assert_int_equal(budget_total(&f->budget), 0);
    for (int64_t offset = 0; offset < f->log_end; offset++)
        text_deinit(&f->log[offset]);
    free(f->log);
    text_deinit(&f->writing);
    text_deinit(&f->events);
    text_deinit(&f->wills);
    text_deinit(&f->parts);
}

static inline void fixture_commit(struct fixture *f)
{
    fixture_append(f);
    mqtt_chunk_written(f->shard, f->log_end - 1);
}

/* A part of the damaged record has a wrong last byte. */
static inline void fixture_fill_parts(struct fixture *f)
{
    struct mqtt_shard_part part;
    for (size_t at = 0; at < f->parts.size; at += sizeof(part)) {
        memcpy(&part, f->parts.data + at, sizeof(part));
        const struct text *value = &f->log[part.offset];
        assert_in_range(part.distance, part.size, value->size);
        uint8_t *data = (uint8_t *)value->data + value->size - part.distance;
        data[part.size - 1] ^= part.offset == f->damaged;
        mqtt_body_fill(f->shard, slice_make(data, part.size));
        data[part.size - 1] ^= part.offset == f->damaged;
    }
    text_clear(&f->parts);
    mqtt_body_parts_filled(f->shard);
}

static inline void fixture_fill(struct fixture *f)
{
    int64_t offset = f->read_offset;
    f->read_offset = -1;
    if (f->parts.size > 0) {
        fixture_fill_parts(f);
        return;
    }
    if (offset != f->damaged && offset >= f->log_start)
        mqtt_body_fill(f->shard, text_slice(&f->log[offset]));
    mqtt_body_filled(f->shard, offset + 1);
}

/* Returns whether the shard has more to do now. */
static inline bool fixture_run(struct fixture *f)
{
    int64_t next_ms = 0;
    assert_int_equal(mqtt_shard_run(f->shard, f->now_ms, &next_ms), ERR_OK);
    return next_ms <= f->now_ms || f->is_writing || f->read_offset >= 0;
}

/* Lets this much time pass, and then completes all work. */
static inline void fixture_settle(struct fixture *f, int64_t ms)
{
    f->now_ms += ms;
    while (fixture_run(f)) {
        if (f->is_writing)
            fixture_commit(f);
        if (f->read_offset >= 0)
            fixture_fill(f);
    }
}

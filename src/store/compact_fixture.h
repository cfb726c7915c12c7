// A compacted log on the fake disk, with keyed records and the passing of time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/compact_run.h"
#include "store/log_fixture.h"

#define BACKOFF_MS 1000
#define SECOND_NS  1000000000ull

struct keyed {
    unsigned key;
    int value; /* -1: null */
    int64_t timestamp_ms;
};

/* A batch of these records; wide ones have a few KiB. */
static inline struct buf *keyed_batch(const struct keyed *records, unsigned count,
                                      enum batch_codec codec, uint32_t *out_size)
{
    struct build build;
    struct codec_output out;
    uint8_t value[3000] = {0};
    build_init(&build, 1 << 20);
    codec_output_init(&out, 1 << 20);
    for (unsigned i = 0; i < count; i++) {
        memcpy(value, &records[i].value, sizeof(int));
        struct slice bytes = slice_make(value, sizeof(value));
        struct build_record record = {.timestamp_ms = records[i].timestamp_ms,
                                      .key = slice_make(&records[i].key, sizeof(unsigned)),
                                      .value = records[i].value < 0 ? SLICE_NULL : bytes};
        assert_int_equal(build_add(&build, &record), ERR_OK);
    }
    build.header.attributes = codec;
    assert_int_equal(build_finish(&build, &out), ERR_OK);
    struct buf *buf = buf_new(out.size);
    memcpy(buf->data, out.data, out.size);
    *out_size = (uint32_t)out.size;
    build_deinit(&build);
    codec_output_deinit(&out);
    return buf;
}

static inline int64_t put_batch(struct log_fixture *f, const struct keyed *records, unsigned count,
                                enum batch_codec codec)
{
    struct log_fixture_append a = {0};
    struct buf *buf = keyed_batch(records, count, codec, &a.size);
    a.append.batch = (struct buf_range){buf, 0, a.size};
    assert_int_equal(batch_check(slice_make(buf->data, a.size), &a.append.header), ERR_OK);
    a.append.done = log_fixture_append_done;
    assert_int_equal(store_log_append(f->logs[0], &a.append), ERR_OK);
    buf_unref(buf);
    for (unsigned i = 0; i < 100 && !a.is_done; i++)
        log_fixture_turns(f, 1);
    assert_true(a.is_done);
    assert_int_equal(a.err, ERR_OK);
    return a.append.base_offset;
}

static inline int64_t put(struct log_fixture *f, unsigned key, int value)
{
    struct keyed record = {key, value, 1000 + key};
    return put_batch(f, &record, 1, BATCH_CODEC_NONE);
}

static inline void turns(struct log_fixture *f, uint64_t ns)
{
    os_fake_advance(f->fake, ns);
    log_fixture_turns(f, 3);
}

static inline void checkpoint(struct log_fixture *f)
{
    checkpoint_queue(f->logs[0]);
    log_fixture_turns(f, 20);
}

/* Advances the clock until the cleaner has started and finished its runs. */
static inline void clean(struct log_fixture *f)
{
    checkpoint(f);
    for (unsigned i = 0; i < 30; i++)
        turns(f, SECOND_NS / 4);
    assert_null(f->logs[0]->compaction.run);
}

static inline struct log_fixture *compact_fixture(void)
{
    struct log_fixture *f = log_fixture_new(1);
    f->log_count = 1;
    f->config.retain = false;
    f->config.compact = true;
    f->config.compact_ratio = 0.1;
    f->config.compact_lag_max_ms = INT64_MAX;
    f->config.delete_retention_ms = 60000;
    f->options.compaction.backoff_ms = BACKOFF_MS;
    f->options.compaction.keys_bytes_max = 1 << 20;
    os_fake_wall_set(f->fake, 1000000);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    return f;
}

struct found {
    int64_t offset;
    unsigned key;
    int value;
    int64_t timestamp_ms;
};

/* Every record from the offset on; each read must lead on, and every batch be right. */
static inline unsigned read_all(struct log_fixture *f, int64_t offset, struct found *out,
                                unsigned max)
{
    unsigned count = 0;
    int64_t end = store_log_durable(f->logs[0]);
    while (offset < end) {
        struct log_fixture_read r;
        assert_int_equal(log_fixture_read(f, 0, offset, 10000, &r), ERR_OK);
        assert_true(r.read.size > 0 && r.read.offset_next > offset);
        struct slice rest = slice_make(r.bytes, r.read.size);
        while (rest.size > 0) {
            struct batch_header header;
            struct codec_output scratch;
            struct slice records;
            struct record record;
            codec_output_init(&scratch, 1 << 20);
            assert_int_equal(batch_check(rest, &header), ERR_OK);
            assert_true(batch_last_offset(&header) >= offset);
            assert_int_equal(codec_batch_records(rest, &scratch, &records), ERR_OK);
            assert_int_equal(batch_check_records(&header, records), ERR_OK);
            while (record_next(&records, &record) == ERR_OK) {
                struct found found = {.offset = header.base_offset + record.offset_delta,
                                      .value = -1,
                                      .timestamp_ms =
                                          header.base_timestamp_ms + record.timestamp_delta_ms};
                memcpy(&found.key, record.key.data, sizeof(found.key));
                if (record.value.data)
                    memcpy(&found.value, record.value.data, sizeof(found.value));
                if (found.offset < offset)
                    continue;
                assert_true(count < max);
                assert_true(count == 0 || out[count - 1].offset < found.offset);
                out[count++] = found;
            }
            codec_output_deinit(&scratch);
            rest = slice_make(rest.data + header.size, rest.size - header.size);
        }
        offset = r.read.offset_next;
        free(r.bytes);
    }
    return count;
}

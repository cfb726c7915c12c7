// Writes and reads the records of __share_group_state in Kafka's format.
// SPDX-License-Identifier: Apache-2.0
//
// Key:   i16 kind | i16 size, group id | 16 bytes topic id | i32 partition
// Kind 0, a snapshot. Value: i16 0 | i32 snapshot epoch | i32 state epoch | i32 leader epoch |
//   i64 start | i64 created ms | i64 written ms | varint runs + 1 | runs | tags
// Tag 0: i32 number of finished offsets at or after start (KIP-1226)
// Kind 1, an update to the preceding snapshot. Value: i16 0 | i32 snapshot epoch |
//   i32 leader epoch | i64 start or -1 | varint runs + 1 | runs | tags
// Run:   i64 first | i64 last | i8 state | i16 deliveries | varint 0 (no tags)
//
// Leat writes only snapshots, so the newest record of each key, which compaction keeps, holds the
// whole state. Kafka brokers also write updates. Locked offsets are written as free: locks do not
// survive a restart.
#include "lib/base/endian.h"
#include "lib/record/form.h"
#include "state/share/share_state.h"

#define KEY_SNAPSHOT  0
#define KEY_UPDATE    1
#define VALUE_VERSION 0

enum err share_record_write_key(struct codec_output *out, const struct share_record_key *key)
{
    struct form_out w = {.out = out};
    form_put_i16(&w, key->is_update ? KEY_UPDATE : KEY_SNAPSHOT);
    form_put_key_text(&w, key->group_id);
    form_put(&w, key->topic_id.bytes, sizeof(key->topic_id.bytes));
    form_put_i32(&w, key->index);
    return w.err;
}

static int8_t state_stored(const struct cursor_run *run)
{
    return run->state == CURSOR_LOCKED ? CURSOR_FREE : (int8_t)run->state;
}

/* A delivery that is still locked is not counted, so that a restart does not count as a failed
 * attempt. */
static int16_t count_stored(const struct cursor_run *run)
{
    return (int16_t)(run->state == CURSOR_LOCKED ? run->count - 1 : run->count);
}

/* Returns the index after the last run that is stored merged with the run at first. */
static size_t run_end(const struct cursor *cursor, size_t first)
{
    const struct cursor_run *runs = cursor->runs;
    size_t end = first + 1;
    while (end < cursor->run_count && state_stored(&runs[end]) == state_stored(&runs[first]) &&
           count_stored(&runs[end]) == count_stored(&runs[first]))
        end++;
    return end;
}

enum err share_record_write_state(struct codec_output *out, const struct share_record_head *head,
                                  const struct cursor *cursor, int64_t wall_ms)
{
    struct form_out w = {.out = out};
    form_put_i16(&w, VALUE_VERSION);
    form_put_i32(&w, head->snapshot_epoch);
    form_put_i32(&w, head->state_epoch);
    form_put_i32(&w, head->leader_epoch);
    form_put_i64(&w, head->start);
    form_put_i64(&w, wall_ms);
    form_put_i64(&w, wall_ms);
    uint32_t count = 0;
    for (size_t i = 0; i < cursor->run_count; i = run_end(cursor, i))
        count++;
    form_put_count(&w, count + 1);
    for (size_t i = 0; i < cursor->run_count;) {
        const struct cursor_run *run = &cursor->runs[i];
        i = run_end(cursor, i);
        form_put_i64(&w, run->first);
        form_put_i64(&w, cursor->runs[i - 1].next - 1);
        form_put_i8(&w, state_stored(run));
        form_put_i16(&w, count_stored(run));
        form_put_count(&w, 0);
    }
    uint8_t over[4];
    be32_put(over, (uint32_t)MIN(share_cursor_over(cursor), (int64_t)INT32_MAX));
    form_put_count(&w, 1);
    form_put_tag(&w, 0, over, sizeof(over));
    return w.err;
}

enum err share_record_write_value(struct codec_output *out, const struct share_cursor *cursor,
                                  int64_t wall_ms)
{
    const struct share_record_head head = {cursor->snapshot_epoch, cursor->state_epoch, 0,
                                           cursor->cursor.start};
    return share_record_write_state(out, &head, &cursor->cursor, wall_ms);
}

size_t share_record_runs(const struct cursor *cursor, struct cluster_share_run *out)
{
    size_t count = 0;
    for (size_t i = 0; i < cursor->run_count;) {
        const struct cursor_run *run = &cursor->runs[i];
        i = run_end(cursor, i);
        if (state_stored(run) != CURSOR_FREE || count_stored(run) > 0)
            out[count++] = (struct cluster_share_run){run->first, cursor->runs[i - 1].next - 1,
                                                      state_stored(run), count_stored(run)};
    }
    return count;
}

enum err share_record_take_runs(struct cursor *cursor, const struct cluster_share_run *runs,
                                size_t count)
{
    enum err err = ERR_OK;
    for (size_t i = 0; i < count && !err; i++) {
        const struct cursor_run run = {.first = runs[i].first,
                                       .next = runs[i].last < INT64_MAX ? runs[i].last + 1 : 0,
                                       .state = (enum cursor_state)runs[i].state,
                                       .count = runs[i].count};
        err = share_cursor_restore(cursor, &run);
    }
    return err;
}

/* --- reading --- */

enum err share_record_read_key(struct slice bytes, struct share_record_key *out)
{
    struct form_in r = {.rest = bytes};
    int16_t kind = form_take_i16(&r);
    if (!r.err && kind != KEY_SNAPSHOT && kind != KEY_UPDATE)
        return ERR_UNSUPPORTED;
    struct slice group_id = form_take_key_text(&r);
    const uint8_t *topic = form_take(&r, sizeof(out->topic_id.bytes));
    int32_t index = form_take_i32(&r);
    if (r.err)
        return r.err;
    out->group_id = group_id;
    memcpy(out->topic_id.bytes, topic, sizeof(out->topic_id.bytes));
    out->index = index;
    out->is_update = kind == KEY_UPDATE;
    return ERR_OK;
}

static void take_run(struct form_in *r, struct cursor *out)
{
    struct cursor_run run = {.first = form_take_i64(r)};
    int64_t last = form_take_i64(r);
    int8_t state = form_take_i8(r);
    run.count = form_take_i16(r);
    form_take_tags(r, 0, 0);
    if (r->err)
        return;
    if (last == INT64_MAX) {
        r->err = ERR_CORRUPT;
        return;
    }
    run.next = last + 1;
    run.state = (enum cursor_state)state;
    r->err = share_cursor_restore(out, &run);
}

static void take_runs(struct form_in *r, struct cursor *out)
{
    for (uint32_t left = form_take_varint(r); left > 1 && !r->err; left--)
        take_run(r, out);
    form_take_tags(r, 0, 0);
    if (!r->err)
        share_cursor_restored(out);
}

enum err share_record_read_state(struct slice bytes, struct share_record_head *head,
                                 struct cursor *out)
{
    struct form_in r = {.rest = bytes};
    int16_t version = form_take_i16(&r);
    if (!r.err && version != VALUE_VERSION)
        return ERR_UNSUPPORTED;
    head->snapshot_epoch = form_take_i32(&r);
    head->state_epoch = form_take_i32(&r);
    head->leader_epoch = form_take_i32(&r);
    head->start = form_take_i64(&r);
    form_take_i64(&r);
    form_take_i64(&r);
    if (!r.err)
        out->start = out->end = MAX(head->start, (int64_t)0);
    take_runs(&r, out);
    return r.err;
}

enum err share_record_read_update(struct slice bytes, struct share_record_head *head,
                                  struct cursor *out)
{
    struct form_in r = {.rest = bytes};
    int16_t version = form_take_i16(&r);
    if (!r.err && version != VALUE_VERSION)
        return ERR_UNSUPPORTED;
    form_take_i32(&r);
    int32_t leader_epoch = form_take_i32(&r);
    int64_t start = form_take_i64(&r);
    if (!r.err)
        r.err = share_cursor_trim(out, start);
    if (r.err)
        return r.err;
    head->leader_epoch = MAX(head->leader_epoch, leader_epoch);
    head->start = MAX(head->start, start);
    take_runs(&r, out);
    return r.err;
}

enum err share_record_read_value(struct slice bytes, struct share_cursor *out)
{
    struct share_record_head head = {0};
    enum err err = share_record_read_state(bytes, &head, &out->cursor);
    out->snapshot_epoch = head.snapshot_epoch;
    out->state_epoch = head.state_epoch;
    return !err && head.start < 0 ? ERR_CORRUPT : err;
}

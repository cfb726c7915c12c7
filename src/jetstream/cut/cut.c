// Encodes and decodes the cuts of a side log.
// SPDX-License-Identifier: Apache-2.0
//
// Fixed-size numbers are big-endian, and all others are unsigned LEB128. The key of a part is:
// version u8 (1), number of the cut u64, index of the part u32, number of parts u32. The values of
// the parts, joined, are records: type u8, version u8 (1), size of the payload u32, payload.
//
//   1 head    flags (1: full), last_seq, first_seq, last_ms, messages, bytes; the rest is last_id
//   2 config  version, created_ns; the rest is JSON
//   3 ranges  for each: first - next of the previous one, next - first - 1
//   4 ids     for each: seq - previous seq, zigzag of time_ms - previous time_ms, size, id
//   5 state   size, name; the rest is the value (jetstream/stream/state_store.h)
#include "jetstream/cut/cut.h"

#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/varint.h"

#define VERSION   1
#define HEAD_SIZE 6 /* of a record */
#define FLAG_FULL 1U
#define SEQ_MAX   ((uint64_t)INT64_MAX)

enum type { TYPE_HEAD = 1, TYPE_CONFIG, TYPE_RANGES, TYPE_IDS, TYPE_STATE };

/* --- writing ---------------------------------------------------------------------------------- */

static void put(struct text *out, uint64_t value)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    text_add(out, slice_make(bytes, varint_u64_put(bytes, value)));
}

/* Returns the position of the payload. */
static size_t record_begin(struct text *out, enum type type)
{
    const uint8_t head[HEAD_SIZE] = {(uint8_t)type, VERSION};
    text_add(out, slice_make(head, sizeof(head)));
    return out->size;
}

static void record_set_size(struct text *out, size_t start, size_t size)
{
    out->failed |= size > UINT32_MAX;
    if (!out->failed)
        be32_put((uint8_t *)out->data + start - sizeof(uint32_t), (uint32_t)size);
}

static void record_end(struct text *out, size_t start)
{
    record_set_size(out, start, out->size - start);
}

void jetstream_cut_write_head(struct text *out, const struct jetstream_cut_head *head)
{
    size_t start = record_begin(out, TYPE_HEAD);
    put(out, head->is_full ? FLAG_FULL : 0);
    put(out, head->last_seq);
    put(out, head->first_seq);
    put(out, (uint64_t)head->last_ms);
    put(out, head->messages);
    put(out, head->bytes);
    text_add(out, head->last_id);
    record_end(out, start);
}

void jetstream_cut_write_config(struct text *out, const struct jetstream_cut_config *config)
{
    size_t start = record_begin(out, TYPE_CONFIG);
    put(out, config->version);
    put(out, (uint64_t)config->created_ns);
    text_add(out, config->json);
    record_end(out, start);
}

void jetstream_cut_write_state(struct text *out, const struct jetstream_cut_state *state)
{
    size_t start = record_begin(out, TYPE_STATE);
    put(out, state->name.size);
    text_add(out, state->name);
    text_add(out, state->value);
    record_end(out, start);
}

void jetstream_cut_list_add_range(struct jetstream_cut_list *list, struct jetstream_cut_range range)
{
    CHECK(range.first >= list->seq && range.next > range.first);
    if (list->start == 0)
        list->start = record_begin(list->out, TYPE_RANGES);
    put(list->out, range.first - list->seq);
    put(list->out, range.next - range.first - 1);
    list->seq = range.next;
}

size_t jetstream_cut_id_size(const struct jetstream_cut_id *previous,
                             const struct jetstream_cut_id *id)
{
    int64_t distance_ms = (int64_t)((uint64_t)id->time_ms - (uint64_t)previous->time_ms);
    return varint_u64_size(id->seq - previous->seq) + varint_i64_size(distance_ms) +
           varint_u64_size(id->id.size) + id->id.size;
}

void jetstream_cut_write_ids_start(struct text *out, size_t payload_size)
{
    record_set_size(out, record_begin(out, TYPE_IDS), payload_size);
}

void jetstream_cut_list_put_id(struct jetstream_cut_list *list, const struct jetstream_cut_id *id)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    int64_t distance_ms = (int64_t)((uint64_t)id->time_ms - (uint64_t)list->time_ms);
    CHECK(id->seq >= list->seq);
    put(list->out, id->seq - list->seq);
    text_add(list->out, slice_make(bytes, varint_i64_put(bytes, distance_ms)));
    put(list->out, id->id.size);
    text_add(list->out, id->id);
    list->seq = id->seq;
    list->time_ms = id->time_ms;
}

void jetstream_cut_list_add_id(struct jetstream_cut_list *list, const struct jetstream_cut_id *id)
{
    if (list->start == 0)
        list->start = record_begin(list->out, TYPE_IDS);
    jetstream_cut_list_put_id(list, id);
}

void jetstream_cut_list_end(struct jetstream_cut_list *list)
{
    if (list->start > 0)
        record_end(list->out, list->start);
}

/* --- parts ------------------------------------------------------------------------------------ */

void jetstream_cut_write_key(const struct jetstream_cut_part *part,
                             uint8_t out[JETSTREAM_CUT_KEY_SIZE])
{
    out[0] = VERSION;
    be64_put(out + 1, part->number);
    be32_put(out + 9, part->index);
    be32_put(out + 13, part->count);
}

void jetstream_cut_parts_pop(struct jetstream_cut_parts *parts)
{
    struct jetstream_cut_chunk *chunk = parts->first;
    parts->first = chunk->next;
    parts->chunks_size -= chunk->size;
    free(chunk);
}

static void parts_clear(struct jetstream_cut_parts *parts)
{
    while (parts->first)
        jetstream_cut_parts_pop(parts);
    text_clear(&parts->body);
    parts->size = parts->ids_start = 0;
    parts->moved = (struct jetstream_cut_iter){.seq = 0};
}

void jetstream_cut_parts_deinit(struct jetstream_cut_parts *parts)
{
    parts_clear(parts);
    text_deinit(&parts->body);
}

/* Copies the ids that follow parts->moved. Returns false if out of memory. */
static bool chunk_add(struct jetstream_cut_parts *parts, struct slice ids)
{
    struct jetstream_cut_chunk *chunk = malloc(sizeof(*chunk) + ids.size);
    if (!chunk)
        return false;
    *chunk = (struct jetstream_cut_chunk){.ids = parts->moved, .size = ids.size};
    memcpy(chunk->bytes, ids.data, ids.size);
    chunk->ids.rest = slice_make(chunk->bytes, ids.size);
    if (parts->first)
        parts->last->next = chunk;
    else
        parts->first = chunk;
    parts->last = chunk;
    parts->chunks_size += ids.size;
    return true;
}

/* Returns the record of ids, or NULL if the body does not have its start. */
static uint8_t *find_ids(struct jetstream_cut_parts *parts)
{
    while (parts->ids_start + HEAD_SIZE <= parts->body.size) {
        uint8_t *head = (uint8_t *)parts->body.data + parts->ids_start;
        if (head[0] == TYPE_IDS && head[1] == VERSION)
            return head;
        parts->ids_start += HEAD_SIZE + (size_t)be32_get(head + 2);
    }
    return NULL;
}

/* Takes the complete ids out of their record in the body. Returns false if out of memory. */
static bool move_ids(struct jetstream_cut_parts *parts)
{
    uint8_t *head = find_ids(parts);
    if (!head)
        return true;
    uint8_t *payload = head + HEAD_SIZE;
    size_t payload_size = be32_get(head + 2);
    size_t rest_size = parts->body.size - parts->ids_start - HEAD_SIZE;
    struct jetstream_cut_iter iter = parts->moved;
    struct jetstream_cut_id id;
    iter.rest = slice_make(payload, MIN(payload_size, rest_size));
    while (jetstream_cut_next_id(&iter, &id))
        continue;
    size_t size = (size_t)(iter.rest.data - payload);
    if (size == 0)
        return true;
    if (iter.seq > parts->known_seq && !chunk_add(parts, slice_make(payload, size)))
        return false;
    parts->moved = iter;
    be32_put(head + 2, (uint32_t)(payload_size - size));
    memmove(payload, payload + size, rest_size - size);
    parts->body.size -= size;
    return true;
}

enum err jetstream_cut_parts_add(struct jetstream_cut_parts *parts, struct slice key,
                                 struct slice value)
{
    if (key.size > 0 && key.data[0] != VERSION)
        return ERR_UNSUPPORTED;
    if (key.size != JETSTREAM_CUT_KEY_SIZE)
        return ERR_CORRUPT;
    struct jetstream_cut_part part = {be64_get(key.data + 1), be32_get(key.data + 9),
                                      be32_get(key.data + 13)};
    struct jetstream_cut_part *next = &parts->next;
    if (part.index >= part.count)
        return ERR_CORRUPT;
    if (part.index == 0) {
        parts_clear(parts);
        *next = part;
    }
    if (part.number != next->number || part.index != next->index || part.count != next->count) {
        next->count = 0; /* no later part of that cut fits */
        return ERR_AGAIN;
    }
    text_add(&parts->body, value);
    parts->size += value.size;
    if (parts->body.failed || (part.count > 1 && !move_ids(parts)))
        return ERR_NO_MEMORY;
    return ++next->index == next->count ? ERR_OK : ERR_AGAIN;
}

/* --- reading ---------------------------------------------------------------------------------- */

static struct slice take(struct slice *rest, size_t size)
{
    struct slice taken = slice_make(rest->data, size);
    *rest = slice_make(rest->data + size, rest->size - size);
    return taken;
}

static bool get(struct slice *rest, uint64_t *out)
{
    size_t size = rest->size > 0 ? varint_u64_get(rest->data, rest->size, out) : 0;
    return size > 0 && take(rest, size).data;
}

/* Takes a size and that many bytes, at least one. */
static bool get_bytes(struct slice *rest, struct slice *out)
{
    uint64_t size;
    if (!get(rest, &size) || size == 0 || size > rest->size)
        return false;
    *out = take(rest, (size_t)size);
    return true;
}

static enum err get_record(struct slice *rest, enum type *out_type, struct slice *out_payload)
{
    if (rest->size < HEAD_SIZE || be32_get(rest->data + 2) > rest->size - HEAD_SIZE)
        return ERR_CORRUPT;
    const uint8_t *head = take(rest, HEAD_SIZE).data;
    if (head[0] < TYPE_HEAD || head[0] > TYPE_STATE || head[1] != VERSION)
        return ERR_UNSUPPORTED;
    *out_type = (enum type)head[0];
    *out_payload = take(rest, be32_get(head + 2));
    return ERR_OK;
}

bool jetstream_cut_next_range(struct jetstream_cut_iter *iter, struct jetstream_cut_range *out)
{
    struct slice rest = iter->rest;
    uint64_t gap, more;
    if (!get(&rest, &gap) || !get(&rest, &more) || gap > SEQ_MAX - iter->seq ||
        more >= SEQ_MAX - iter->seq - gap)
        return false;
    *out = (struct jetstream_cut_range){iter->seq + gap, iter->seq + gap + more + 1};
    *iter = (struct jetstream_cut_iter){.rest = rest, .seq = out->next};
    return true;
}

bool jetstream_cut_next_id(struct jetstream_cut_iter *iter, struct jetstream_cut_id *out)
{
    struct slice rest = iter->rest;
    uint64_t gap, zigzag;
    if (!get(&rest, &gap) || gap > SEQ_MAX - iter->seq || !get(&rest, &zigzag) ||
        !get_bytes(&rest, &out->id))
        return false;
    out->seq = iter->seq + gap;
    out->time_ms = (int64_t)((uint64_t)iter->time_ms + (zigzag & 1 ? ~(zigzag >> 1) : zigzag >> 1));
    *iter = (struct jetstream_cut_iter){rest, out->seq, out->time_ms};
    return true;
}

static bool read_state(struct slice payload, struct jetstream_cut_state *out)
{
    if (!get_bytes(&payload, &out->name))
        return false;
    out->value = payload.size > 0 ? payload : SLICE_NULL;
    return true;
}

bool jetstream_cut_next_state(struct jetstream_cut_iter *iter, struct jetstream_cut_state *out)
{
    enum type type;
    struct slice payload;
    while (get_record(&iter->rest, &type, &payload) == ERR_OK)
        if (type == TYPE_STATE)
            return read_state(payload, out);
    return false;
}

static bool read_head(struct slice payload, struct jetstream_cut_head *out)
{
    uint64_t flags, last_ms;
    if (!get(&payload, &flags) || !get(&payload, &out->last_seq) ||
        !get(&payload, &out->first_seq) || !get(&payload, &last_ms) ||
        !get(&payload, &out->messages) || !get(&payload, &out->bytes))
        return false;
    out->is_full = flags & FLAG_FULL;
    out->last_ms = (int64_t)last_ms;
    out->last_id = payload;
    return flags <= FLAG_FULL && out->last_seq < SEQ_MAX && out->first_seq > 0 &&
           out->first_seq <= out->last_seq + 1;
}

static bool read_config(struct slice payload, struct jetstream_cut_config *out)
{
    uint64_t created_ns;
    if (!get(&payload, &out->version) || !get(&payload, &created_ns))
        return false;
    out->created_ns = (int64_t)created_ns;
    out->json = payload;
    return out->version > 0;
}

/* Reads a record that follows the head. Returns false if it is invalid. */
static bool read_record(struct jetstream_cut *cut, enum type type, struct slice payload)
{
    struct jetstream_cut_iter iter = {.rest = payload};
    struct jetstream_cut_range range;
    struct jetstream_cut_id id;
    struct jetstream_cut_state state;
    if (type == TYPE_STATE)
        return read_state(payload, &state);
    if (type == TYPE_CONFIG && cut->config.version == 0)
        return read_config(payload, &cut->config);
    if (type == TYPE_RANGES && !cut->ranges.rest.data) {
        cut->ranges = iter;
        while (jetstream_cut_next_range(&iter, &range))
            continue;
        return iter.rest.size == 0 && iter.seq <= cut->head.last_seq + 1;
    }
    if (type != TYPE_IDS || cut->ids.rest.data)
        return false;
    cut->ids = iter;
    while (jetstream_cut_next_id(&iter, &id))
        continue;
    return iter.rest.size == 0 && iter.seq <= cut->head.last_seq;
}

enum err jetstream_cut_parse(struct slice body, struct jetstream_cut *out)
{
    struct jetstream_cut cut = {.states.rest = body};
    enum type type;
    struct slice payload;
    enum err err = get_record(&body, &type, &payload);
    if (!err && (type != TYPE_HEAD || !read_head(payload, &cut.head)))
        err = ERR_CORRUPT;
    while (!err && body.size > 0) {
        err = get_record(&body, &type, &payload);
        if (!err && !read_record(&cut, type, payload))
            err = ERR_CORRUPT;
    }
    if (!err && cut.head.is_full && cut.config.version == 0)
        err = ERR_CORRUPT;
    if (!err)
        *out = cut;
    return err;
}

enum err jetstream_cut_parts_parse(const struct jetstream_cut_parts *parts,
                                   struct jetstream_cut *out)
{
    struct jetstream_cut cut;
    enum err err = jetstream_cut_parse(text_slice(&parts->body), &cut);
    if (err)
        return err;
    if (parts->moved.seq > cut.head.last_seq || (parts->next.count > 1 && cut.ids.rest.size > 0))
        return ERR_CORRUPT;
    *out = cut;
    return ERR_OK;
}

// Reads and writes integers, strings, arrays and tags in records of Kafka's internal topics.
// SPDX-License-Identifier: Apache-2.0
#include "lib/record/form.h"

#include "lib/base/endian.h"
#include "lib/base/varint.h"

#define KEY_TEXT_SIZE_MAX 32767

/* --- writing --- */

void form_put(struct form_out *w, const void *bytes, size_t size)
{
    if (!w->err && size > 0)
        w->err = codec_output_add(w->out, slice_make(bytes, size));
}

void form_put_i8(struct form_out *w, int8_t value)
{
    form_put(w, &value, 1);
}

void form_put_i16(struct form_out *w, int16_t value)
{
    uint8_t bytes[2];
    be16_put(bytes, (uint16_t)value);
    form_put(w, bytes, sizeof(bytes));
}

void form_put_i32(struct form_out *w, int32_t value)
{
    uint8_t bytes[4];
    be32_put(bytes, (uint32_t)value);
    form_put(w, bytes, sizeof(bytes));
}

void form_put_i64(struct form_out *w, int64_t value)
{
    uint8_t bytes[8];
    be64_put(bytes, (uint64_t)value);
    form_put(w, bytes, sizeof(bytes));
}

void form_put_count(struct form_out *w, size_t count)
{
    uint8_t bytes[VARINT_U32_SIZE_MAX];
    if (!w->err && count > INT32_MAX)
        w->err = ERR_TOO_LARGE;
    form_put(w, bytes, varint_u32_put(bytes, (uint32_t)count));
}

void form_put_text(struct form_out *w, struct slice text)
{
    form_put_count(w, text.data ? text.size + 1 : 0);
    form_put(w, text.data, text.size);
}

void form_put_text_not_null(struct form_out *w, struct slice text)
{
    form_put_text(w, text.data ? text : slice_text(""));
}

void form_put_tag(struct form_out *w, uint32_t tag, const void *bytes, size_t size)
{
    form_put_count(w, tag);
    form_put_count(w, size);
    form_put(w, bytes, size);
}

void form_put_key_text(struct form_out *w, struct slice text)
{
    if (!w->err && text.size > KEY_TEXT_SIZE_MAX)
        w->err = ERR_TOO_LARGE;
    form_put_i16(w, (int16_t)text.size);
    form_put(w, text.data, text.size);
}

/* --- reading --- */

const uint8_t *form_take(struct form_in *r, size_t size)
{
    if (!r->err && r->rest.size < size)
        r->err = ERR_TRUNCATED;
    if (r->err)
        return NULL;
    const uint8_t *at = r->rest.data;
    r->rest.data += size;
    r->rest.size -= size;
    return at;
}

int8_t form_take_i8(struct form_in *r)
{
    const uint8_t *at = form_take(r, 1);
    return at ? (int8_t)*at : 0;
}

int16_t form_take_i16(struct form_in *r)
{
    const uint8_t *at = form_take(r, 2);
    return at ? (int16_t)be16_get(at) : 0;
}

int32_t form_take_i32(struct form_in *r)
{
    const uint8_t *at = form_take(r, 4);
    return at ? (int32_t)be32_get(at) : 0;
}

int64_t form_take_i64(struct form_in *r)
{
    const uint8_t *at = form_take(r, 8);
    return at ? (int64_t)be64_get(at) : 0;
}

uint32_t form_take_varint(struct form_in *r)
{
    uint32_t value = 0;
    size_t used = r->err ? 0 : varint_u32_get(r->rest.data, r->rest.size, &value);
    if (!r->err && used == 0)
        r->err = ERR_TRUNCATED;
    return form_take(r, used) ? value : 0;
}

struct slice form_take_text(struct form_in *r, bool nullable)
{
    uint32_t size = form_take_varint(r);
    if (!r->err && size == 0 && !nullable)
        r->err = ERR_CORRUPT;
    if (r->err || size == 0)
        return SLICE_NULL;
    const uint8_t *at = form_take(r, size - 1);
    return at ? slice_make(at, size - 1) : SLICE_NULL;
}

struct slice form_take_key_text(struct form_in *r)
{
    int16_t size = form_take_i16(r);
    if (!r->err && size < 0)
        r->err = ERR_CORRUPT;
    const uint8_t *at = form_take(r, r->err ? 0 : (size_t)size);
    return at ? slice_make(at, (size_t)size) : SLICE_NULL;
}

size_t form_take_count(struct form_in *r, size_t item_size_min)
{
    uint32_t count = form_take_varint(r);
    if (!r->err && (count == 0 || (count - 1) > r->rest.size / item_size_min))
        r->err = ERR_CORRUPT;
    return r->err ? 0 : count - 1;
}

const uint8_t *form_take_tags(struct form_in *r, uint32_t tag, size_t size)
{
    const uint8_t *found = NULL;
    uint32_t count = form_take_varint(r);
    for (uint32_t i = 0; i < count && !r->err; i++) {
        uint32_t which = form_take_varint(r);
        uint32_t bytes = form_take_varint(r);
        const uint8_t *at = form_take(r, bytes);
        if (which == tag && bytes == size && size > 0)
            found = at;
    }
    return r->err ? NULL : found;
}

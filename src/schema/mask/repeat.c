// Compares the hidden values of a record with its key.
// SPDX-License-Identifier: Apache-2.0
//
// A key can be the value itself, a JSON object, a message with a schema, or several values joined.
// The comparison therefore searches the key for each hidden value. A short value can occur there by
// chance, and a key that is hidden in only some records would confuse its readers. So the shorter a
// value is, the more exact the match must be.
#include "schema/mask/repeat.h"

#include <ctype.h>
#include <inttypes.h>

#include "lib/json/json.h"
#include "schema/schemas/decode.h"

#define PART_SIZE_MIN     4 /* a shorter value must be the whole key */
#define ANYWHERE_SIZE_MIN 8 /* a shorter value must not continue a word or a number */
/* Limits the work for each hidden value. A longer key counts as repeating any of them. */
#define KEY_SIZE_MAX 4096

static bool continues(uint8_t one, uint8_t next)
{
    return (isdigit(one) && isdigit(next)) || (isalpha(one) && isalpha(next));
}

static bool contains(struct slice text, struct slice part)
{
    for (size_t from = 0; part.size > 0 && from + part.size <= text.size; from++) {
        const uint8_t *at = memmem(text.data + from, text.size - from, part.data, part.size);
        if (!at)
            return false;
        from = (size_t)(at - text.data);
        bool is_joined =
            (from > 0 && continues(at[-1], at[0])) ||
            (from + part.size < text.size && continues(at[part.size - 1], at[part.size]));
        if (part.size >= ANYWHERE_SIZE_MIN || !is_joined)
            return true;
    }
    return false;
}

static bool is_scalar(const struct json_token *token)
{
    return !token->is_key && (token->kind == JSON_STRING || token->kind == JSON_NUMBER);
}

static struct slice scalar_text(struct mask_repeat *repeat, const struct json_token *token)
{
    text_clear(&repeat->scratch);
    return token->escaped && json_unescape_add(&repeat->scratch, token->raw)
               ? text_slice(&repeat->scratch)
               : token->raw;
}

/* Returns false if the key is not JSON. */
static bool json_key_add(struct mask_repeat *repeat, struct slice key)
{
    struct json_reader reader;
    struct json_token token;
    json_reader_init(&reader, key);
    while (json_next(&reader, &token)) {
        if (!is_scalar(&token))
            continue;
        text_add_text(&repeat->key, repeat->key.size > 0 ? "\n" : "");
        text_add(&repeat->key, scalar_text(repeat, &token));
    }
    if (reader.error)
        repeat->key.size = 0;
    return !reader.error;
}

void mask_repeat_begin(struct mask_repeat *repeat, struct slice key)
{
    struct schemas_decode_id id;
    text_clear(&repeat->key);
    repeat->found = SLICE_NULL;
    repeat->is_certain = false;
    if (key.size == 0)
        return;
    repeat->body = key;
    if (!schemas_decode_id_take(&repeat->body, &id))
        repeat->body = key;
    /* Kafka's serializers write integers in big-endian order. */
    if (key.size == 4 && key.data[0] < ' ')
        text_add_format(&repeat->key, "%" PRIu32, be32_get(key.data));
    else if (key.size == 8 && key.data[0] == 0)
        text_add_format(&repeat->key, "%" PRIu64, be64_get(key.data));
    else if (!json_key_add(repeat, repeat->body))
        text_add(&repeat->key, repeat->body);
}

static void found_add(struct mask_repeat *repeat, struct slice encoded)
{
    repeat->is_certain |=
        !encoded.data || (repeat->found.data && !slice_equal(repeat->found, encoded));
    repeat->found = encoded;
}

void mask_repeat_scalar(struct mask_repeat *repeat, struct slice text, struct slice encoded)
{
    struct slice key = text_slice(&repeat->key);
    if (key.size == 0 || text.size == 0)
        return;
    if (key.size > KEY_SIZE_MAX || slice_equal(key, text) ||
        (encoded.size > 0 && slice_equal(repeat->body, encoded)) ||
        (text.size >= PART_SIZE_MIN && contains(key, text)) ||
        (encoded.size >= PART_SIZE_MIN && contains(key, encoded)))
        found_add(repeat, encoded);
}

void mask_repeat_json(struct mask_repeat *repeat, struct slice json)
{
    struct json_reader reader;
    struct json_token token;
    if (repeat->key.size == 0)
        return;
    json_reader_init(&reader, json);
    while (json_next(&reader, &token))
        if (is_scalar(&token))
            mask_repeat_scalar(repeat, scalar_text(repeat, &token), token.raw);
}

void mask_repeat_bytes(struct mask_repeat *repeat, struct slice bytes)
{
    struct slice key = text_slice(&repeat->key);
    /* The first byte of a Protobuf key is the message index, and the second a field's number. */
    size_t skipped = key.size >= 2 + ANYWHERE_SIZE_MIN ? 2 : 0;
    if (key.size >= PART_SIZE_MIN &&
        contains(bytes, slice_make(key.data + skipped, key.size - skipped)))
        found_add(repeat, key);
}

bool mask_repeat_end(const struct mask_repeat *repeat, struct slice masked)
{
    return repeat->key.failed || repeat->is_certain ||
           (repeat->found.data && !contains(masked, repeat->found));
}

void mask_repeat_deinit(struct mask_repeat *repeat)
{
    text_deinit(&repeat->key);
    text_deinit(&repeat->scratch);
}

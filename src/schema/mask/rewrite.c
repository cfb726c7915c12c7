// Rebuilds record batches with masked keys, values and headers.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/rewrite.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <stdlib.h>

#include "lib/base/map.h"
#include "lib/base/shrinkable.h"
#include "lib/base/varint.h"
#include "lib/record/build.h"
#include "schema/mask/walk.h"

/* Beyond this number, the schemas are forgotten after a batch. */
#define SCHEMAS_KEPT_MAX SHRINKABLE("mask: kept schemas", (size_t)1024, 1)
/* Scratch memory beyond this size is not kept between runs. */
#define SCRATCH_KEPT_MAX SHRINKABLE("mask: kept scratch memory", (size_t)4 << 20, 1)

struct schema {
    uint8_t name[1 + 1 + SCHEMAS_DECODE_UUID_SIZE]; /* is_key, and the id as in a record */
    struct mask_schema wanted;
    struct schemas_reader *reader; /* NULL if the topic has no such schema */
    struct schema *next_wanted;
};

struct mask_rewriter {
    const struct mask_definition *definition;
    struct mask_walk walk;
    struct map schemas;        /* struct schema by name */
    struct schema *wanted;     /* the schemas that have not been provided yet */
    struct codec_output plain; /* the decompressed input */
    struct text key;           /* masked */
    struct text value;         /* masked */
    struct text headers;       /* masked and encoded */
    struct text body;          /* a masked record without its length */
    struct text records;
    struct codec_output batch;
};

/* --- schemas ---------------------------------------------------------------------------------- */

static void schemas_forget(struct mask_rewriter *rewriter)
{
    struct schema *schema;
    for (size_t position = 0; (schema = map_next(&rewriter->schemas, &position)) != NULL;) {
        schemas_reader_free(schema->reader);
        free(schema);
    }
    map_deinit(&rewriter->schemas);
    map_init(&rewriter->schemas, (uintptr_t)rewriter);
}

/* Returns the size of the name, or 0 if the bytes do not begin with a schema id. */
static size_t schema_name(struct slice bytes, bool is_key, struct schema *out)
{
    struct slice payload = bytes;
    if (!schemas_decode_id_take(&payload, &out->wanted.id))
        return 0;
    out->wanted.is_key = is_key;
    out->name[0] = is_key;
    memcpy(out->name + 1, bytes.data, bytes.size - payload.size);
    return 1 + bytes.size - payload.size;
}

static enum err schema_want(struct mask_rewriter *rewriter, struct slice bytes, bool is_key)
{
    struct schema probe = {.next_wanted = rewriter->wanted};
    size_t size = schema_name(bytes, is_key, &probe);
    if (size == 0 || map_get(&rewriter->schemas, slice_make(probe.name, size)))
        return ERR_OK;
    struct schema *schema = malloc(sizeof(*schema));
    if (schema)
        *schema = probe;
    if (!schema || !map_put(&rewriter->schemas, slice_make(schema->name, size), schema, NULL)) {
        free(schema);
        return ERR_NO_MEMORY;
    }
    rewriter->wanted = schema;
    return ERR_OK;
}

/* Notes all missing schemas at once, so that the batch is not read again for each of them. */
static enum err schemas_want(struct mask_rewriter *rewriter, struct slice records)
{
    const struct mask_rules *rules = rewriter->definition->rules;
    struct record record;
    enum err err = ERR_OK;
    while (!err && record_next(&records, &record) == ERR_OK) {
        if (rules->key->method > MASK_NULL)
            err = schema_want(rewriter, record.key, true);
        if (!err && rules->value->method != MASK_KEEP)
            err = schema_want(rewriter, record.value, false);
    }
    return !err && rewriter->wanted ? ERR_AGAIN : err;
}

enum err mask_rewrite_add_schema(struct mask_rewriter *rewriter, const struct mask_schema *schema,
                                 struct schemas_reader *take_reader)
{
    struct schema *first = rewriter->wanted;
    CHECK(first && first->wanted.is_key == schema->is_key &&
          schemas_decode_id_equal(&first->wanted.id, &schema->id));
    rewriter->wanted = first->next_wanted;
    /* The id may come from another registry. It would then name an unrelated schema here, under
     * which the fields have other names and escape their rules. */
    if (take_reader && schemas_reader_is_of_topic(take_reader))
        first->reader = take_reader;
    else
        schemas_reader_free(take_reader);
    return ERR_OK;
}

/* --- records ---------------------------------------------------------------------------------- */

static bool framed_rewrite(struct mask_walk *walk, const struct mask_node *node,
                           const struct schemas_parsed *parsed, struct slice payload)
{
    /* A method for a whole key or value applies to each scalar in it. */
    struct mask_node each = *node;
    each.other = each.element = &each;
    if (node->method > MASK_NULL)
        node = &each;
    if (schemas_parsed_avro(parsed))
        return mask_avro_rewrite(walk, node, schemas_parsed_avro(parsed), payload);
    if (schemas_parsed_protobuf(parsed))
        return mask_protobuf_rewrite(walk, node, schemas_parsed_protobuf(parsed), payload);
    return mask_json_rewrite(walk, node, schemas_parsed_json(parsed), payload);
}

/* Masks bytes without a structure. Returns a null slice for null. */
static struct slice bytes_rewrite(struct mask_walk *walk, const struct mask_node *node,
                                  struct slice bytes)
{
    struct mask_scalar scalar = {.kind = MASK_SCALAR_TEXT, .text = bytes};
    mask_walk_visit(walk, node);
    if (node->method == MASK_KEEP || !bytes.data)
        return bytes;
    return mask_walk_replace(walk, node, &scalar) ? scalar.text : SLICE_NULL;
}

/* Masks a key or a value in place. The result is valid until the next record. Returns false if it
 * is unparsable. */
static bool part_rewrite(struct mask_rewriter *rewriter, const struct mask_node *node, bool is_key,
                         struct slice *part)
{
    struct mask_walk *walk = &rewriter->walk;
    struct schema probe;
    if (!is_key && part->size == 0)
        return true;
    bool is_whole = !node->other && !node->element;
    bool needs_schema = node->method > (is_key ? MASK_NULL : MASK_KEEP);
    size_t size = needs_schema ? schema_name(*part, is_key, &probe) : 0;
    const struct schema *schema =
        size > 0 ? map_get(&rewriter->schemas, slice_make(probe.name, size)) : NULL;
    bool is_parsed;
    if (schema && schema->reader) {
        text_add(walk->out, slice_make(part->data, size - 1));
        is_parsed = framed_rewrite(walk, node, schemas_reader_parsed(schema->reader),
                                   slice_make(part->data + size - 1, part->size - size + 1));
    } else if (!is_whole) {
        is_parsed = mask_json_rewrite(walk, node, NULL, *part);
    } else {
        if (node->method == MASK_KEEP) {
            mask_walk_visit(walk, node);
            return true;
        }
        mask_repeat_json(&walk->repeat, *part);
        mask_repeat_bytes(&walk->repeat, *part);
        *part = bytes_rewrite(walk, node, *part);
        if (is_key && !part->data)
            return true;
        /* A value must not become a tombstone. */
        text_add(walk->out, is_key || part->size > 0 ? *part : SLICE_LITERAL("null"));
        is_parsed = true;
    }
    *part = slice_or_empty(text_slice(walk->out));
    return is_parsed;
}

static void number_add(struct text *out, int64_t number)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    text_add(out, slice_make(bytes, varint_i64_put(bytes, number)));
}

static void nullable_add(struct text *out, struct slice bytes)
{
    number_add(out, bytes.data ? (int64_t)bytes.size : -1);
    text_add(out, bytes);
}

/* Masks the headers into rewriter->headers. Returns their number, or -1 if one of them holds the
 * schema id of a masked part, which then has no recognizable format. */
static int32_t headers_rewrite(struct mask_rewriter *rewriter, const struct mask_rules *rules,
                               struct slice headers)
{
    struct record_header header;
    int32_t count = 0;
    rewriter->headers.size = 0;
    while (rewriter->headers.size <= rewriter->walk.size_max &&
           record_headers_next(&headers, &header) == ERR_OK) {
        if ((rules->key->rule && rules->key->method > MASK_NULL &&
             slice_equal_text(header.key, "__key_schema_id")) ||
            (rules->value->method != MASK_KEEP &&
             slice_equal_text(header.key, "__value_schema_id")))
            return -1;
        const struct mask_node *node = mask_rules_header(rules, header.key);
        if (!node)
            continue;
        nullable_add(&rewriter->headers, header.key);
        nullable_add(&rewriter->headers, bytes_rewrite(&rewriter->walk, node, header.value));
        count++;
    }
    return count;
}

/* The result for one batch. It is added to the run only if the batch fits. */
struct outcome {
    struct batch_header header;
    struct slice batch;
    uint64_t omitted_count;
    int64_t omitted_first;
    int64_t omitted_last;
    bool has_subjects; /* these three are as in struct mask_rewrite */
    bool keys_repeat;
    uint64_t repeat_count;
};

/* Masks the value in place, and gives the key a rule if it has none and repeats a hidden field.
 * Returns false if the value is unparsable. */
static bool value_rewrite(struct mask_rewriter *rewriter, struct record *record,
                          struct mask_rules *rules, struct outcome *outcome)
{
    static const struct mask_node hashed = {.method = MASK_HASH};
    struct mask_walk *walk = &rewriter->walk;
    bool is_examined = !rules->key->rule && rules->value->method != MASK_KEEP;
    mask_repeat_begin(&walk->repeat, is_examined ? record->key : SLICE_NULL);
    bool has_value = record->value.size > 0;
    if (!part_rewrite(rewriter, rules->value, false, &record->value))
        return false;
    if (has_value)
        outcome->keys_repeat = mask_repeat_end(&walk->repeat, record->value);
    mask_repeat_begin(&walk->repeat, SLICE_NULL);
    if (!is_examined || !outcome->keys_repeat || record->key.size == 0)
        return true;
    outcome->repeat_count++;
    /* A hash keeps the keys distinct, but the deserializer of a binary key would fail on it. */
    if (!outcome->has_subjects)
        rules->key = walk->mac && record->key.data[0] >= ' ' ? &hashed : &mask_rules_null;
    return true;
}

/* Appends the masked record to rewriter->records. Returns ERR_RECORD_INVALID if it is unparsable.
 */
static enum err record_rewrite(struct mask_rewriter *rewriter, struct record record,
                               struct outcome *outcome)
{
    struct mask_rules rules = *rewriter->definition->rules;
    struct text *body = &rewriter->body;
    struct mask_walk *walk = &rewriter->walk;
    walk->record++;
    body->size = rewriter->key.size = rewriter->value.size = 0;
    walk->out = &rewriter->value;
    bool is_parsed = value_rewrite(rewriter, &record, &rules, outcome);
    bool is_full = mask_walk_is_full(walk);
    walk->out = &rewriter->key;
    int32_t header_count = is_parsed ? headers_rewrite(rewriter, &rules, record.headers) : -1;
    is_parsed = header_count >= 0 && part_rewrite(rewriter, rules.key, true, &record.key);
    if (is_parsed) {
        number_add(body, 0); /* the attributes, which are unused */
        number_add(body, record.timestamp_delta_ms);
        number_add(body, record.offset_delta);
        nullable_add(body, record.key);
        nullable_add(body, record.value);
        number_add(body, header_count);
        text_add(body, text_slice(&rewriter->headers));
        nullable_add(&rewriter->records, text_slice(body));
    }
    if (rewriter->key.failed || rewriter->value.failed || body->failed ||
        rewriter->headers.failed || rewriter->records.failed)
        return ERR_NO_MEMORY;
    if (is_full || mask_walk_is_full(walk) || rewriter->records.size > walk->size_max)
        return ERR_TOO_LARGE;
    return is_parsed ? ERR_OK : ERR_RECORD_INVALID;
}

/* --- batches ---------------------------------------------------------------------------------- */

static enum err records_rewrite(struct mask_rewriter *rewriter, struct slice records,
                                int64_t offset_first, struct outcome *outcome)
{
    struct batch_header *header = &outcome->header;
    struct record record;
    while (record_next(&records, &record) == ERR_OK) {
        int64_t offset = header->base_offset + record.offset_delta;
        if (offset < offset_first)
            continue;
        enum err err = record_rewrite(rewriter, record, outcome);
        header->record_count += err == ERR_OK;
        if (err == ERR_OK)
            continue;
        if (err != ERR_RECORD_INVALID)
            return err;
        if (outcome->omitted_count++ == 0)
            outcome->omitted_first = offset;
        outcome->omitted_last = offset;
        if (rewriter->definition->stops) {
            header->last_offset_delta = (int32_t)record.offset_delta - 1;
            break;
        }
    }
    return ERR_OK;
}

/* Masks the first batch of the run. The CRC is checked first, so that damage never gets a valid
 * one. */
static enum err batch_rewrite(struct mask_rewriter *rewriter, const struct mask_rewrite *rewrite,
                              struct outcome *outcome)
{
    struct batch_header *header = &outcome->header;
    struct slice records = SLICE_NULL;
    if (batch_check(rewrite->batches, header))
        return ERR_CORRUPT;
    outcome->batch = slice_make(rewrite->batches.data, header->size);
    text_clear(&rewriter->records);
    memset(rewriter->walk.hits, 0,
           (rewriter->definition->rule_count + 1) * sizeof(struct mask_hits));
    if (header->attributes & BATCH_CONTROL)
        return ERR_OK;
    enum err err = ERR_OK;
    if (!rewrite->is_aborted || !rewrite->is_aborted(rewrite->arg, header)) {
        err = codec_batch_records(outcome->batch, &rewriter->plain, &records);
        if (!err && records.size > rewriter->plain.size_max)
            err = ERR_TOO_LARGE;
        if (!err)
            err = batch_check_records(header, records);
        if (!err)
            err = schemas_want(rewriter, records);
    }
    header->record_count = 0;
    if (!err)
        err = records_rewrite(rewriter, records, rewrite->offset, outcome);
    rewriter->batch.size = 0;
    /* A batch that ends before the requested offset would make the reader ask again at once. */
    bool is_stuck = rewriter->definition->stops && outcome->omitted_count > 0 &&
                    outcome->omitted_first <= MAX(rewrite->offset, header->base_offset);
    if (!err && !is_stuck)
        err = build_recompressed(header, text_slice(&rewriter->records), batch_codec(header),
                                 CODEC_LEVEL_DEFAULT, &rewriter->batch);
    outcome->batch = slice_make(rewriter->batch.data, rewriter->batch.size);
    return err == ERR_UNSUPPORTED ? ERR_CORRUPT : err;
}

static enum err outcome_add(const struct mask_rewriter *rewriter, const struct outcome *outcome,
                            struct mask_rewrite *rewrite)
{
    if (outcome->batch.size > 0) {
        if (codec_output_reserve(&rewrite->out, outcome->batch.size))
            return ERR_NO_MEMORY;
        memcpy(rewrite->out.data + rewrite->out.size, outcome->batch.data, outcome->batch.size);
        rewrite->out.size += outcome->batch.size;
        rewrite->offset_next = batch_last_offset(&outcome->header) + 1;
    }
    if (!(outcome->header.attributes & BATCH_CONTROL))
        rewrite->record_count += (uint64_t)outcome->header.record_count;
    for (size_t i = 0; rewrite->rule_hits && i < rewriter->definition->rule_count; i++)
        rewrite->rule_hits[i] += rewriter->walk.hits[i + 1].count;
    rewrite->keys_repeat = outcome->keys_repeat;
    rewrite->repeat_count += outcome->repeat_count;
    if (outcome->omitted_count == 0)
        return ERR_OK;
    if (rewrite->omitted_count == 0)
        rewrite->omitted_first = outcome->omitted_first;
    rewrite->omitted_last = outcome->omitted_last;
    rewrite->omitted_count += outcome->omitted_count;
    return rewriter->definition->stops ? ERR_RECORD_INVALID : ERR_OK;
}

enum err mask_rewrite(struct mask_rewriter *rewriter, struct mask_rewrite *rewrite)
{
    size_t size_max = MIN(rewrite->out.size_max, INT32_MAX);
    rewriter->walk.size_max = rewriter->batch.size_max = size_max;
    rewriter->plain.size_max = rewrite->plain_size_max ? rewrite->plain_size_max : size_max;
    text_clear(&rewriter->key);
    text_clear(&rewriter->value);
    text_clear(&rewriter->headers);
    text_clear(&rewriter->body);
    text_clear(&rewriter->walk.input);
    while (rewrite->batches.size > 0) {
        struct outcome outcome = {.has_subjects = rewrite->has_subjects,
                                  .keys_repeat = rewrite->keys_repeat};
        enum err err = rewriter->wanted ? ERR_AGAIN : batch_rewrite(rewriter, rewrite, &outcome);
        if (err == ERR_AGAIN && rewriter->wanted)
            rewrite->wanted = rewriter->wanted->wanted;
        if (err)
            return err;
        if (rewriter->schemas.count > SCHEMAS_KEPT_MAX)
            schemas_forget(rewriter);
        if (rewrite->out.size > 0 && rewrite->out.size + outcome.batch.size > rewrite->size_max)
            break;
        err = outcome_add(rewriter, &outcome, rewrite);
        if (err)
            return err;
        size_t size = outcome.header.size;
        rewrite->batches = slice_make(rewrite->batches.data + size, rewrite->batches.size - size);
    }
    return ERR_OK;
}

/* --- lifecycle -------------------------------------------------------------------------------- */

static EVP_MAC_CTX *mac_new(struct slice key)
{
    char digest[] = "SHA256";
    const OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                                 OSSL_PARAM_END};
    EVP_MAC *hmac = EVP_MAC_fetch(NULL, "HMAC", NULL);
    EVP_MAC_CTX *mac = hmac ? EVP_MAC_CTX_new(hmac) : NULL;
    EVP_MAC_free(hmac);
    if (mac && EVP_MAC_init(mac, key.data, key.size, params))
        return mac;
    EVP_MAC_CTX_free(mac);
    return NULL;
}

struct mask_rewriter *mask_rewrite_new(const struct mask_definition *definition,
                                       struct slice hash_key)
{
    struct mask_rewriter *rewriter = calloc(1, sizeof(*rewriter));
    if (!rewriter)
        return NULL;
    rewriter->definition = definition;
    map_init(&rewriter->schemas, (uintptr_t)rewriter);
    rewriter->walk.hits = calloc(definition->rule_count + 1, sizeof(struct mask_hits));
    CHECK(hash_key.size > 0 || !definition->needs_hash_key);
    rewriter->walk.mac = hash_key.size > 0 ? mac_new(hash_key) : NULL;
    if (rewriter->walk.hits && (rewriter->walk.mac || hash_key.size == 0))
        return rewriter;
    mask_rewrite_free(rewriter);
    return NULL;
}

static void scratch_free(struct mask_rewriter *rewriter)
{
    text_deinit(&rewriter->walk.input);
    text_deinit(&rewriter->walk.result);
    mask_repeat_deinit(&rewriter->walk.repeat);
    text_deinit(&rewriter->key);
    text_deinit(&rewriter->value);
    text_deinit(&rewriter->headers);
    text_deinit(&rewriter->body);
    text_deinit(&rewriter->records);
    codec_output_deinit(&rewriter->plain);
    codec_output_deinit(&rewriter->batch);
}

void mask_rewrite_trim(struct mask_rewriter *rewriter)
{
    size_t size = rewriter->walk.input.capacity + rewriter->walk.result.capacity +
                  rewriter->walk.repeat.key.capacity + rewriter->walk.repeat.scratch.capacity +
                  rewriter->key.capacity + rewriter->value.capacity + rewriter->headers.capacity +
                  rewriter->body.capacity + rewriter->records.capacity + rewriter->plain.capacity +
                  rewriter->batch.capacity;
    if (size > SCRATCH_KEPT_MAX)
        scratch_free(rewriter);
}

void mask_rewrite_free(struct mask_rewriter *rewriter)
{
    if (!rewriter)
        return;
    schemas_forget(rewriter);
    EVP_MAC_CTX_free(rewriter->walk.mac);
    free(rewriter->walk.hits);
    scratch_free(rewriter);
    free(rewriter);
}

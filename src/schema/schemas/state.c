// Applies the records of _schemas in log order.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/state.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <strings.h>

/* --- names and digests ------------------------------------------------------------------------ */

static const char *const MODES[] = {
    [SCHEMAS_MODE_READWRITE] = "READWRITE",
    [SCHEMAS_MODE_READONLY] = "READONLY",
    [SCHEMAS_MODE_READONLY_OVERRIDE] = "READONLY_OVERRIDE",
    [SCHEMAS_MODE_IMPORT] = "IMPORT",
};

const char *schemas_state_mode_name(enum schemas_mode mode)
{
    return MODES[mode];
}

bool schemas_state_mode_read(struct slice name, enum schemas_mode *out)
{
    for (size_t i = SCHEMAS_MODE_READWRITE; i < COUNT_OF(MODES); i++)
        if (name.size == strlen(MODES[i]) &&
            strncasecmp((const char *)name.data, MODES[i], name.size) == 0) {
            *out = (enum schemas_mode)i;
            return true;
        }
    return false;
}

static bool digest_add(EVP_MD_CTX *context, struct slice bytes)
{
    return bytes.size == 0 || EVP_DigestUpdate(context, bytes.data, bytes.size) == 1;
}

/* Adds each reference's name, subject and four-byte version. */
static bool digest_add_references(EVP_MD_CTX *context, struct slice references)
{
    struct arena arena;
    struct json_node *list = NULL;
    if (!references.data)
        return true;
    arena_init(&arena, 0);
    enum err err = json_parse(references, JSON_TREE_UNIQUE, &arena, &list);
    bool ok = err != ERR_NO_MEMORY;
    for (const struct json_node *one = err ? NULL : list->first; one && ok; one = one->next) {
        int64_t version = 0;
        uint8_t number[4];
        (void)!json_to_int(json_get(one, "version"), &version);
        be32_put(number, (uint32_t)version);
        ok = digest_add(context, json_get_string(one, "name")) &&
             digest_add(context, json_get_string(one, "subject")) &&
             digest_add(context, slice_make(number, sizeof(number)));
    }
    arena_deinit(&arena);
    return ok;
}

bool schemas_state_digest(const struct schemas_content *content, uint8_t out[SCHEMAS_DIGEST_SIZE])
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    memset(out, 0, SCHEMAS_DIGEST_SIZE);
    bool ok = context && EVP_DigestInit_ex(context, EVP_md5(), NULL) == 1 &&
              digest_add(context, content->text) &&
              digest_add_references(context, content->references) &&
              digest_add(context, content->metadata) && digest_add(context, content->rules) &&
              EVP_DigestFinal_ex(context, out, NULL) == 1;
    EVP_MD_CTX_free(context);
    if (!ok) /* a TLS connection on this thread would take the error for its own */
        ERR_clear_error();
    return ok;
}

/* --- lifecycle -------------------------------------------------------------------------------- */

void schemas_state_init(struct schemas_state *state, uint64_t seed)
{
    *state = (struct schemas_state){.seed = seed};
    map_init(&state->subjects, seed);
    map_init(&state->contexts, seed + 1);
}

static void schema_unref(struct schemas_state *state, struct schemas_schema *schema)
{
    if (--schema->use_count > 0)
        return;
    struct schemas_context *context = schema->context;
    struct slice guid = slice_make(schema->guid, sizeof(schema->guid));
    map_remove_u64(&context->ids, (uint64_t)(uint32_t)schema->id);
    if (map_get(&context->guids, guid) == schema)
        map_remove(&context->guids, guid);
    state->size -= sizeof(*schema) + schema->text.size;
    free(schema);
}

static void version_remove(struct schemas_state *state, struct schemas_subject *subject,
                           struct schemas_version *version)
{
    size_t place = (size_t)(version - subject->versions);
    schema_unref(state, version->schema);
    free(version->key);
    memmove(version, version + 1, (subject->count - place - 1) * sizeof(*version));
    subject->count--;
}

void schemas_state_deinit(struct schemas_state *state)
{
    struct schemas_subject *subject;
    struct schemas_context *context;
    size_t position = 0;
    while ((subject = map_next(&state->subjects, &position)) != NULL) {
        while (subject->count > 0)
            version_remove(state, subject, &subject->versions[subject->count - 1]);
        free(subject->versions);
        free((void *)subject->config.json.data);
        free(subject);
    }
    position = 0;
    while ((context = map_next(&state->contexts, &position)) != NULL) {
        map_deinit(&context->ids);
        map_deinit(&context->guids);
        free(context);
    }
    map_deinit(&state->subjects);
    map_deinit(&state->contexts);
}

/* --- lookup ----------------------------------------------------------------------------------- */

struct slice schemas_state_context_name(struct slice subject)
{
    if (subject.size < 3 || subject.data[0] != ':')
        return SLICE_LITERAL(".");
    const uint8_t *end = memchr(subject.data + 1, ':', subject.size - 1);
    return end ? slice_make(subject.data + 1, (size_t)(end - subject.data - 1))
               : SLICE_LITERAL(".");
}

struct schemas_context *schemas_state_context(const struct schemas_state *state, struct slice name)
{
    return map_get(&state->contexts, name);
}

struct schemas_subject *schemas_state_subject(const struct schemas_state *state, struct slice name)
{
    return map_get(&state->subjects, name);
}

struct schemas_version *schemas_state_version(const struct schemas_subject *subject, int32_t number)
{
    size_t low = 0;
    size_t high = subject->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (subject->versions[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low < subject->count && subject->versions[low].number == number ? &subject->versions[low]
                                                                           : NULL;
}

struct schemas_version *schemas_state_latest(const struct schemas_subject *subject)
{
    for (size_t i = subject->count; i > 0; i--)
        if (!subject->versions[i - 1].is_deleted)
            return &subject->versions[i - 1];
    return NULL;
}

int32_t schemas_state_version_max(const struct schemas_state *state,
                                  const struct schemas_subject *subject)
{
    if (!subject)
        return state->lost_count;
    int32_t last = subject->count > 0 ? subject->versions[subject->count - 1].number : 0;
    return MAX(last, subject->lost_max);
}

/* Returns a holder of settings: step 0 is the subject itself, 1 is ":.context:" and 2 is "". */
static const struct schemas_subject *holder(const struct schemas_state *state, struct slice subject,
                                            unsigned step)
{
    if (step == 0)
        return schemas_state_subject(state, subject);
    if (step == 2)
        return schemas_state_subject(state, SLICE_LITERAL(""));
    struct slice context = schemas_state_context_name(subject);
    if (subject.size == 0 || subject.data[0] != ':')
        return NULL;
    return schemas_state_subject(state, slice_make(subject.data, context.size + 2));
}

enum schemas_mode schemas_state_mode(const struct schemas_state *state, struct slice subject)
{
    const struct schemas_subject *all = holder(state, subject, 2);
    if (all && all->mode == SCHEMAS_MODE_READONLY_OVERRIDE)
        return SCHEMAS_MODE_READONLY;
    for (unsigned step = 0; step < 3; step++) {
        const struct schemas_subject *one = holder(state, subject, step);
        if (one && one->mode)
            return one->mode;
    }
    return SCHEMAS_MODE_READWRITE;
}

struct schemas_config schemas_state_config(const struct schemas_state *state, struct slice subject)
{
    struct schemas_config config = {.level = SCHEMAS_LEVEL_BACKWARD};
    for (unsigned step = 3; step > 0; step--) {
        const struct schemas_subject *one = holder(state, subject, step - 1);
        if (!one)
            continue;
        if (one->config.has_level)
            config.level = one->config.level;
        if (one->config.has_policy)
            config.allows_properties = one->config.allows_properties;
        if (one->config.has_normalize)
            config.normalize = one->config.normalize;
        if (one->config.json.data)
            config.json = one->config.json;
    }
    return config;
}

/* --- creation --------------------------------------------------------------------------------- */

static struct schemas_context *context_ensure(struct schemas_state *state, struct slice name)
{
    struct schemas_context *context = schemas_state_context(state, name);
    if (context)
        return context;
    context = calloc(1, sizeof(*context) + name.size);
    if (!context)
        return NULL;
    memcpy(context->bytes, name.data, name.size);
    context->name = slice_make(context->bytes, name.size);
    context->id_max = state->lost_count;
    map_init(&context->ids, state->seed + 2);
    map_init(&context->guids, state->seed + 3);
    if (map_put(&state->contexts, context->name, context, NULL))
        return context;
    free(context);
    return NULL;
}

static struct schemas_subject *subject_ensure(struct schemas_state *state, struct slice name)
{
    struct schemas_subject *subject = schemas_state_subject(state, name);
    if (subject)
        return subject;
    struct schemas_context *context = context_ensure(state, schemas_state_context_name(name));
    subject = context ? calloc(1, sizeof(*subject) + name.size) : NULL;
    if (!subject)
        return NULL;
    if (name.size > 0)
        memcpy(subject->bytes, name.data, name.size);
    subject->name = slice_make(subject->bytes, name.size);
    subject->context = context;
    subject->lost_max = state->lost_count;
    if (map_put(&state->subjects, subject->name, subject, NULL)) {
        state->size += sizeof(*subject) + name.size;
        return subject;
    }
    free(subject);
    return NULL;
}

static struct slice part_copy(struct schemas_schema *schema, size_t *at, struct slice part)
{
    if (!part.data)
        return part;
    memcpy(schema->bytes + *at, part.data, part.size);
    *at += part.size;
    return slice_make(schema->bytes + *at - part.size, part.size);
}

static struct schemas_schema *schema_new(struct schemas_state *state,
                                         struct schemas_context *context, int32_t id,
                                         const struct schemas_content *content,
                                         const uint8_t digest[SCHEMAS_DIGEST_SIZE])
{
    size_t size = content->text.size + content->references.size + content->metadata.size +
                  content->rules.size;
    struct schemas_schema *schema = calloc(1, sizeof(*schema) + size);
    size_t at = 0;
    if (!schema)
        return NULL;
    schema->context = context;
    schema->id = id;
    schema->type = content->type;
    schema->text = part_copy(schema, &at, content->text);
    schema->references = part_copy(schema, &at, content->references);
    schema->metadata = part_copy(schema, &at, content->metadata);
    schema->rules = part_copy(schema, &at, content->rules);
    memcpy(schema->guid, digest, sizeof(schema->guid));
    struct slice guid = slice_make(schema->guid, sizeof(schema->guid));
    const struct schemas_schema *twin = map_get(&context->guids, guid);
    if (!map_put_u64(&context->ids, (uint64_t)(uint32_t)id, schema, NULL) ||
        ((!twin || twin->id > id) && !map_put(&context->guids, guid, schema, NULL))) {
        map_remove_u64(&context->ids, (uint64_t)(uint32_t)id);
        free(schema);
        return NULL;
    }
    state->size += sizeof(*schema) + schema->text.size;
    return schema;
}

static struct schemas_version *version_ensure(struct schemas_subject *subject, int32_t number)
{
    struct schemas_version *version = schemas_state_version(subject, number);
    if (version)
        return version;
    if (subject->count == subject->capacity) {
        size_t capacity = subject->capacity ? 2 * subject->capacity : 4;
        void *more = realloc(subject->versions, capacity * sizeof(*version));
        if (!more)
            return NULL;
        subject->versions = more;
        subject->capacity = capacity;
    }
    size_t place = subject->count;
    while (place > 0 && subject->versions[place - 1].number > number)
        place--;
    version = &subject->versions[place];
    memmove(version + 1, version, (subject->count - place) * sizeof(*version));
    *version = (struct schemas_version){.number = number};
    subject->count++;
    return version;
}

/* --- records ---------------------------------------------------------------------------------- */

struct change {
    struct schemas_state *state;
    struct arena *arena;
    struct slice raw_key;
    const struct json_node *key;
    const struct json_node *value; /* NULL for a tombstone */
    struct slice subject;
    int64_t timestamp_ms;
};

static struct slice part_text(struct arena *arena, const struct json_node *value, const char *name)
{
    const struct json_node *part = json_get(value, name);
    struct text text;
    if (!part || part->kind == JSON_NULL || part->count == 0)
        return SLICE_NULL;
    text_init(&text);
    schemas_json_write(JSON_WRITER(&text, JSON_JAVA), NULL, part, SCHEMAS_JSON_AS_DECIMAL);
    struct slice out = text.failed ? SLICE_NULL : arena_copy(arena, text_slice(&text));
    text_deinit(&text);
    return out;
}

/* Saves a non-standard key, so that the version's tombstone can use exactly the same key. */
static bool key_keep(struct schemas_version *version, const struct change *change)
{
    struct text canonical;
    text_init(&canonical);
    schemas_json_write_version_key(&canonical, change->subject, version->number);
    bool is_canonical = slice_equal(text_slice(&canonical), change->raw_key);
    text_deinit(&canonical);
    if (is_canonical)
        return true; /* keep any saved key: its record is still in the topic */
    free(version->key);
    version->key = malloc(change->raw_key.size);
    version->key_size = version->key ? change->raw_key.size : 0;
    if (version->key)
        memcpy(version->key, change->raw_key.data, change->raw_key.size);
    return version->key != NULL;
}

static enum err version_put(struct change *change, int32_t number, int32_t id,
                            const struct schemas_content *content)
{
    struct schemas_subject *subject = subject_ensure(change->state, change->subject);
    uint8_t guid[SCHEMAS_DIGEST_SIZE];
    if (!subject || !schemas_state_digest(content, guid))
        return ERR_NO_MEMORY;
    struct schemas_schema *schema = map_get_u64(&subject->context->ids, (uint64_t)(uint32_t)id);
    if (schema && memcmp(guid, schema->guid, sizeof(guid)) != 0)
        return ERR_INVALID; /* the id belongs to a different schema */
    if (!schema)
        schema = schema_new(change->state, subject->context, id, content, guid);
    if (!schema)
        return ERR_NO_MEMORY;
    schema->use_count++;
    struct schemas_version *version = version_ensure(subject, number);
    if (!version) {
        schema_unref(change->state, schema);
        return ERR_NO_MEMORY;
    }
    if (version->schema)
        schema_unref(change->state, version->schema);
    version->schema = schema;
    version->timestamp_ms = change->timestamp_ms;
    version->is_deleted = json_is(json_get(change->value, "deleted"), JSON_TRUE);
    if (!version->is_deleted && version == &subject->versions[subject->count - 1])
        subject->lost_max = 0; /* this version was registered after the lost ones */
    if (id > subject->context->id_max)
        subject->context->id_max = id;
    return key_keep(version, change) ? ERR_OK : ERR_NO_MEMORY;
}

static enum err schema_apply(struct change *change)
{
    int64_t number = 0;
    int64_t id = 0;
    if (!json_to_int(json_get(change->key, "version"), &number) || number < 1 ||
        number > INT32_MAX || change->subject.size == 0)
        return ERR_INVALID;
    if (!change->value) {
        struct schemas_subject *subject = schemas_state_subject(change->state, change->subject);
        struct schemas_version *version =
            subject ? schemas_state_version(subject, (int32_t)number) : NULL;
        if (version)
            version_remove(change->state, subject, version);
        return ERR_OK;
    }
    struct slice type = json_get_string(change->value, "schemaType");
    struct schemas_content content = {
        .text = json_get_string(change->value, "schema"),
        .references = part_text(change->arena, change->value, "references"),
        .metadata = part_text(change->arena, change->value, "metadata"),
        .rules = part_text(change->arena, change->value, "ruleSet"),
    };
    if (!json_to_int(json_get(change->value, "id"), &id) || id < 0 || id > INT32_MAX ||
        !content.text.data || (type.data && !schemas_parsed_type_read(type, &content.type)))
        return ERR_INVALID;
    return version_put(change, (int32_t)number, (int32_t)id, &content);
}

static enum err config_apply(struct change *change)
{
    struct schemas_subject *subject = subject_ensure(change->state, change->subject);
    struct schemas_config config = {0};
    struct text text;
    if (!subject)
        return ERR_NO_MEMORY;
    if (change->value) {
        const struct json_node *normalize = json_get(change->value, "normalize");
        struct slice level = json_get_string(change->value, "compatibilityLevel");
        struct slice policy = json_get_string(change->value, "compatibilityPolicy");
        config.has_level = level.data && schemas_rules_level_read(level, &config.level);
        config.has_policy = policy.data != NULL;
        config.allows_properties = slice_equal_text(policy, "LENIENT");
        config.has_normalize = json_is(normalize, JSON_TRUE) || json_is(normalize, JSON_FALSE);
        config.normalize = json_is(normalize, JSON_TRUE);
        text_init(&text);
        schemas_json_write(JSON_WRITER(&text, JSON_JAVA), NULL, change->value,
                           SCHEMAS_JSON_AS_DECIMAL);
        if (text.failed) {
            text_deinit(&text);
            return ERR_NO_MEMORY;
        }
        config.json = text_slice(&text); /* the config now owns the buffer */
    }
    free((void *)subject->config.json.data);
    subject->config = config;
    return ERR_OK;
}

static enum err mode_apply(struct change *change)
{
    struct schemas_subject *subject = subject_ensure(change->state, change->subject);
    enum schemas_mode mode = SCHEMAS_MODE_UNSET;
    if (!subject)
        return ERR_NO_MEMORY;
    if (change->value && !schemas_state_mode_read(json_get_string(change->value, "mode"), &mode))
        return ERR_INVALID;
    subject->mode = mode;
    return ERR_OK;
}

static enum err deletion_apply(struct change *change)
{
    struct schemas_subject *subject = schemas_state_subject(change->state, change->subject);
    int64_t last = 0;
    if (!subject || !change->value)
        return ERR_OK;
    if (!json_to_int(json_get(change->value, "version"), &last))
        return ERR_INVALID;
    for (size_t i = 0; i < subject->count; i++)
        if (subject->versions[i].number <= last)
            subject->versions[i].is_deleted = true;
    return ERR_OK;
}

static enum err clearing_apply(struct change *change)
{
    struct schemas_subject *subject = schemas_state_subject(change->state, change->subject);
    for (size_t i = subject && change->value ? subject->count : 0; i > 0; i--)
        if (subject->versions[i - 1].is_deleted)
            version_remove(change->state, subject, &subject->versions[i - 1]);
    return ERR_OK;
}

static enum err context_apply(struct change *change)
{
    struct slice name = json_get_string(change->key, "context");
    if (!name.data)
        return ERR_INVALID;
    return !change->value || context_ensure(change->state, name) ? ERR_OK : ERR_NO_MEMORY;
}

static enum err change_apply(struct change *change)
{
    static const struct {
        const char *type;
        enum err (*apply)(struct change *change);
    } types[] = {{"SCHEMA", schema_apply},
                 {"CONFIG", config_apply},
                 {"MODE", mode_apply},
                 {"DELETE_SUBJECT", deletion_apply},
                 {"CLEAR_SUBJECT", clearing_apply},
                 {"CONTEXT", context_apply}};
    struct slice type = json_get_string(change->key, "keytype");
    for (size_t i = 0; i < COUNT_OF(types); i++)
        if (type.data && slice_equal_text(type, types[i].type))
            return types[i].apply(change);
    return type.data ? ERR_OK : ERR_INVALID; /* ignores NOOP and future record types */
}

enum err schemas_state_apply(struct schemas_state *state, struct slice key, struct slice value,
                             int64_t timestamp_ms)
{
    struct arena arena;
    struct json_node *key_json;
    struct json_node *value_json = NULL;
    arena_init(&arena, 0);
    enum err err = key.data ? json_parse(key, JSON_TREE_UNIQUE, &arena, &key_json) : ERR_INVALID;
    if (!err && value.data)
        err = json_parse(value, JSON_TREE_UNIQUE, &arena, &value_json);
    if (!err) {
        struct change change = {
            .state = state,
            .arena = &arena,
            .raw_key = key,
            .key = key_json,
            .value = json_is(value_json, JSON_NULL) ? NULL : value_json,
            .subject = slice_or_empty(json_get_string(key_json, "subject")),
            .timestamp_ms = timestamp_ms,
        };
        err = change_apply(&change);
    }
    arena_deinit(&arena);
    return err;
}

static int32_t number_advance(int32_t number, int64_t count)
{
    return count < INT32_MAX - number ? (int32_t)(number + count) : INT32_MAX;
}

void schemas_state_lose(struct schemas_state *state, int64_t count)
{
    struct schemas_subject *subject;
    struct schemas_context *context;
    size_t position = 0;
    while ((subject = map_next(&state->subjects, &position)) != NULL)
        subject->lost_max = number_advance(schemas_state_version_max(state, subject), count);
    position = 0;
    while ((context = map_next(&state->contexts, &position)) != NULL)
        context->id_max = number_advance(context->id_max, count);
    state->lost_count = number_advance(state->lost_count, count);
}

// Writes and reads definitions and the progress of tasks.
// SPDX-License-Identifier: Apache-2.0
//
// Both are JSON objects. The key of a definition in __queries is 's' for a source, 'q' for a
// materialized view or a sink, 'v' for a plain view, or 'f' for a function, followed by the name in
// the stored form of a topic name, which includes the account.
//
//   {"version":1, "statement":"CREATE ...", "phase":"ready", "created":MS,
//    "login":"kafka", "account":"$G", "user":"alice", "address":BASE64,
//    "paused":true, "serial":N, "refreshed":N, "defaults":N, "skips":N, "plan":BASE64,
//    "partitions":N, "revision":N, "generations":[N, ...], "former":[STORED_NAME, ...],
//    "library":{"version":N, "conversions":N, "mathematics":N, "icu":true}, "meaning":"0.6",
//    "target":TOPIC, "dead":TOPIC, "state":TOPIC, "by_key":TOPIC, "inputs":[TOPIC, ...],
//    "schema":{"id":N, "type":"AVRO", "text":TEXT, "imports":[{"name":NAME, "text":TEXT,
//              "direct":true}, ...]}}
//   TOPIC: {"name":STORED_NAME, "id":UUID, "starts":[OFFSET, ...]}
//
// If an input is followed, two values (query/values.c) precede the plan: FOLLOWED_MARK, and a
// bit for each such input.
//
// "defaults" names the defaults of the options with which the query was created: 1 for version
// 0.3, and 2 for version 0.4, in which on_idle is 'wait'. Neither version writes the field, but 0.3
// also writes no "serial" and no "frontier".
//
// Versions before 0.6 neither write nor keep "former", "library" and "meaning". Without the first,
// the earlier inputs of a query with "generations" are unknown. Without the second, a setting names
// the SQLite. Without the third, a replacement tries each meaning (plan/meaning.h).
//
// A source, a plain view and a function have only the first two lines. Progress is the record 'r'
// of a state topic:
//
//   {"in":N, "out":N, "dead":N, "skipped":N, "rounded":N, "skips":N, "frontier":N,
//    "batch":N, "revision":BASE64, "clocked":true, "topics":[UUID, ...]}
#include "sql/continuous/definition.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/account.h"
#include "lib/base/base64.h"
#include "lib/json/json.h"
#include "schema/schemas/reader.h"
#include "sql/query/values.h"

#define VERSION          1
#define DEFAULTS_OLD     1
#define DEFAULTS         2
#define FOLLOWED_MARK    (-2)
#define ARENA_FIRST_SIZE 2048

static const char *const phases[] = {"ready", "creating", "repairing", "dropping"};
static const char *const logins[] = {"anonymous", "nats", "kafka", "certificate"};

static int64_t followed_bits(const struct continuous_definition *definition)
{
    int64_t bits = 0;
    for (size_t i = 0; i < definition->input_count; i++)
        bits |= (int64_t)definition->inputs[i].is_followed << i;
    return bits;
}

bool continuous_definition_follows(const struct continuous_definition *definition)
{
    return followed_bits(definition) != 0;
}

enum err continuous_definition_check_library(const struct continuous_definition *definition,
                                             const struct operator_plan *plan,
                                             const struct continuous_options *options,
                                             enum operator_library_verdict *out, struct diag *diag)
{
    struct operator_library library = definition->library;
    if (library.version == 0)
        library.version =
            options->earlier_sqlite ? options->earlier_sqlite : OPERATOR_LIBRARY_DEBIAN_12;
    return operator_library_check(plan, &library, out, diag);
}

/* --- writing ---------------------------------------------------------------------------------- */

static void id_encode(struct json_writer *w, const char *key, const struct uuid *id)
{
    char text[UUID_TEXT_SIZE + 1];
    uuid_to_text(id, text);
    json_text(w, key, text);
}

static void topic_encode(struct json_writer *w, const char *key,
                         const struct continuous_topic *topic)
{
    if (!topic->stored.data)
        return;
    json_object(w, key);
    json_string(w, "name", topic->stored);
    id_encode(w, "id", &topic->id);
    json_int_nonzero(w, "mask", (int64_t)topic->mask);
    json_array(w, "starts");
    for (size_t i = 0; i < topic->start_count; i++)
        json_int(w, NULL, topic->starts[i]);
    json_end(w);
    json_end(w);
}

static void schema_encode(struct json_writer *w, const struct continuous_definition *definition)
{
    const struct schemas_source *schema = &definition->schema;
    if (!schema->text.data)
        return;
    json_object(w, "schema");
    json_int(w, "id", definition->schema_id);
    json_text(w, "type", schemas_parsed_type_name(schema->type));
    json_string(w, "text", schema->text);
    json_array(w, "imports");
    for (size_t i = 0; i < schema->import_count; i++) {
        json_object(w, NULL);
        json_string(w, "name", schema->imports[i].name);
        json_string(w, "text", schema->imports[i].text);
        json_flag(w, "direct", schema->imports[i].is_direct);
        json_end(w);
    }
    json_end(w);
    json_end(w);
}

static void plan_encode(struct json_writer *w, const struct continuous_definition *definition,
                        struct text *out)
{
    struct text plan = {0};
    if (continuous_definition_follows(definition)) {
        query_values_put_integer(&plan, FOLLOWED_MARK);
        query_values_put_integer(&plan, followed_bits(definition));
        text_add(&plan, definition->plan);
    }
    json_base64(w, "plan", plan.size > 0 ? text_slice(&plan) : definition->plan);
    out->failed |= plan.failed;
    text_deinit(&plan);
}

static void former_encode(struct json_writer *w, const struct continuous_definition *definition)
{
    if (definition->generation == 0 || definition->has_unknown_former)
        return;
    json_array(w, "former");
    for (size_t i = 0; i < definition->former_count; i++)
        json_string(w, NULL, definition->former[i]);
    json_end(w);
}

static void library_encode(struct json_writer *w, const struct operator_library *library)
{
    if (library->version == 0)
        return;
    json_object(w, "library");
    json_int(w, "version", library->version);
    json_int(w, "conversions", library->conversions);
    json_int(w, "mathematics", library->mathematics);
    json_flag(w, "icu", library->has_icu);
    json_end(w);
}

void continuous_definition_encode(const struct continuous_definition *definition, struct text *out)
{
    const struct continuous_creator *creator = &definition->creator;
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_int(w, "version", VERSION);
    json_string(w, "statement", definition->statement.text);
    json_text(w, "phase", phases[definition->phase]);
    json_int(w, "created", definition->created_ms);
    json_text(w, "login", logins[creator->login]);
    json_string(w, "account", creator->account);
    json_string(w, "user", creator->name);
    json_base64(w, "address", slice_make(creator->address, sizeof(creator->address)));
    if (syntax_is_continuous(&definition->statement)) {
        json_flag(w, "paused", definition->is_paused);
        json_int_nonzero(w, "serial", definition->serial);
        json_int_nonzero(w, "refreshed", definition->refreshed);
        json_int(w, "defaults", definition->has_old_defaults ? DEFAULTS_OLD : DEFAULTS);
        json_int(w, "skips", definition->skip_count);
        json_int_nonzero(w, "revision", definition->revision);
        if (definition->generation > 0) {
            json_array(w, "generations");
            for (size_t i = 0; i < definition->generation; i++)
                json_int(w, NULL, definition->generations[i]);
            json_end(w);
        }
        former_encode(w, definition);
        library_encode(w, &definition->library);
        if (definition->has_meaning)
            json_text(w, "meaning", plan_meaning_name(definition->meaning));
        plan_encode(w, definition, out);
        json_int(w, "partitions", definition->partition_count);
        topic_encode(w, "target", &definition->target);
        topic_encode(w, "dead", &definition->dead);
        topic_encode(w, "state", &definition->state);
        topic_encode(w, "by_key", &definition->by_key);
        json_array(w, "inputs");
        for (size_t i = 0; i < definition->input_count; i++)
            topic_encode(w, NULL, &definition->inputs[i]);
        json_end(w);
        schema_encode(w, definition);
    }
    json_end(w);
}

void continuous_definition_encode_progress(const struct continuous_progress *progress,
                                           size_t input_count, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_int(w, "in", progress->counts.records_in);
    json_int(w, "out", progress->counts.records_out);
    json_int(w, "dead", progress->counts.dead_letters);
    json_int(w, "skipped", progress->counts.skipped);
    if (progress->counts.rounded > 0)
        json_int(w, "rounded", progress->counts.rounded);
    json_int(w, "skips", progress->skip_count);
    json_int(w, "frontier", progress->frontier);
    json_int_nonzero(w, "batch", progress->batch_id);
    json_flag(w, "clocked", progress->is_clocked);
    if (progress->revision.size > 0)
        json_base64(w, "revision", progress->revision);
    json_array(w, "topics");
    for (size_t i = 0; i < input_count; i++)
        id_encode(w, NULL, &progress->topic_ids[i]);
    json_end(w);
    while (input_count > 0 && progress->synced_ms[input_count - 1] == 0)
        input_count--;
    if (input_count > 0) {
        json_array(w, "synced");
        for (size_t i = 0; i < input_count; i++)
            json_int(w, NULL, progress->synced_ms[i]);
        json_end(w);
    }
    json_end(w);
}

/* --- reading ---------------------------------------------------------------------------------- */

bool continuous_definition_name(struct continuous_topic *topic, struct slice stored,
                                struct arena *arena)
{
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    CHECK(stored.size <= sizeof(memory));
    topic->stored = arena_copy(arena, stored);
    topic->name = (const char *)arena_copy(arena, broker_account_topic_plain(stored, memory)).data;
    return topic->stored.data && topic->name;
}

/* Returns count if the word is not in the list. */
static size_t word_find(const char *const *words, size_t count, struct slice word)
{
    size_t index = 0;
    while (index < count && !slice_equal_text(word, words[index]))
        index++;
    return index;
}

static enum err bytes_decode(struct slice text, struct arena *arena, struct slice *out)
{
    uint8_t *bytes = arena_alloc(arena, text.size / 4 * 3 + 2);
    if (!bytes)
        return ERR_NO_MEMORY;
    out->data = bytes;
    return text.data && base64_read(text, BASE64_PADDED, bytes, &out->size) ? ERR_OK : ERR_CORRUPT;
}

static bool is_topic_name(struct slice stored)
{
    enum broker_topic_name_error validity = broker_topic_name_validate(stored);
    return validity == BROKER_TOPIC_NAME_OK || validity == BROKER_TOPIC_NAME_INTERNAL;
}

static enum err topic_decode(const struct json_node *node, struct arena *arena,
                             struct continuous_topic *out)
{
    struct slice stored = json_get_string(node, "name");
    const struct json_node *starts = json_get(node, "starts");
    if (!is_topic_name(stored) || !json_is(starts, JSON_ARRAY) ||
        !uuid_from_text(json_get_string(node, "id"), &out->id))
        return ERR_CORRUPT;
    out->mask = (uint64_t)json_get_int(node, "mask");
    out->starts = arena_alloc_array(arena, starts->count, sizeof(*out->starts));
    if (!out->starts || !continuous_definition_name(out, stored, arena))
        return ERR_NO_MEMORY;
    for (const struct json_node *start = starts->first; start; start = start->next)
        if (!json_to_int(start, &out->starts[out->start_count++]))
            return ERR_CORRUPT;
    return ERR_OK;
}

static enum err schema_decode(const struct json_node *node, struct continuous_definition *out)
{
    const struct json_node *list = json_get(node, "imports");
    struct schemas_source *schema = &out->schema;
    int64_t id = json_get_int(node, "id");
    schema->text = json_get_string(node, "text");
    if (!json_is(list, JSON_ARRAY) || !schema->text.data || id < 0 || id > INT32_MAX ||
        !schemas_parsed_type_read(slice_or_empty(json_get_string(node, "type")), &schema->type))
        return ERR_CORRUPT;
    struct schemas_import *imports = arena_alloc_array(&out->arena, list->count, sizeof(*imports));
    if (!imports)
        return ERR_NO_MEMORY;
    for (const struct json_node *item = list->first; item; item = item->next)
        imports[schema->import_count++] =
            (struct schemas_import){slice_or_empty(json_get_string(item, "name")),
                                    slice_or_empty(json_get_string(item, "text")),
                                    json_is(json_get(item, "direct"), JSON_TRUE)};
    schema->imports = imports;
    out->schema_id = (int32_t)id;
    return schemas_reader_copy_source(schema, &out->arena);
}

static enum err generations_decode(const struct json_node *list, struct continuous_definition *out)
{
    if (!json_is(list, JSON_ARRAY))
        return list ? ERR_CORRUPT : ERR_OK;
    out->generations = arena_alloc_array(&out->arena, list->count, sizeof(*out->generations));
    if (!out->generations)
        return ERR_NO_MEMORY;
    for (const struct json_node *item = list->first; item; item = item->next)
        if (!json_to_int(item, &out->generations[out->generation++]))
            return ERR_CORRUPT;
    return ERR_OK;
}

static enum err former_decode(const struct json_node *list, struct continuous_definition *out)
{
    if (!json_is(list, JSON_ARRAY)) {
        out->has_unknown_former = out->generation > 0;
        return list ? ERR_CORRUPT : ERR_OK;
    }
    out->former = arena_alloc_array(&out->arena, list->count, sizeof(*out->former));
    if (!out->former)
        return ERR_NO_MEMORY;
    for (const struct json_node *item = list->first; item; item = item->next) {
        if (!json_is(item, JSON_STRING) || !is_topic_name(item->text))
            return ERR_CORRUPT;
        out->former[out->former_count] = arena_copy(&out->arena, item->text);
        if (!out->former[out->former_count++].data)
            return ERR_NO_MEMORY;
    }
    return ERR_OK;
}

static enum err followed_decode(struct continuous_definition *out)
{
    struct slice rest = out->plan;
    if (query_values_take_integer(&rest) != FOLLOWED_MARK)
        return ERR_OK;
    uint64_t bits = (uint64_t)query_values_take_integer(&rest);
    for (size_t i = 0; i < out->input_count; i++)
        out->inputs[i].is_followed = bits >> i & 1;
    out->plan = rest;
    return rest.data && continuous_definition_follows(out) ? ERR_OK : ERR_CORRUPT;
}

static enum err history_name(struct continuous_definition *definition)
{
    struct slice state = definition->state.stored;
    char name[BROKER_TOPIC_NAME_SIZE_MAX];
    int size =
        snprintf(name, sizeof(name), "%.*s.history", (int)state.size, (const char *)state.data);
    if (size < 0 || (size_t)size >= sizeof(name))
        return ERR_CORRUPT;
    return continuous_definition_name(&definition->history, slice_text(name), &definition->arena)
               ? ERR_OK
               : ERR_NO_MEMORY;
}

static enum err query_decode(const struct json_node *root, struct continuous_definition *out)
{
    struct arena *arena = &out->arena;
    const struct json_node *inputs = json_get(root, "inputs"), *dead = json_get(root, "dead");
    const struct json_node *by_key = json_get(root, "by_key"), *library = json_get(root, "library");
    int64_t partition_count = json_get_int(root, "partitions");
    if (!json_is(inputs, JSON_ARRAY) || inputs->count > OPERATOR_INPUTS_MAX ||
        partition_count < 1 || partition_count > INT32_MAX)
        return ERR_CORRUPT;
    out->is_paused = json_is(json_get(root, "paused"), JSON_TRUE);
    out->skip_count = json_get_int(root, "skips");
    out->serial = MIN(json_get_int(root, "serial"), INT64_MAX / 2);
    out->refreshed = MIN(json_get_int(root, "refreshed"), INT64_MAX / 2);
    int64_t defaults = json_get_int(root, "defaults");
    out->has_old_defaults = defaults ? defaults == DEFAULTS_OLD : out->serial == 0;
    out->revision = MIN(json_get_int(root, "revision"), INT64_MAX / 2);
    out->partition_count = (int32_t)partition_count;
    out->has_meaning = plan_meaning_parse(json_get_string(root, "meaning"), &out->meaning);
    out->library =
        (struct operator_library){.version = json_get_int(library, "version"),
                                  .conversions = json_get_int(library, "conversions"),
                                  .mathematics = json_get_int(library, "mathematics"),
                                  .has_icu = json_is(json_get(library, "icu"), JSON_TRUE)};
    out->inputs = arena_alloc_array(arena, inputs->count, sizeof(*out->inputs));
    enum err err = out->inputs ? bytes_decode(json_get_string(root, "plan"), arena, &out->plan)
                               : ERR_NO_MEMORY;
    if (!err)
        err = generations_decode(json_get(root, "generations"), out);
    if (!err)
        err = former_decode(json_get(root, "former"), out);
    if (!err)
        err = topic_decode(json_get(root, "target"), arena, &out->target);
    if (!err)
        err = topic_decode(json_get(root, "state"), arena, &out->state);
    if (!err && dead)
        err = topic_decode(dead, arena, &out->dead);
    if (!err && out->statement.options.encoding)
        err = schema_decode(json_get(root, "schema"), out);
    if (!err && by_key)
        err = topic_decode(by_key, arena, &out->by_key);
    if (!err && out->statement.options.connector == SYNTAX_CONNECTOR_POSTGRES)
        err = history_name(out);
    for (const struct json_node *input = inputs->first; input && !err; input = input->next)
        err = topic_decode(input, arena, &out->inputs[out->input_count++]);
    return err ? err : followed_decode(out);
}

static enum err creator_decode(const struct json_node *root, struct arena *arena,
                               struct continuous_creator *out)
{
    struct slice account = json_get_string(root, "account"), name = json_get_string(root, "user");
    size_t login = word_find(logins, COUNT_OF(logins), json_get_string(root, "login"));
    struct slice address;
    enum err err = bytes_decode(json_get_string(root, "address"), arena, &address);
    if (err)
        return err;
    if (!account.data || !name.data || login == COUNT_OF(logins) ||
        address.size != sizeof(out->address))
        return ERR_CORRUPT;
    out->login = (enum continuous_login)login;
    out->account = arena_copy(arena, account);
    out->name = arena_copy(arena, name);
    memcpy(out->address, address.data, address.size);
    return out->account.data && out->name.data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err root_decode(const struct json_node *root, struct continuous_definition *out)
{
    struct slice text = json_get_string(root, "statement");
    size_t phase = word_find(phases, COUNT_OF(phases), json_get_string(root, "phase"));
    struct syntax_error error;
    if (json_get_int(root, "version") != VERSION || !text.data || phase == COUNT_OF(phases))
        return ERR_CORRUPT;
    out->phase = (enum continuous_phase)phase;
    out->created_ms = json_get_int(root, "created");
    enum err err = syntax_parse(&out->arena, text, &out->statement, &error);
    if (!err && out->statement.verb != SYNTAX_CREATE)
        err = ERR_CORRUPT;
    if (!err)
        err = creator_decode(root, &out->arena, &out->creator);
    return err || !syntax_is_continuous(&out->statement) ? err : query_decode(root, out);
}

static struct continuous_definition *definition_new(void)
{
    struct continuous_definition *definition = calloc(1, sizeof(*definition));
    if (!definition)
        return NULL;
    arena_init(&definition->arena, 0);
    definition->arena.size_first = ARENA_FIRST_SIZE;
    return definition;
}

enum err continuous_definition_decode(struct slice value, struct continuous_definition **out)
{
    struct continuous_definition *definition = definition_new();
    struct json_node *root;
    struct arena scratch;
    if (!definition)
        return ERR_NO_MEMORY;
    arena_init(&scratch, 0);
    enum err err = json_parse(value, JSON_TREE_VERBATIM, &scratch, &root);
    if (!err)
        err = root_decode(root, definition);
    arena_deinit(&scratch);
    if (err)
        continuous_definition_free(definition);
    else
        *out = definition;
    return err == ERR_INVALID ? ERR_CORRUPT : err;
}

/* root is NULL if the value is not JSON. */
static enum err root_salvage(struct slice key, const struct json_node *root,
                             struct continuous_definition *out)
{
    bool is_source = key.data[0] == CONTINUOUS_KEY_SOURCE;
    bool is_query = key.data[0] == CONTINUOUS_KEY_QUERY;
    bool is_function = key.data[0] == CONTINUOUS_KEY_FUNCTION;
    struct continuous_topic own = {0};
    enum err err = creator_decode(root, &out->arena, &out->creator);
    if (!err && is_query)
        err = query_decode(root, out);
    if (err == ERR_NO_MEMORY ||
        !continuous_definition_name(&own, slice_make(key.data + 1, key.size - 1), &out->arena))
        return ERR_NO_MEMORY;
    if (err)
        *out = (struct continuous_definition){
            .arena = out->arena, .creator = out->creator, .target = own};
    /* A statement names its inputs, so it is hidden if the rights on them cannot be checked. */
    struct slice text = err && is_query ? SLICE_NULL : json_get_string(root, "statement");
    bool is_sink = !err && uuid_is_zero(&out->target.id);
    out->statement =
        (struct syntax_statement){.verb = SYNTAX_CREATE,
                                  .object = is_source     ? SYNTAX_SOURCE
                                            : is_function ? SYNTAX_FUNCTION
                                            : !is_query   ? SYNTAX_PLAIN_VIEW
                                            : is_sink     ? SYNTAX_SINK
                                                          : SYNTAX_VIEW,
                                  .text = arena_copy(&out->arena, slice_or_empty(text)),
                                  .name = slice_text(own.name),
                                  .options.parallelism = 1};
    out->created_ms = json_get_int(root, "created");
    out->is_paused = false;
    out->is_unreadable = true;
    return out->statement.text.data ? ERR_OK : ERR_NO_MEMORY;
}

enum err continuous_definition_salvage(struct slice key, struct slice value,
                                       struct continuous_definition **out)
{
    if (key.size < 2 || !continuous_definition_is_kind(key.data[0]) ||
        !is_topic_name(slice_make(key.data + 1, key.size - 1)))
        return ERR_CORRUPT;
    struct continuous_definition *definition = definition_new();
    struct json_node *root;
    struct arena scratch;
    if (!definition)
        return ERR_NO_MEMORY;
    arena_init(&scratch, 0);
    enum err err = json_parse(value, JSON_TREE_VERBATIM, &scratch, &root);
    if (err != ERR_NO_MEMORY)
        err = root_salvage(key, err ? NULL : root, definition);
    arena_deinit(&scratch);
    if (err)
        continuous_definition_free(definition);
    else
        *out = definition;
    return err;
}

void continuous_definition_free(struct continuous_definition *definition)
{
    if (definition)
        arena_deinit(&definition->arena);
    free(definition);
}

static enum err progress_decode(const struct json_node *root, size_t input_count,
                                struct continuous_progress *out)
{
    const struct json_node *topics = json_get(root, "topics");
    struct continuous_progress progress = {.counts = {.records_in = json_get_int(root, "in"),
                                                      .records_out = json_get_int(root, "out"),
                                                      .dead_letters = json_get_int(root, "dead"),
                                                      .skipped = json_get_int(root, "skipped"),
                                                      .rounded = json_get_int(root, "rounded")},
                                           .skip_count = json_get_int(root, "skips"),
                                           .batch_id = json_get_int(root, "batch"),
                                           .frontier = json_get_int(root, "frontier")};
    struct uuid *id = progress.topic_ids;
    progress.is_clocked =
        !json_get(root, "frontier") || json_is(json_get(root, "clocked"), JSON_TRUE);
    if (!json_is(topics, JSON_ARRAY) || topics->count != input_count)
        return ERR_CORRUPT;
    for (const struct json_node *topic = topics->first; topic; topic = topic->next)
        if (!json_is(topic, JSON_STRING) || !uuid_from_text(topic->text, id++))
            return ERR_CORRUPT;
    const struct json_node *synced = json_get(root, "synced");
    int64_t *time_ms = progress.synced_ms;
    if (synced && (!json_is(synced, JSON_ARRAY) || synced->count > input_count))
        return ERR_CORRUPT;
    for (const struct json_node *time = synced ? synced->first : NULL; time; time = time->next)
        if (!json_is(time, JSON_NUMBER) || !text_parse_i64(time->text, time_ms) || *time_ms++ < 0)
            return ERR_CORRUPT;
    *out = progress;
    return ERR_OK;
}

enum err continuous_definition_decode_progress(struct slice value, size_t input_count,
                                               struct continuous_progress *out)
{
    struct json_node *root;
    struct arena scratch;
    arena_init(&scratch, 0);
    enum err err = json_parse(value, JSON_TREE_VERBATIM, &scratch, &root);
    if (!err)
        err = progress_decode(root, input_count, out);
    arena_deinit(&scratch);
    return err == ERR_INVALID ? ERR_CORRUPT : err;
}

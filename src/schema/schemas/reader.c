// Copies a schema with its references, and parses the copy.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/reader.h"

#include <stdlib.h>

#include "schema/schemas/candidate.h"

struct schemas_reader {
    struct arena arena;
    struct schemas_source source;
    struct schemas_parsed *parsed;
    bool is_of_topic;
};

enum err schemas_reader_copy_source(struct schemas_source *source, struct arena *arena)
{
    struct schemas_import *imports =
        arena_alloc_array(arena, source->import_count, sizeof(*imports));
    source->text = arena_copy(arena, source->text);
    if (!imports || !source->text.data)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < source->import_count; i++) {
        imports[i] = source->imports[i];
        imports[i].name = arena_copy(arena, source->imports[i].name);
        imports[i].text = arena_copy(arena, source->imports[i].text);
        if (!imports[i].name.data || !imports[i].text.data)
            return ERR_NO_MEMORY;
    }
    source->imports = imports;
    return ERR_OK;
}

/* Copies the schema, which may be deleted later, and parses it. */
static enum err reader_fill(struct schemas_reader *reader, const struct schemas_state *state,
                            const struct schemas_schema *schema)
{
    struct arena *arena = &reader->arena;
    struct schemas_source *source = &reader->source;
    *source = (struct schemas_source){.type = schema->type, .seed = state->seed};
    enum err err = schemas_candidate_imports(state, schema->references, arena, source, NULL);
    source->text = schema->text;
    if (!err)
        err = schemas_reader_copy_source(source, arena);
    return err ? err : schemas_parsed_create(source, true, arena, &reader->parsed, NULL);
}

static const struct schemas_schema *schema_of(const struct schemas_context *context,
                                              const struct schemas_decode_id *id)
{
    return id->number < 0 ? map_get(&context->guids, slice_make(id->guid, sizeof(id->guid)))
                          : map_get_u64(&context->ids, (uint64_t)id->number);
}

static bool is_of_topic(const struct schemas_state *state, const struct schemas_schema *schema,
                        const struct schemas_reader_find *find)
{
    struct text name;
    struct slice context = schema->context->name;
    text_init(&name);
    if (!slice_equal_text(context, "."))
        text_add_format(&name, ":%.*s:", (int)context.size, (const char *)context.data);
    text_add(&name, find->topic);
    text_add_text(&name, find->is_key ? "-key" : "-value");
    const struct schemas_subject *subject =
        name.failed ? NULL : schemas_state_subject(state, text_slice(&name));
    text_deinit(&name);
    for (size_t i = 0; subject && i < subject->count; i++)
        if (subject->versions[i].schema == schema)
            return true;
    return false;
}

/* Prefers a version of the topic's subject, then the default context. Returns NULL if no context
 * has the id, or if equally ranked contexts have different schemas for it. */
static const struct schemas_schema *schema_choose(const struct schemas_state *state,
                                                  const struct schemas_reader_find *find,
                                                  bool *out_is_of_topic)
{
    const struct schemas_schema *best = NULL;
    const struct schemas_context *context;
    int best_rank = -1;
    bool is_ambiguous = false;
    size_t position = 0;
    while ((context = map_next(&state->contexts, &position)) != NULL) {
        const struct schemas_schema *schema = schema_of(context, &find->id);
        if (!schema)
            continue;
        bool is_own = is_of_topic(state, schema, find);
        int rank = 2 * is_own + slice_equal_text(context->name, ".");
        if (rank > best_rank) {
            *out_is_of_topic = is_own;
            best = schema;
            best_rank = rank;
            is_ambiguous = false;
        } else if (rank == best_rank) {
            is_ambiguous |= memcmp(best->guid, schema->guid, sizeof(schema->guid)) != 0;
        }
    }
    return is_ambiguous ? NULL : best;
}

static const struct schemas_schema *version_choose(const struct schemas_state *state,
                                                   struct schemas_reader_find *find)
{
    const struct schemas_subject *subject = schemas_state_subject(state, find->subject);
    if (!subject)
        return NULL;
    const struct schemas_version *version = find->version
                                                ? schemas_state_version(subject, find->version)
                                                : schemas_state_latest(subject);
    if (!version || version->is_deleted)
        return NULL;
    find->id.number = version->schema->id;
    find->version = version->number;
    return version->schema;
}

static void find_run(struct schemas_job *job, struct schemas_state *state)
{
    struct schemas_reader_find *find = CONTAINER_OF(job, struct schemas_reader_find, job);
    bool is_own = false;
    const struct schemas_schema *schema =
        find->subject.data ? version_choose(state, find) : schema_choose(state, find, &is_own);
    struct schemas_reader *reader = schema ? calloc(1, sizeof(*reader)) : NULL;
    find->has_failed = schema && !reader;
    if (!reader)
        return;
    arena_init(&reader->arena, 0);
    reader->is_of_topic = find->subject.data ? is_of_topic(state, schema, find) : is_own;
    enum err err = reader_fill(reader, state, schema);
    find->has_failed = err == ERR_NO_MEMORY;
    if (!err)
        find->reader = reader;
    else
        schemas_reader_free(reader);
}

static void find_done(struct schemas_job *job, int status, struct slice body)
{
    struct schemas_reader_find *find = CONTAINER_OF(job, struct schemas_reader_find, job);
    find->done(find, find->reader);
}

void schemas_reader_find(struct schemas *schemas, struct schemas_reader_find *find)
{
    find->job = (struct schemas_job){.run = find_run, .done = find_done};
    find->reader = NULL;
    find->has_failed = true; /* until the job has run */
    schemas_serve(schemas, &find->job);
}

struct schemas_reader *schemas_reader_new(enum schemas_type type, struct slice text)
{
    struct schemas_reader *reader = calloc(1, sizeof(*reader));
    if (!reader)
        return NULL;
    arena_init(&reader->arena, 0);
    reader->is_of_topic = true;
    reader->source =
        (struct schemas_source){.type = type, .text = arena_copy(&reader->arena, text)};
    if (reader->source.text.data && schemas_parsed_create(&reader->source, true, &reader->arena,
                                                          &reader->parsed, NULL) == ERR_OK)
        return reader;
    schemas_reader_free(reader);
    return NULL;
}

size_t schemas_reader_size(const struct schemas_reader *reader)
{
    return sizeof(*reader) + reader->arena.size_total;
}

const struct schemas_parsed *schemas_reader_parsed(const struct schemas_reader *reader)
{
    return reader->parsed;
}

const struct schemas_source *schemas_reader_source(const struct schemas_reader *reader)
{
    return &reader->source;
}

bool schemas_reader_read(const struct schemas_reader *reader,
                         const struct schemas_decode_input *input, struct text *out)
{
    return schemas_parsed_decode(reader->parsed, input, out) && !out->failed;
}

bool schemas_reader_is_of_topic(const struct schemas_reader *reader)
{
    return reader->is_of_topic;
}

void schemas_reader_free(struct schemas_reader *reader)
{
    if (!reader)
        return;
    arena_deinit(&reader->arena);
    free(reader);
}

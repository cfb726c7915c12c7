// Masks single records and batches, for tests and fuzz targets.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/json/json.h"
#include "lib/record/build.h"
#include "schema/mask/rewrite.h"

#define MASK_FIXTURE_SIZE_MAX ((size_t)16 << 20)
/* The framing of schema id 1, the only one that the fixture knows. */
#define MASK_FIXTURE_ID "\0\0\0\0\1"

struct mask_fixture {
    struct arena arena;
    struct mask_definition definition;
    struct mask_rewriter *rewriter;
    enum schemas_type type;
    const char *schema;
    struct codec_output input;
    struct mask_rewrite run;
};

/* `members` is the JSON of the definition after its topic. "others" defaults to "keep". */
static inline void mask_fixture_init(struct mask_fixture *f, const char *members)
{
    struct text json = {0};
    *f = (struct mask_fixture){.run.size_max = SIZE_MAX};
    text_add_format(&json, "{\"topic\":\"t\",%s%s}", members,
                    strstr(members, "\"others\"") ? "" : ",\"others\":\"keep\"");
    CHECK(mask_definition_parse(text_slice(&json), &f->arena, &f->definition, NULL) == ERR_OK);
    text_deinit(&json);
    f->rewriter = mask_rewrite_new(&f->definition, SLICE_LITERAL("Jefe"));
    CHECK(f->rewriter);
    codec_output_init(&f->input, MASK_FIXTURE_SIZE_MAX);
    codec_output_init(&f->run.out, MASK_FIXTURE_SIZE_MAX);
}

static inline void mask_fixture_deinit(struct mask_fixture *f)
{
    mask_rewrite_free(f->rewriter);
    codec_output_deinit(&f->input);
    codec_output_deinit(&f->run.out);
    arena_deinit(&f->arena);
}

/* Masks f->input into f->run.out. */
static inline enum err mask_fixture_run(struct mask_fixture *f)
{
    enum err err;
    f->run.batches = slice_make(f->input.data, f->input.size);
    f->run.out.size = 0;
    while ((err = mask_rewrite(f->rewriter, &f->run)) == ERR_AGAIN) {
        bool is_known = f->schema && f->run.wanted.id.number == 1;
        struct schemas_reader *reader =
            is_known ? schemas_reader_new(f->type, slice_text(f->schema)) : NULL;
        CHECK(reader || !is_known);
        CHECK(mask_rewrite_add_schema(f->rewriter, &f->run.wanted, reader) == ERR_OK);
    }
    return err;
}

/* Returns false if the record is omitted. The result is valid until the next run. */
static inline bool mask_fixture_record(struct mask_fixture *f, const struct build_record *record,
                                       struct record *out)
{
    struct build build;
    f->input.size = 0;
    build_init(&build, MASK_FIXTURE_SIZE_MAX);
    CHECK(build_add(&build, record) == ERR_OK && build_finish(&build, &f->input) == ERR_OK);
    build_deinit(&build);
    CHECK(mask_fixture_run(f) == ERR_OK);
    struct slice records =
        slice_make(f->run.out.data + BATCH_HEADER_SIZE, f->run.out.size - BATCH_HEADER_SIZE);
    CHECK(records.size == 0 || record_next(&(struct slice){records.data, records.size}, out) == 0);
    return records.size > 0;
}

/* Masks a payload, with framing if the fixture has a schema. Returns the masked payload, or a null
 * slice if the record is omitted. */
static inline struct slice mask_fixture_payload(struct mask_fixture *f, struct slice payload)
{
    struct slice framing = f->schema ? SLICE_LITERAL(MASK_FIXTURE_ID) : SLICE_LITERAL("");
    struct text value = {0};
    struct record out;
    text_add(&value, framing);
    text_add(&value, payload);
    bool is_kept =
        mask_fixture_record(f, &(struct build_record){.value = text_slice(&value)}, &out);
    text_deinit(&value);
    if (!is_kept)
        return SLICE_NULL;
    CHECK(out.value.size >= framing.size && !memcmp(out.value.data, framing.data, framing.size));
    return slice_make(out.value.data + framing.size, out.value.size - framing.size);
}

/* Returns a payload as JSON in the arena, or a null slice if it does not match the schema. */
static inline struct slice mask_fixture_decode(struct mask_fixture *f, struct slice payload)
{
    if (!f->schema)
        return arena_copy(&f->arena, payload);
    struct schemas_reader *reader = schemas_reader_new(f->type, slice_text(f->schema));
    struct text json = {0};
    bool is_read =
        schemas_reader_read(reader, &(struct schemas_decode_input){.payload = payload}, &json);
    struct slice result = is_read ? arena_copy(&f->arena, text_slice(&json)) : SLICE_NULL;
    text_deinit(&json);
    schemas_reader_free(reader);
    return result;
}

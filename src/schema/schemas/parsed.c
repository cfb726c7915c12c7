// Dispatches each operation to the code for the schema's type.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/parsed.h"

#include "schema/schemas/avro.h"
#include "schema/schemas/decode.h"
#include "schema/schemas/encode.h"
#include "schema/schemas/jsonschema.h"
#include "schema/schemas/protobuf.h"

/* Limits on the memory and the work of encoding one value. */
#define ENCODE_MEMORY_MAX     ((size_t)512 << 20)
#define ENCODE_STEPS_BASE     1000000
#define ENCODE_STEPS_PER_BYTE 50

struct schemas_parsed {
    enum schemas_type type;
    union {
        struct schemas_avro avro;
        struct schemas_jsonschema json;
        struct schemas_protobuf protobuf;
    };
};

static const char *const NAMES[] = {
    [SCHEMAS_AVRO] = "AVRO", [SCHEMAS_JSON] = "JSON", [SCHEMAS_PROTOBUF] = "PROTOBUF"};

const char *schemas_parsed_type_name(enum schemas_type type)
{
    return NAMES[type];
}

bool schemas_parsed_type_read(struct slice name, enum schemas_type *out)
{
    for (size_t i = 0; i < COUNT_OF(NAMES); i++)
        if (slice_equal_text(name, NAMES[i])) {
            *out = (enum schemas_type)i;
            return true;
        }
    return false;
}

enum err schemas_parsed_refuse(struct diag *diag, const char *message, struct slice name)
{
    const char *place = strchr(message, '%');
    int before = (int)(place ? (size_t)(place - message) : strlen(message));
    int size = (int)(place && name.size < 200 ? name.size : 200);
    diag_set(diag, "%.*s%.*s%s", before, message, place ? size : 0,
             name.data ? (const char *)name.data : "", place ? place + 1 : "");
    return ERR_INVALID;
}

enum err schemas_parsed_create(const struct schemas_source *source, bool is_lenient,
                               struct arena *arena, struct schemas_parsed **out, struct diag *diag)
{
    struct schemas_parsed *parsed = arena_alloc_array(arena, 1, sizeof(*parsed));
    enum err err = ERR_NO_MEMORY;
    if (!parsed)
        return err;
    parsed->type = source->type;
    switch (source->type) {
    case SCHEMAS_JSON:
        err = schemas_jsonschema_parse(source, is_lenient, arena, &parsed->json, diag);
        break;
    case SCHEMAS_PROTOBUF:
        err = schemas_protobuf_parse(source, is_lenient, arena, &parsed->protobuf, diag);
        break;
    default:
        err = schemas_avro_parse(source, is_lenient, arena, &parsed->avro, diag);
    }
    if (!err)
        *out = parsed;
    return err;
}

const struct schemas_avro *schemas_parsed_avro(const struct schemas_parsed *parsed)
{
    return parsed->type == SCHEMAS_AVRO ? &parsed->avro : NULL;
}

const struct schemas_jsonschema *schemas_parsed_json(const struct schemas_parsed *parsed)
{
    return parsed->type == SCHEMAS_JSON ? &parsed->json : NULL;
}

const struct schemas_protobuf *schemas_parsed_protobuf(const struct schemas_parsed *parsed)
{
    return parsed->type == SCHEMAS_PROTOBUF ? &parsed->protobuf : NULL;
}

void schemas_parsed_write(const struct schemas_parsed *parsed, enum schemas_form form,
                          struct arena *arena, struct text *out)
{
    switch (parsed->type) {
    case SCHEMAS_JSON:
        schemas_jsonschema_write(&parsed->json, form, arena, out);
        return;
    case SCHEMAS_PROTOBUF:
        schemas_protobuf_write(&parsed->protobuf, form, arena, out);
        return;
    default:
        schemas_avro_write(&parsed->avro, form, arena, out);
    }
}

void schemas_parsed_compare(const struct schemas_parsed *reader,
                            const struct schemas_parsed *writer, bool allows_properties,
                            struct schemas_diffs *diffs)
{
    switch (reader->type) {
    case SCHEMAS_JSON:
        schemas_jsonschema_compare(&reader->json, &writer->json, allows_properties, diffs);
        return;
    case SCHEMAS_PROTOBUF:
        schemas_protobuf_compare(&reader->protobuf, &writer->protobuf, diffs);
        return;
    default:
        schemas_avro_compare(&reader->avro, &writer->avro, diffs);
    }
}

bool schemas_parsed_decode(const struct schemas_parsed *parsed,
                           const struct schemas_decode_input *input, struct text *out)
{
    switch (parsed->type) {
    case SCHEMAS_JSON:
        text_add(out, input->payload);
        return true;
    case SCHEMAS_PROTOBUF:
        return schemas_protobuf_decode(&parsed->protobuf, input, out);
    default:
        return schemas_avro_decode(&parsed->avro, input, out);
    }
}

static bool serialize(const struct schemas_parsed *parsed, const struct schemas_encode_input *input,
                      struct schemas_encoder *encoder, const struct json_node *value)
{
    switch (parsed->type) {
    case SCHEMAS_JSON:
        return schemas_jsonschema_serialize(&parsed->json, encoder, value);
    case SCHEMAS_PROTOBUF:
        return schemas_protobuf_serialize(&parsed->protobuf, input->message, encoder, value);
    default:
        return schemas_avro_serialize(&parsed->avro, encoder, value);
    }
}

/* Whether the text begins like an object or an array. */
static bool is_nested(struct slice text)
{
    size_t at = 0;
    while (at < text.size && text.data[at] <= ' ')
        at++;
    return at < text.size && memchr("{[", text.data[at], 2);
}

bool schemas_parsed_encode(const struct schemas_parsed *parsed,
                           const struct schemas_encode_input *input, struct text *out,
                           struct diag *diag)
{
    struct schemas_encoder encoder = {
        .out = out,
        .diag = diag,
        .steps_left = ENCODE_STEPS_BASE + ENCODE_STEPS_PER_BYTE * input->json.size,
        .has_cells = input->has_cells,
        .decimal_mark = input->decimal_mark,
    };
    const struct json_node bare = {.kind = JSON_STRING, .text = input->json};
    struct json_node *value;
    uint8_t head[5] = {0};
    be32_put(head + 1, (uint32_t)input->id);
    text_add(out, slice_make(head, sizeof(head)));
    size_t start = out->size;
    arena_init(&encoder.arena, ENCODE_MEMORY_MAX);
    bool is_text = text_is_utf8(input->json);
    bool is_json = is_text && !json_parse(input->json, JSON_TREE_UNIQUE, &encoder.arena, &value);
    /* A cell such as 123 is text, if the schema accepts text. */
    is_json &= !input->has_cells || (is_json && value->kind == JSON_OBJECT);
    bool is_encoded = is_json && serialize(parsed, input, &encoder, value);
    bool is_delimited = (is_json && value->kind == JSON_STRING) || is_nested(input->json);
    if (!is_json)
        diag_set(diag, is_text ? "the text is not valid JSON" : "the text is not valid UTF-8");
    if (!is_encoded && is_text && !is_delimited) {
        out->size = start;
        encoder.diag = input->has_cells ? diag : NULL;
        is_encoded = serialize(parsed, input, &encoder, &bare);
    }
    if (encoder.doubt.text[0]) {
        diag_set(diag, "%s", encoder.doubt.text);
        is_encoded = false;
    }
    if (encoder.steps_left == 0 || out->failed)
        diag_set(diag, "the value is too large or too complex to encode");
    text_deinit(&encoder.path);
    arena_deinit(&encoder.arena);
    return is_encoded && encoder.steps_left > 0 && !out->failed;
}

// Dispatches each operation to the code for the schema's type.
// SPDX-License-Identifier: Apache-2.0
#include "service/schemas/parsed.h"

#include "service/schemas/avro.h"
#include "service/schemas/decode.h"
#include "service/schemas/jsonschema.h"
#include "service/schemas/protobuf.h"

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

struct slice schemas_parsed_without_bom(struct slice text)
{
    bool has_mark = text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0;
    return has_mark ? slice_make(text.data + 3, text.size - 3) : text;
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

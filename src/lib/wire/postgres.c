// Frames, reads and writes the messages of PostgreSQL's protocol.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/postgres.h"

#include "lib/wire/postgres_value.h"
#include "lib/wire/reader.h"

/* The codes that take the place of the version in a startup packet. */
#define CODE_CANCEL 80877102
#define CODE_TLS    80877103
#define CODE_GSS    80877104

/* --- framing ---------------------------------------------------------------------------------- */

/* The length counts itself, but not the type_size bytes before it. */
static enum err frame_at(struct slice input, size_t type_size, size_t size_max,
                         struct wire_postgres_frame *out)
{
    size_t head_size = type_size + 4;
    *out = (struct wire_postgres_frame){.size = head_size};
    if (input.size < head_size)
        return ERR_AGAIN;
    out->type = type_size > 0 ? input.data[0] : 0;
    out->size = type_size + be32_get(input.data + type_size);
    if (out->size < head_size)
        return ERR_INVALID;
    if (out->size > size_max)
        return ERR_TOO_LARGE;
    if (input.size < out->size)
        return ERR_AGAIN;
    out->body = slice_make(input.data + head_size, out->size - head_size);
    return ERR_OK;
}

enum err wire_postgres_frame(struct slice input, size_t size_max, struct wire_postgres_frame *out)
{
    return frame_at(input, 1, size_max, out);
}

enum err wire_postgres_frame_startup(struct slice input, struct wire_postgres_frame *out)
{
    return frame_at(input, 0, WIRE_POSTGRES_STARTUP_SIZE_MAX, out);
}

/* --- reading ---------------------------------------------------------------------------------- */

static struct slice read_bytes(struct wire_reader *r, size_t size)
{
    const uint8_t *data = wire_reader_take(r, size);
    return r->error ? SLICE_NULL : slice_make(data, size);
}

static struct slice read_string(struct wire_reader *r)
{
    const uint8_t *end = wire_reader_left(r) > 0 ? memchr(r->at, 0, wire_reader_left(r)) : NULL;
    if (!end) {
        wire_reader_fail(r, ERR_TRUNCATED);
        return SLICE_NULL;
    }
    struct slice text = slice_make(r->at, (size_t)(end - r->at));
    r->at = end + 1;
    return text;
}

static struct slice read_value(struct wire_reader *r)
{
    uint32_t size = wire_reader_uint32(r);
    return size == UINT32_MAX ? SLICE_NULL : read_bytes(r, size);
}

static struct slice rest_of(const struct wire_reader *r)
{
    return slice_make(r->at, wire_reader_left(r));
}

static bool is_whole(const struct wire_reader *r)
{
    return !r->error && wire_reader_left(r) == 0;
}

enum err wire_postgres_read_startup(struct slice body, struct wire_postgres_startup *out)
{
    struct wire_reader r;
    wire_reader_init(&r, body, NULL);
    uint32_t code = wire_reader_uint32(&r);
    *out = (struct wire_postgres_startup){.minor = (uint16_t)code, .parameters = rest_of(&r)};
    if (code == CODE_CANCEL) {
        out->request = WIRE_POSTGRES_CANCEL;
        out->id = wire_reader_uint32(&r);
        out->secret = wire_reader_uint32(&r);
    } else if (code == CODE_TLS || code == CODE_GSS) {
        out->request = code == CODE_TLS ? WIRE_POSTGRES_TLS : WIRE_POSTGRES_GSS;
    } else if (code >> 16 == 3) {
        while (read_string(&r).size > 0)
            (void)read_string(&r);
    } else if (!r.error) {
        return ERR_UNSUPPORTED;
    }
    return is_whole(&r) ? ERR_OK : ERR_INVALID;
}

bool wire_postgres_next_parameter(struct slice *rest, struct slice *out_name,
                                  struct slice *out_value)
{
    struct wire_reader r;
    wire_reader_init(&r, *rest, NULL);
    *out_name = read_string(&r);
    *out_value = read_string(&r);
    *rest = rest_of(&r);
    return !r.error && out_name->size > 0;
}

bool wire_postgres_read_sasl(struct slice body, struct slice *out_mechanism,
                             struct slice *out_response)
{
    struct wire_reader r;
    wire_reader_init(&r, body, NULL);
    *out_mechanism = read_string(&r);
    *out_response = read_value(&r);
    return is_whole(&r) && out_response->data;
}

bool wire_postgres_read_password(struct slice body, struct slice *out)
{
    struct wire_reader r;
    wire_reader_init(&r, body, NULL);
    *out = read_string(&r);
    return is_whole(&r);
}

static struct slice read_formats(struct wire_reader *r)
{
    struct slice formats = read_bytes(r, (size_t)wire_reader_uint16(r) * 2);
    for (size_t at = 0; at < formats.size; at += 2)
        if (be16_get(formats.data + at) > 1)
            wire_reader_fail(r, ERR_INVALID);
    return formats;
}

static void read_bind(struct wire_reader *r, struct wire_postgres_message *out)
{
    out->portal = read_string(r);
    out->statement = read_string(r);
    out->formats = read_formats(r);
    out->value_count = wire_reader_uint16(r);
    out->values = rest_of(r);
    for (size_t i = 0; i < out->value_count && !r->error; i++)
        (void)read_value(r);
    out->values.size -= wire_reader_left(r);
    out->result_formats = read_formats(r);
    if (!wire_postgres_formats_fit(out->formats, out->value_count))
        wire_reader_fail(r, ERR_INVALID);
}

static void read_target(struct wire_reader *r, struct wire_postgres_message *out)
{
    int8_t kind = wire_reader_int8(r);
    if (kind == 'S')
        out->statement = read_string(r);
    else if (kind == 'P')
        out->portal = read_string(r);
    else
        wire_reader_fail(r, ERR_INVALID);
}

enum err wire_postgres_read(const struct wire_postgres_frame *frame,
                            struct wire_postgres_message *out)
{
    struct wire_reader r;
    wire_reader_init(&r, frame->body, NULL);
    *out = (struct wire_postgres_message){.type = frame->type};
    switch (frame->type) {
    case 'Q':
        out->sql = read_string(&r);
        break;
    case 'P':
        out->statement = read_string(&r);
        out->sql = read_string(&r);
        out->types = read_bytes(&r, (size_t)wire_reader_uint16(&r) * 4);
        break;
    case 'B':
        read_bind(&r, out);
        break;
    case 'D':
    case 'C':
        read_target(&r, out);
        break;
    case 'E':
        out->portal = read_string(&r);
        out->row_limit = wire_reader_uint32(&r);
        if (out->row_limit > INT32_MAX)
            out->row_limit = 0;
        break;
    case 'S':
    case 'H':
    case 'X':
        break;
    case 'F': /* the bodies of a function call and of COPY's messages are not needed */
    case 'd':
    case 'c':
    case 'f':
        return ERR_OK;
    default:
        return ERR_UNSUPPORTED;
    }
    return is_whole(&r) ? ERR_OK : ERR_INVALID;
}

struct slice wire_postgres_next_value(struct slice *rest)
{
    struct wire_reader r;
    wire_reader_init(&r, *rest, NULL);
    struct slice value = read_value(&r);
    CHECK(!r.error);
    *rest = rest_of(&r);
    return value;
}

bool wire_postgres_formats_fit(struct slice formats, size_t count)
{
    return formats.size <= 2 || formats.size == 2 * count;
}

bool wire_postgres_is_binary(struct slice formats, size_t index)
{
    size_t at = formats.size == 2 ? 0 : 2 * index;
    return at < formats.size && be16_get(formats.data + at) == 1;
}

/* --- writing ---------------------------------------------------------------------------------- */

void wire_postgres_add_int16(struct text *out, uint16_t number)
{
    uint8_t bytes[2];
    be16_put(bytes, number);
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

void wire_postgres_add_int32(struct text *out, uint32_t number)
{
    uint8_t bytes[4];
    be32_put(bytes, number);
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

void wire_postgres_add_int64(struct text *out, uint64_t number)
{
    uint8_t bytes[8];
    be64_put(bytes, number);
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

size_t wire_postgres_begin_value(struct text *out)
{
    size_t at = out->size;
    wire_postgres_add_int32(out, 0);
    return at;
}

size_t wire_postgres_begin(struct text *out, uint8_t type)
{
    text_add(out, slice_make(&type, 1));
    return wire_postgres_begin_value(out);
}

static void set_length(struct text *out, size_t at, size_t length)
{
    out->failed |= length > INT32_MAX;
    if (!out->failed)
        be32_put(out->data + at, (uint32_t)length);
}

void wire_postgres_end(struct text *out, size_t at)
{
    set_length(out, at, out->size - at);
}

void wire_postgres_end_value(struct text *out, size_t at)
{
    set_length(out, at, out->size - at - 4);
}

void wire_postgres_add_string(struct text *out, struct slice text)
{
    if (text.size > 0)
        text_add(out, slice_make(text.data, strnlen((const char *)text.data, text.size)));
    text_add(out, slice_make("", 1));
}

void wire_postgres_add_value(struct text *out, struct slice value)
{
    wire_postgres_add_int32(out, value.data ? (uint32_t)value.size : UINT32_MAX);
    text_add(out, slice_or_empty(value));
}

void wire_postgres_add(struct text *out, uint8_t type, struct slice body)
{
    size_t at = wire_postgres_begin(out, type);
    text_add(out, slice_or_empty(body));
    wire_postgres_end(out, at);
}

void wire_postgres_add_column(struct text *out, const struct wire_postgres_column *column)
{
    const struct wire_postgres_type_info *info = wire_postgres_value_type(column->type);
    wire_postgres_add_string(out, column->name);
    wire_postgres_add_int32(out, 0); /* the table and the column's number in it */
    wire_postgres_add_int16(out, 0);
    wire_postgres_add_int32(out, column->type);
    wire_postgres_add_int16(out, (uint16_t)(info ? info->size : -1));
    wire_postgres_add_int32(out, (uint32_t)column->modifier);
    wire_postgres_add_int16(out, column->is_binary);
}

bool wire_postgres_next_column(struct slice *rest, struct wire_postgres_column *out)
{
    struct wire_reader r;
    wire_reader_init(&r, *rest, NULL);
    out->name = read_string(&r);
    (void)wire_reader_take(&r, 6);
    out->type = wire_reader_uint32(&r);
    (void)wire_reader_int16(&r);
    out->modifier = wire_reader_int32(&r);
    out->is_binary = wire_reader_int16(&r) == 1;
    *rest = rest_of(&r);
    return !r.error;
}

/* A message may have been cut within a character, and drivers refuse invalid UTF-8. */
static void add_field(struct text *out, const char *code, const char *value)
{
    struct slice text = slice_text(value);
    text_add_text(out, code);
    for (size_t at = 0; at < text.size;) {
        size_t start = at;
        bool is_valid = text_utf8_next(text, &at) >= 0;
        text_add(out, is_valid ? slice_make(text.data + start, at - start) : SLICE_LITERAL("?"));
    }
    text_add(out, slice_make("", 1));
}

void wire_postgres_add_report(struct text *out, const struct wire_postgres_report *report)
{
    bool is_error =
        strcmp(report->severity, "ERROR") == 0 || strcmp(report->severity, "FATAL") == 0;
    size_t at = wire_postgres_begin(out, is_error ? 'E' : 'N');
    add_field(out, "S", report->severity);
    add_field(out, "V", report->severity);
    add_field(out, "C", report->code);
    add_field(out, "M", report->message);
    if (report->position > 0) {
        text_add_format(out, "P%zu", report->position);
        text_add(out, slice_make("", 1));
    }
    if (report->routine)
        add_field(out, "R", report->routine);
    text_add(out, slice_make("", 1));
    wire_postgres_end(out, at);
}

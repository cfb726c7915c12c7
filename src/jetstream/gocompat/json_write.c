// Writes and compares structs, using the same tables as the parser.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/json.h"
#include "jetstream/gocompat/json_read.h"

/* Go's omitempty. */
static bool is_zero(const struct jetstream_json_field *field, const uint8_t *from)
{
    const void *value = from + field->offset;
    switch (field->kind) {
    case JETSTREAM_JSON_TEXT:
        return ((const struct slice *)value)->size == 0;
    case JETSTREAM_JSON_BOOL:
    case JETSTREAM_JSON_OBJECT:
    case JETSTREAM_JSON_ANY:
        return !*(const bool *)value;
    case JETSTREAM_JSON_CHOICE:
        return *(const int *)value == 0;
    case JETSTREAM_JSON_TIME:
        return !*(const bool *)(from + field->more);
    case JETSTREAM_JSON_TEXTS:
    case JETSTREAM_JSON_INTS:
    case JETSTREAM_JSON_PAIRS:
    case JETSTREAM_JSON_LIST:
    case JETSTREAM_JSON_ONE:
        return *(const size_t *)(from + field->more) == 0;
    default:
        return *(const int64_t *)value == 0;
    }
}

static void write_object(struct json_writer *w, const char *key,
                         const struct jetstream_json_object *object, const void *from);

/* Writes a member that has a count: an array, a map, or a list of at most one object. */
static void write_items(struct json_writer *w, const struct jetstream_json_field *field,
                        const uint8_t *from)
{
    size_t count = *(const size_t *)(from + field->more);
    const void *items = *(const void *const *)(from + field->offset);
    if (field->kind == JETSTREAM_JSON_ONE) {
        if (count > 0)
            write_object(w, field->name, field->object, items);
        return;
    }
    if (field->kind == JETSTREAM_JSON_PAIRS)
        json_object(w, field->name);
    else
        json_array(w, field->name);
    for (size_t i = 0; i < count; i++) {
        if (field->kind == JETSTREAM_JSON_TEXTS) {
            json_string(w, NULL, ((const struct slice *)items)[i]);
        } else if (field->kind == JETSTREAM_JSON_INTS) {
            json_int(w, NULL, ((const int64_t *)items)[i]);
        } else if (field->kind == JETSTREAM_JSON_LIST) {
            write_object(w, NULL, field->object, (const uint8_t *)items + i * field->object->size);
        } else {
            json_key_string(w, ((const struct jetstream_pair *)items)[i].name);
            json_string(w, NULL, ((const struct jetstream_pair *)items)[i].value);
        }
    }
    json_end(w);
}

static void write_member(struct json_writer *w, const struct jetstream_json_field *field,
                         const uint8_t *from)
{
    const void *value = from + field->offset;
    const struct jetstream_json_choice *choice = field->choices;
    switch (field->kind) {
    case JETSTREAM_JSON_TEXT:
        json_string(w, field->name, *(const struct slice *)value);
        break;
    case JETSTREAM_JSON_BOOL:
    case JETSTREAM_JSON_ANY:
        json_bool(w, field->name, *(const bool *)value);
        break;
    case JETSTREAM_JSON_CHOICE:
        while (choice->raw && choice->value != *(const int *)value)
            choice++;
        CHECK(choice->raw);
        json_raw(w, field->name, slice_text(choice->raw));
        break;
    case JETSTREAM_JSON_TIME:
        jetstream_json_time(w, field->name, *(const int64_t *)value);
        break;
    case JETSTREAM_JSON_TEXTS:
    case JETSTREAM_JSON_INTS:
    case JETSTREAM_JSON_PAIRS:
    case JETSTREAM_JSON_LIST:
    case JETSTREAM_JSON_ONE:
        write_items(w, field, from);
        break;
    case JETSTREAM_JSON_OBJECT:
        write_object(w, field->name, field->object, from);
        break;
    case JETSTREAM_JSON_UINT:
        json_uint(w, field->name, *(const uint64_t *)value);
        break;
    default:
        json_int(w, field->name, *(const int64_t *)value);
        break;
    }
}

static void write_object(struct json_writer *w, const char *key,
                         const struct jetstream_json_object *object, const void *from)
{
    json_object(w, key);
    for (size_t i = 0; i < object->count; i++)
        if (!object->fields[i].omits_zero || !is_zero(&object->fields[i], from))
            write_member(w, &object->fields[i], from);
    json_end(w);
}

void jetstream_json_write(const struct jetstream_json_object *object, const void *from,
                          struct text *out)
{
    write_object(JSON_WRITER(out, JSON_GO), NULL, object, from);
}

static bool equal_array(const struct jetstream_json_field *field, const uint8_t *a,
                        const uint8_t *b)
{
    size_t count = *(const size_t *)(a + field->more);
    const void *left = *(const void *const *)(a + field->offset);
    const void *right = *(const void *const *)(b + field->offset);
    if (count != *(const size_t *)(b + field->more))
        return false;
    if (field->kind == JETSTREAM_JSON_INTS)
        return count == 0 || memcmp(left, right, count * sizeof(int64_t)) == 0;
    /* A pair is two slices. */
    if (field->kind == JETSTREAM_JSON_PAIRS)
        count *= 2;
    for (size_t i = 0; i < count; i++) {
        if (!slice_equal(((const struct slice *)left)[i], ((const struct slice *)right)[i]))
            return false;
    }
    return true;
}

_Static_assert(sizeof(struct jetstream_pair) == 2 * sizeof(struct slice), "compared as slices");

static bool equal_list(const struct jetstream_json_field *field, const uint8_t *a, const uint8_t *b)
{
    size_t count = *(const size_t *)(a + field->more);
    size_t size = field->object->size;
    const uint8_t *left = *(const uint8_t *const *)(a + field->offset);
    const uint8_t *right = *(const uint8_t *const *)(b + field->offset);
    if (count != *(const size_t *)(b + field->more))
        return false;
    for (size_t i = 0; i < count; i++)
        if (!jetstream_json_equal(field->object, left + i * size, right + i * size))
            return false;
    return true;
}

static bool equal_value(const struct jetstream_json_field *field, const uint8_t *a,
                        const uint8_t *b)
{
    const void *left = a + field->offset;
    const void *right = b + field->offset;
    switch (field->kind) {
    case JETSTREAM_JSON_TEXT:
        return slice_equal(*(const struct slice *)left, *(const struct slice *)right);
    case JETSTREAM_JSON_BOOL:
    case JETSTREAM_JSON_ANY:
        return *(const bool *)left == *(const bool *)right;
    case JETSTREAM_JSON_CHOICE:
        return *(const int *)left == *(const int *)right;
    case JETSTREAM_JSON_TEXTS:
    case JETSTREAM_JSON_INTS:
    case JETSTREAM_JSON_PAIRS:
        return equal_array(field, a, b);
    case JETSTREAM_JSON_LIST:
    case JETSTREAM_JSON_ONE:
        return equal_list(field, a, b);
    case JETSTREAM_JSON_OBJECT:
        return *(const bool *)left == *(const bool *)right &&
               jetstream_json_equal(field->object, a, b);
    case JETSTREAM_JSON_TIME:
        if (*(const bool *)(a + field->more) != *(const bool *)(b + field->more))
            return false;
        return !*(const bool *)(a + field->more) ||
               *(const int64_t *)left == *(const int64_t *)right;
    default:
        return *(const int64_t *)left == *(const int64_t *)right;
    }
}

bool jetstream_json_equal(const struct jetstream_json_object *object, const void *a, const void *b)
{
    for (size_t i = 0; i < object->count; i++) {
        if (!equal_value(&object->fields[i], a, b))
            return false;
    }
    return true;
}

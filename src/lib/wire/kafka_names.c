// Walks a message using its tables of name fields.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/kafka_names.h"

static bool value_walk(const struct kafka_name *field, void *value, int8_t type,
                       struct wire_kafka_names_visit *visit)
{
    if (field->inner)
        return wire_kafka_names_walk(field->inner, value, visit);
    struct slice *name = value;
    return !name->data || visit->fn(visit, field->kind, type, name);
}

/* The members have many pointer types, so they are read and written as bytes. */
static void *pointer_get(const uint8_t *at)
{
    void *pointer;
    memcpy(&pointer, at, sizeof(pointer));
    return pointer;
}

static void pointer_set(uint8_t *at, const void *pointer)
{
    memcpy(at, &pointer, sizeof(pointer));
}

static void array_walk(const struct kafka_name *field, uint8_t *message,
                       struct wire_kafka_names_visit *visit)
{
    size_t size = field->inner ? field->inner->size : sizeof(struct slice);
    size_t count, kept = 0;
    const uint8_t *from = pointer_get(message + field->offset);
    memcpy(&count, message + field->count_offset, sizeof(count));
    if (count == 0)
        return;
    uint8_t *to = arena_alloc(visit->arena, count * size);
    if (!to) {
        visit->has_failed = true;
        return;
    }
    for (size_t i = 0; i < count; i++) {
        memcpy(to + kept * size, from + i * size, size);
        kept += value_walk(field, to + kept * size, 0, visit);
    }
    pointer_set(message + field->offset, to);
    memcpy(message + field->count_offset, &kept, sizeof(kept));
}

/* Walks a nullable struct. */
static void pointer_walk(const struct kafka_name *field, uint8_t *message,
                         struct wire_kafka_names_visit *visit)
{
    const void *from = pointer_get(message + field->offset);
    void *to = from ? arena_alloc(visit->arena, field->inner->size) : NULL;
    visit->has_failed |= from && !to;
    if (!to)
        return;
    memcpy(to, from, field->inner->size);
    pointer_set(message + field->offset,
                wire_kafka_names_walk(field->inner, to, visit) ? to : NULL);
}

bool wire_kafka_names_walk(const struct kafka_names *names, void *message,
                           struct wire_kafka_names_visit *visit)
{
    uint8_t *bytes = message;
    bool is_seen = true;
    for (size_t i = 0; i < names->count; i++) {
        const struct kafka_name *field = &names->fields[i];
        int8_t type = field->kind == KAFKA_NAME_RESOURCE ? (int8_t)bytes[field->type_offset] : 0;
        if (field->count_offset)
            array_walk(field, bytes, visit);
        else if (field->is_pointer)
            pointer_walk(field, bytes, visit);
        else
            is_seen &= value_walk(field, bytes + field->offset, type, visit);
    }
    return is_seen;
}

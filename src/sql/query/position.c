// Writes and parses the position of a subscription.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/position.h"

#include <inttypes.h>

void query_position_add(struct text *out, const struct query_source *source)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&source->topic->id, id);
    text_add_format(out, "%s.%" PRId64, id, source->looked_ms);
    for (uint32_t i = 0; i < source->topic->partition_count; i++)
        text_add_format(out, ".%" PRId64, source->spans[i].high);
}

/* Takes a point and a number. */
static bool take_number(struct slice *rest, int64_t *out)
{
    if (rest->size == 0 || rest->data[0] != '.')
        return false;
    const uint8_t *end = memchr(rest->data + 1, '.', rest->size - 1);
    size_t size = end ? (size_t)(end - rest->data) : rest->size;
    struct slice digits = slice_make(rest->data + 1, size - 1);
    *rest = slice_make(rest->data + size, rest->size - size);
    return text_parse_i64(digits, out) && *out >= 0;
}

static bool refuse(struct diag *diag, const char *reason)
{
    diag_set(diag, "%s", reason);
    return false;
}

bool query_position_apply(struct slice text, struct query_source *source, struct diag *diag)
{
    static const char malformed[] = "The value of after is not the _position of a progress row.";
    static const char ahead[] = "The position is beyond the end of the topic.";
    struct uuid id;
    int64_t time_ms = 0;
    if (text.size < UUID_TEXT_SIZE || !uuid_from_text(slice_make(text.data, UUID_TEXT_SIZE), &id))
        return refuse(diag, malformed);
    struct slice rest = slice_make(text.data + UUID_TEXT_SIZE, text.size - UUID_TEXT_SIZE);
    if (!take_number(&rest, &time_ms) || rest.size == 0)
        return refuse(diag, malformed);
    if (!uuid_equal(&id, &source->topic->id))
        return refuse(diag, "The position belongs to another topic, or the topic was created "
                            "again. " QUERY_SOURCE_BEGIN_AGAIN);
    source->looked_ms = MIN(source->looked_ms, time_ms);
    for (uint32_t i = 0; i < source->topic->partition_count; i++) {
        int64_t offset = 0; /* of a partition that was added later */
        if (rest.size > 0 && !take_number(&rest, &offset))
            return refuse(diag, malformed);
        if (offset > source->spans[i].high)
            return refuse(diag, ahead);
        source->spans[i].high = offset;
    }
    return rest.size == 0 || refuse(diag, ahead);
}

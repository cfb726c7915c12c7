// Encodes and decodes partition and name sets as in the records of Kafka's internal topics.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/parts_codec.h"

#include <stdlib.h>

void membership_parts_codec_put_names(struct form_out *w, const struct group_names *names)
{
    form_put_count(w, names->count + 1);
    for (size_t i = 0; i < names->count; i++)
        form_put_text(w, names->items[i]);
}

size_t membership_parts_codec_topic_end(const struct group_parts *parts, size_t first)
{
    size_t next = first + 1;
    while (next < parts->count && uuid_equal(&parts->items[next].topic, &parts->items[first].topic))
        next++;
    return next;
}

void membership_parts_codec_put_indexes(struct form_out *w, const struct group_parts *parts,
                                        size_t first, size_t end)
{
    form_put_count(w, end - first + 1);
    for (; first < end; first++)
        form_put_i32(w, parts->items[first].index);
}

void membership_parts_codec_put_topic_count(struct form_out *w, const struct group_parts *parts)
{
    size_t topics = 0;
    for (size_t i = 0; i < parts->count; i = membership_parts_codec_topic_end(parts, i))
        topics++;
    form_put_count(w, topics + 1);
}

void membership_parts_codec_put_parts(struct form_out *w, const struct group_parts *parts)
{
    membership_parts_codec_put_topic_count(w, parts);
    for (size_t i = 0; i < parts->count;) {
        size_t end = membership_parts_codec_topic_end(parts, i);
        form_put(w, parts->items[i].topic.bytes, sizeof(parts->items[i].topic.bytes));
        membership_parts_codec_put_indexes(w, parts, i, end);
        form_put_count(w, 0);
        i = end;
    }
}

enum err membership_parts_codec_take_names(struct form_in *r, struct budget *budget,
                                           struct group_names *own)
{
    size_t count = form_take_count(r, 1);
    struct slice *names = reallocarray(NULL, count + 1, sizeof(*names));
    if (!names)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        names[i] = form_take_text(r, false);
    enum err err = r->err ? r->err : membership_parts_names(budget, own, names, count);
    free(names);
    return err;
}

/* Returns the number of partitions, and stores them in out unless it is NULL. */
static size_t parts_walk(struct form_in *r, struct group_parts *out)
{
    size_t total = 0;
    size_t topics = form_take_count(r, sizeof(struct uuid) + 2);
    for (size_t i = 0; i < topics && !r->err; i++) {
        const uint8_t *id = form_take(r, sizeof(struct uuid));
        size_t count = form_take_count(r, 4);
        for (size_t j = 0; j < count && !r->err; j++) {
            int32_t index = form_take_i32(r);
            if (out && id) {
                memcpy(out->items[out->count].topic.bytes, id, sizeof(struct uuid));
                out->items[out->count++].index = index;
            }
        }
        total += count;
        form_take_tags(r, 0, 0);
    }
    return total;
}

enum err membership_parts_codec_take_parts(struct form_in *r, struct budget *budget,
                                           struct group_parts *own)
{
    struct form_in ahead = *r;
    size_t room = parts_walk(&ahead, NULL);
    struct group_parts parts;
    if (ahead.err)
        return ahead.err;
    enum err err = membership_parts_room(budget, room, &parts);
    if (err)
        return err;
    parts_walk(r, &parts);
    membership_parts_sort(&parts);
    err = r->err ? r->err : membership_parts_set(budget, own, &parts);
    membership_parts_free(budget, &parts, room);
    return err;
}

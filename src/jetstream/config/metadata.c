// Adds the server's keys to metadata, and removes them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/metadata.h"

#include <stdlib.h>

#define LEVEL    "_nats.level"
#define REQUIRED "_nats.req.level"
#define VERSION  "_nats.ver"

#define TEXT_OF_(value) #value
#define TEXT_OF(value)  TEXT_OF_(value)

static bool is_own(struct slice name)
{
    return slice_equal_text(name, LEVEL) || slice_equal_text(name, REQUIRED) ||
           slice_equal_text(name, VERSION);
}

void jetstream_metadata_strip(struct jetstream_metadata_list *list)
{
    size_t left = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (!is_own(list->pairs[i].name))
            list->pairs[left++] = list->pairs[i];
    }
    list->count = left;
}

size_t jetstream_metadata_size(const struct jetstream_metadata_list *list)
{
    size_t size = strlen(REQUIRED "0");
    for (size_t i = 0; i < list->count; i++)
        size += list->pairs[i].name.size + list->pairs[i].value.size;
    return size;
}

bool jetstream_metadata_extend(struct jetstream_metadata_list *list,
                               enum jetstream_metadata metadata, const char *level)
{
    const struct jetstream_pair own[] = {
        {SLICE_LITERAL(LEVEL), SLICE_LITERAL(TEXT_OF(JETSTREAM_METADATA_LEVEL))},
        {SLICE_LITERAL(REQUIRED), slice_text(level)},
        {SLICE_LITERAL(VERSION), SLICE_LITERAL(JETSTREAM_METADATA_VERSION)},
    };
    size_t first = metadata == JETSTREAM_METADATA_REQUIRED ? 1 : 0;
    size_t end = metadata == JETSTREAM_METADATA_REQUIRED ? 2 : COUNT_OF(own);
    size_t count = 0;
    struct jetstream_pair *pairs = calloc(list->count + COUNT_OF(own), sizeof(*pairs));
    if (!pairs)
        return false;
    for (size_t i = 0; i < list->count; i++) {
        while (first < end && slice_compare(own[first].name, list->pairs[i].name) < 0)
            pairs[count++] = own[first++];
        pairs[count++] = list->pairs[i];
    }
    while (first < end)
        pairs[count++] = own[first++];
    *list = (struct jetstream_metadata_list){pairs, count};
    return true;
}

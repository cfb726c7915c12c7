// Makes the filter of a reader, which also matches the entries of damaged messages.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/index/filter.h"
#include "jetstream/index/lost.h"

struct jetstream_filter *jetstream_filter_new(struct jetstream_index *index,
                                              const struct slice *filters, size_t count)
{
    if (count == 0 || jetstream_lost_last(index) == 0)
        return jetstream_filter_new_exact(index, filters, count);
    struct slice *all = calloc(count + 1, sizeof(*all));
    if (!all)
        return NULL;
    memcpy(all, filters, count * sizeof(*all));
    all[count] = SLICE_LITERAL(JETSTREAM_LOST_SUBJECT);
    struct jetstream_filter *filter = jetstream_filter_new_exact(index, all, count + 1);
    free(all);
    return filter;
}

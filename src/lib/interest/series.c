// Caches one match for a whole series of subjects, such as the replies to one client.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/endian.h"
#include "lib/base/subject.h"
#include "lib/interest/state.h"

#define EACH_BYTE UINT64_C(0x0101010101010101)

/* Returns a word with 1 in each byte that is a dot in the input. */
static uint64_t dots(uint64_t bytes)
{
    uint64_t others = bytes ^ '.' * EACH_BYTE, low = 0x7f * EACH_BYTE;
    return (~(((others & low) + low) | others) >> 7) & EACH_BYTE;
}

/* Loads the last 1 to 7 bytes of the subject as an integer. */
static uint64_t last_bytes(struct slice subject, size_t size)
{
    uint64_t bytes = 0;
    if (subject.size >= 8)
        return le64_get(subject.data + subject.size - 8) >> (8 - size) * 8;
    for (size_t i = 1; i <= size; i++)
        bytes = bytes << 8 | subject.data[subject.size - i];
    return bytes;
}

/* Returns whether the subject has exactly count tokens from start, all non-empty. */
static bool has_tokens(struct slice subject, size_t start, uint32_t count)
{
    const uint8_t *at = subject.data + start, *end = subject.data + subject.size;
    uint64_t before = 1; /* the previous byte was a dot */
    for (; end - at >= 8; at += 8) {
        uint64_t now = dots(le64_get(at));
        if (now & (now << 8 | before))
            return false;
        count -= (uint32_t)(now * EACH_BYTE >> 56);
        before = now >> 56;
    }
    uint64_t rest = at == end ? 0 : dots(last_bytes(subject, (size_t)(end - at)));
    return !(rest & (rest << 8 | before)) && count - (rest * EACH_BYTE >> 56) == 1 &&
           end[-1] != '.';
}

static bool fits(const struct interest *interest, const struct interest_series *series,
                 struct slice subject)
{
    size_t size = series->start_size;
    bool is_whole = series->token_count == 0;
    return series->is_used && series->changes == interest->cache.changes &&
           (is_whole ? subject.size == size : subject.size > size) &&
           slice_equal_short(slice_make(subject.data, size), slice_make(series->start, size)) &&
           (is_whole || has_tokens(subject, size, series->token_count));
}

struct interest_box *interest_series_get(struct interest *interest, struct slice subject)
{
    for (uint32_t i = 0; i < INTEREST_SERIES_COUNT; i++) {
        uint32_t index = (interest->series_last + i) % INTEREST_SERIES_COUNT;
        if (!fits(interest, &interest->series[index], subject))
            continue;
        interest->series_last = index;
        return interest->series[index].box;
    }
    return NULL;
}

size_t interest_series_start_size(const struct interest *interest,
                                  const struct interest_match *match)
{
    const struct interest_series *series = &interest->series[interest->series_last];
    return series->is_used && series->token_count == 1 && &series->box->match == match
               ? series->start_size
               : 0;
}

struct interest_box *interest_series_put(struct interest *interest, struct slice subject,
                                         size_t size)
{
    const struct interest_token *tokens =
        (const struct interest_token *)(const void *)interest->tokens.data;
    size_t depth = MIN((size_t)interest->depth, interest->tokens.count);
    size_t start_size = depth == interest->tokens.count
                            ? subject.size
                            : (size_t)(tokens[depth].text.data - subject.data);
    if (start_size > INTEREST_SERIES_SIZE_MAX)
        return NULL;
    struct interest_series *series =
        &interest->series[interest->series_hand++ % INTEREST_SERIES_COUNT];
    series->is_used = false;
    series->box = interest_cache_box(series->box, size);
    if (!series->box)
        return NULL;
    memcpy(series->start, subject.data, start_size);
    series->start_size = (uint32_t)start_size;
    series->token_count = (uint32_t)(interest->tokens.count - depth);
    series->changes = interest->cache.changes;
    series->is_used = true;
    return series->box;
}

void interest_series_deinit(struct interest *interest)
{
    for (uint32_t i = 0; i < INTEREST_SERIES_COUNT; i++)
        interest_cache_drop_box(interest->series[i].box);
}

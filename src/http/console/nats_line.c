// Splits the line of a NATS message into its words.
// SPDX-License-Identifier: Apache-2.0
#include "http/console/nats_line.h"

#define WORDS_MAX 6

bool console_nats_line_parse(struct slice line, struct console_nats_line *out)
{
    struct slice words[WORDS_MAX] = {{0}};
    size_t count = 0, number_count = line.size > 0 && line.data[0] == 'H' ? 2 : 1;
    for (size_t at = 0; at < line.size && count < WORDS_MAX; count++) {
        const uint8_t *blank = memchr(line.data + at, ' ', line.size - at);
        words[count] =
            slice_make(line.data + at, blank ? (size_t)(blank - line.data) - at : line.size - at);
        at += words[count].size + 1;
    }
    *out = (struct console_nats_line){.subject = words[1],
                                      .reply = count > 3 + number_count ? words[3] : SLICE_NULL};
    return count >= 3 + number_count && text_parse_u64(words[count - 1], &out->size) &&
           (number_count == 1 || text_parse_u64(words[count - 2], &out->header_size)) &&
           out->header_size <= out->size;
}

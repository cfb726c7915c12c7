// The line that precedes a message from a NATS server.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

struct console_nats_line {
    struct slice subject;
    struct slice reply; /* null if there is none */
    uint64_t header_size;
    uint64_t size; /* includes the header */
};

/* Parses "MSG subject sid [reply] size" or "HMSG subject sid [reply] header_size size". */
bool console_nats_line_parse(struct slice line, struct console_nats_line *out);

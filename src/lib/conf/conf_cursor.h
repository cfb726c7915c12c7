// A place in configuration text that moves forwards, and the strings found there.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf.h"

struct conf_cursor {
    struct conf_cursor *outer; /* of the file that includes this one */
    const char *file;
    struct slice bytes;
    size_t at;
    size_t line_at; /* where the current line begins */
    uint32_t line;
};

void conf_cursor_init(struct conf_cursor *cursor, const char *file, struct slice bytes,
                      struct conf_cursor *outer);
/* The byte here, or -1 at the end. */
int conf_cursor_peek(const struct conf_cursor *cursor);
/* Moves by count bytes, of which all must be there. */
void conf_cursor_advance(struct conf_cursor *cursor, size_t count);
/* Whether text stands here. */
bool conf_cursor_sees(const struct conf_cursor *cursor, const char *text);
struct conf_place conf_cursor_place(const struct conf_cursor *cursor);
/* Spaces, tabs and carriage returns. */
void conf_cursor_skip_spaces(struct conf_cursor *cursor);
/* Also newlines. */
void conf_cursor_skip_lines(struct conf_cursor *cursor);
/* Also comments. */
void conf_cursor_skip_blank(struct conf_cursor *cursor);

/* The string here: quoted either way, or bare up to white space or one of ends. The result lies in
 * arena and ends with a NUL byte. ERR_INVALID with words in diag, or ERR_NO_MEMORY. */
enum err conf_cursor_string(struct conf_cursor *cursor, const char *ends, struct arena *arena,
                            struct slice *out, struct diag *diag);
/* The raw text between '(' here and the next line that is ')' alone. Errors as above. */
enum err conf_cursor_block(struct conf_cursor *cursor, struct arena *arena, struct slice *out,
                           struct diag *diag);

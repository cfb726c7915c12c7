// Reads lines from the terminal with libedit, and adds a history file and completion.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

enum cli_editor_limit {
    CLI_EDITOR_HISTORY_MAX = 1000, /* lines */
    CLI_EDITOR_LINE_SIZE_MAX = 65536,
};

struct cli_editor {
    char **words; /* candidates for Tab completion */
    size_t word_count;
    struct editline *libedit;
    struct history *history;
    const char *prompt;
    char *path; /* history file; NULL if the history is not saved */
    /* Called with the line before Tab completion, and may add candidates. May be NULL. */
    void (*on_tab)(void *arg, struct slice line);
    void *arg;
};

/* name is the name of the history file in the user's state directory. Sets LC_CTYPE to UTF-8. */
void cli_editor_open(struct cli_editor *editor, const char *name);
void cli_editor_close(struct cli_editor *editor);
/* Adds a completion candidate. A candidate in double quotes also matches without the quotes. */
void cli_editor_add_word(struct cli_editor *editor, struct slice word);
/* Reads a line into line, replacing its contents. Returns false at the end of input. A line
 * over the limit is reported on stderr and read as empty. */
bool cli_editor_read(struct cli_editor *editor, const char *prompt, struct text *line);
/* Completes the last word of text. out receives the common prefix of the matching candidates, or
 * the only match followed by a space; *out_start receives the start of the word. Returns the number
 * of matches. */
size_t cli_editor_complete(const struct cli_editor *editor, struct slice text, size_t *out_start,
                           struct text *out);

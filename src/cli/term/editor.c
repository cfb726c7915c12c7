// Configures libedit, and implements the history file and completion.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/editor.h"

#include <ctype.h>
#include <histedit.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

#include "cli/term/cli.h"
#include "cli/term/escape.h"

/* --- history ---------------------------------------------------------------------------------- */

static void history_add(struct cli_editor *editor, const char *line)
{
    HistEvent event;
    if (*line && history(editor->history, &event, H_ENTER, line) < 0)
        cli_out_of_memory();
}

/* Returns ~/.local/state/leat/NAME, following the XDG rules, and creates the directories. */
static char *history_path(const char *name)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    struct text path;
    text_init(&path);
    if (state && state[0] == '/')
        text_add_format(&path, "%s/leat", state);
    else if (home && home[0] == '/')
        text_add_format(&path, "%s/.local/state/leat", home);
    else
        return NULL;
    for (size_t i = 1; !path.failed && i <= path.size; i++)
        if (path.data[i] == '/' || i == path.size) {
            path.data[i] = 0;
            (void)mkdir(path.data, 0700);
            path.data[i] = i == path.size ? 0 : '/';
        }
    text_add_format(&path, "/%s", name);
    if (path.failed)
        cli_out_of_memory();
    return path.data;
}

/* The file has one plain line per entry. libedit's own format would escape spaces. */
static void history_load(struct cli_editor *editor)
{
    char *line = NULL;
    size_t capacity = 0;
    FILE *file = editor->path ? fopen(editor->path, "re") : NULL;
    if (!file)
        return;
    while (getline(&line, &capacity, file) > 0) {
        line[strcspn(line, "\n")] = 0;
        /* libedit cannot scroll past a history line that is not valid UTF-8. */
        if (text_is_utf8(slice_text(line)))
            history_add(editor, line);
    }
    free(line);
    (void)fclose(file);
}

static void history_save(const struct cli_editor *editor)
{
    HistEvent event;
    mode_t previous = umask(077); /* queries may contain secrets */
    FILE *file = editor->path ? fopen(editor->path, "we") : NULL;
    (void)umask(previous);
    if (!file)
        return;
    for (int step = H_LAST; history(editor->history, &event, step) == 0; step = H_PREV)
        (void)fprintf(file, "%s\n", event.str);
    (void)fclose(file);
}

/* --- completion ------------------------------------------------------------------------------- */

void cli_editor_add_word(struct cli_editor *editor, struct slice word)
{
    size_t count = editor->word_count;
    for (size_t i = 0; i < count; i++)
        if (slice_equal_text(word, editor->words[i]))
            return;
    if ((count & (count - 1)) == 0)
        editor->words = reallocarray(editor->words, count ? count * 2 : 1, sizeof(char *));
    char *copy = strndup((const char *)word.data, word.size);
    if (!editor->words || !copy)
        cli_out_of_memory();
    editor->words[editor->word_count++] = copy;
}

static bool is_word_byte(uint8_t byte)
{
    return isalnum(byte) || byte == '_' || byte == '.' || byte == '"' || byte >= 0x80;
}

static bool begins(const char *word, struct slice start, bool is_exact)
{
    if (word[0] == '"' && start.data[0] != '"')
        word++;
    return is_exact ? strncmp(word, (const char *)start.data, start.size) == 0
                    : strncasecmp(word, (const char *)start.data, start.size) == 0;
}

/* Case-sensitive matches win: "ord" completes to orders rather than ORDER BY, and "sel" to SELECT
 * only if nothing else matches. */
static bool has_exact(const struct cli_editor *editor, struct slice start)
{
    for (size_t i = 0; i < editor->word_count; i++)
        if (begins(editor->words[i], start, true))
            return true;
    return false;
}

size_t cli_editor_complete(const struct cli_editor *editor, struct slice text, size_t *out_start,
                           struct text *out)
{
    size_t start = text.size, count = 0, common = 0;
    const char *first = NULL;
    while (start > 0 && is_word_byte(text.data[start - 1]))
        start--;
    struct slice word = slice_make(text.data + start, text.size - start);
    *out_start = start;
    bool is_exact = has_exact(editor, word);
    text_clear(out);
    for (size_t i = 0; i < editor->word_count && word.size > 0; i++) {
        const char *other = editor->words[i];
        if (!begins(other, word, is_exact))
            continue;
        if (count++ == 0) {
            first = other;
            common = strlen(first);
        }
        size_t same = 0;
        while (same < common && tolower((uint8_t)first[same]) == tolower((uint8_t)other[same]))
            same++;
        common = same;
    }
    if (count == 1 || common > word.size)
        text_add(out, slice_make(first, common));
    else
        text_add(out, word);
    if (count == 1)
        text_add_text(out, " ");
    return count;
}

static void print_matches(const struct cli_editor *editor, struct slice word)
{
    bool is_exact = has_exact(editor, word);
    struct text list;
    text_init(&list);
    text_add_text(&list, "\n");
    for (size_t i = 0; i < editor->word_count; i++)
        if (begins(editor->words[i], word, is_exact)) {
            cli_escape_add(&list, slice_text(editor->words[i]), CLI_ESCAPE_WORD);
            text_add_text(&list, "  ");
        }
    text_add_text(&list, "\n");
    (void)cli_write(text_slice(&list));
    text_deinit(&list);
}

/* --- libedit ---------------------------------------------------------------------------------- */

static struct cli_editor *editor_of(EditLine *libedit)
{
    void *editor = NULL;
    (void)el_get(libedit, EL_CLIENTDATA, &editor);
    return editor;
}

static const char *prompt_of(EditLine *libedit)
{
    return editor_of(libedit)->prompt;
}

static unsigned char complete(EditLine *libedit, wint_t key)
{
    struct cli_editor *editor = editor_of(libedit);
    const LineInfo *line = el_line(libedit);
    struct slice typed = slice_make(line->buffer, (size_t)(line->cursor - line->buffer));
    struct text text;
    size_t start;
    text_init(&text);
    if (editor->on_tab)
        editor->on_tab(editor->arg,
                       slice_make(typed.data, (size_t)(line->lastchar - line->buffer)));
    size_t count = cli_editor_complete(editor, typed, &start, &text);
    struct slice word = slice_make(typed.data + start, typed.size - start);
    /* The common prefix may end inside a character, which libedit cannot insert. */
    while (count > 1 && text.size > word.size && !text_is_utf8(text_slice(&text)))
        text.data[--text.size] = 0;
    if (text.failed)
        cli_out_of_memory();
    bool is_stuck = count > 1 && text.size == word.size;
    if (is_stuck) {
        print_matches(editor, word);
    } else if (count > 0 && text_is_utf8(text_slice(&text))) {
        for (size_t at = 0; at < word.size; el_deletestr(libedit, 1))
            (void)text_utf8_next(word, &at);
        (void)el_insertstr(libedit, text.data);
    }
    text_deinit(&text);
    return is_stuck ? CC_REDISPLAY : CC_REFRESH;
}

static void ignore_key(EditLine *libedit, const char *prefix, int number, const char *suffix)
{
    char key[16];
    (void)snprintf(key, sizeof(key), "%s%d%s", prefix, number, suffix);
    (void)el_set(libedit, EL_BIND, key, "ed-ignore", NULL);
}

static void bind_keys(EditLine *libedit)
{
    static const char *const keys[][2] = {
        {"^I", "complete"},           {"^C", "em-kill-line"},
        {"^U", "vi-kill-line-prev"},  {"^W", "ed-delete-prev-word"},
        {"^R", "em-inc-search-prev"}, {"\\e[3~", "ed-delete-next-char"},
        {"\\e[1~", "ed-move-to-beg"}, {"\\e[7~", "ed-move-to-beg"},
        {"\\e[4~", "ed-move-to-end"}, {"\\e[8~", "ed-move-to-end"},
        {"\\e[1;5D", "ed-prev-word"}, {"\\e[1;5C", "em-next-word"},
    };
    (void)el_set(libedit, EL_EDITOR, "emacs");
    /* el_set() would leak copies of the two strings. */
    (void)el_wset(libedit, EL_ADDFN, L"complete", L"Complete a name", complete);
    for (size_t i = 0; i < COUNT_OF(keys); i++)
        (void)el_set(libedit, EL_BIND, keys[i][0], keys[i][1], NULL);
    /* libedit would insert the end of an unbound sequence: Insert, PageUp, PageDown, the function
     * keys and the brackets of a paste. */
    for (int number = 2; number <= 24; number++)
        if (number == 2 || number == 5 || number == 6 || number >= 11)
            ignore_key(libedit, "\\e[", number, "~");
    ignore_key(libedit, "\\e[", 200, "~");
    ignore_key(libedit, "\\e[", 201, "~");
    /* Alt-x would open libedit's own prompt, and a large repeat count would block the editor. */
    (void)el_set(libedit, EL_BIND, "\\ex", "ed-ignore", NULL);
    for (int digit = 0; digit <= 9; digit++)
        ignore_key(libedit, "\\e", digit, "");
    /* While a line is edited, Ctrl-C is a key and not a signal. */
    (void)el_set(libedit, EL_SETTY, "-d", "-isig", "-ixon", NULL);
}

void cli_editor_open(struct cli_editor *editor, const char *name)
{
    HistEvent event;
    /* Queries are UTF-8 in every locale, and libedit drops input that LC_CTYPE cannot decode. */
    if (!setlocale(LC_CTYPE, "C.UTF-8"))
        (void)setlocale(LC_CTYPE, "");
    *editor = (struct cli_editor){
        .libedit = el_init("leat", stdin, stdout, stderr),
        .history = history_init(),
        .path = history_path(name),
    };
    if (!editor->libedit || !editor->history)
        cli_out_of_memory();
    (void)history(editor->history, &event, H_SETSIZE, CLI_EDITOR_HISTORY_MAX);
    (void)history(editor->history, &event, H_SETUNIQUE, 1);
    history_load(editor);
    (void)el_set(editor->libedit, EL_CLIENTDATA, editor);
    (void)el_set(editor->libedit, EL_PROMPT, prompt_of);
    (void)el_set(editor->libedit, EL_HIST, history, editor->history);
    (void)el_set(editor->libedit, EL_SIGNAL, 1);
    bind_keys(editor->libedit);
}

void cli_editor_close(struct cli_editor *editor)
{
    if (editor->libedit) {
        el_end(editor->libedit);
        history_end(editor->history);
    }
    for (size_t i = 0; i < editor->word_count; i++)
        free(editor->words[i]);
    free(editor->words);
    free(editor->path);
}

bool cli_editor_read(struct cli_editor *editor, const char *prompt, struct text *line)
{
    int size;
    editor->prompt = prompt;
    /* el_gets() enters raw mode only after the prompt, which is too late for a fast Ctrl-C. */
    (void)el_set(editor->libedit, EL_PREP_TERM, 1);
    const char *typed = el_gets(editor->libedit, &size);
    text_clear(line);
    if (!typed) {
        (void)cli_write(SLICE_LITERAL("\n"));
        return false;
    }
    struct slice text = slice_text(typed);
    /* libedit saves only 1,024 characters of a line while the user browses the history, and
     * restores the rest as NULs. The beginning alone could be a valid query with another result. */
    if (text.size < (size_t)size) {
        (void)fputs("leat: a part of the line was lost in the editor; enter it again\n", stderr);
        text.size = 0;
    }
    if (text.size > 0 && typed[text.size - 1] == '\n')
        text.size--;
    if (text.size > CLI_EDITOR_LINE_SIZE_MAX) {
        (void)fprintf(stderr, "leat: the line is longer than %d bytes\n", CLI_EDITOR_LINE_SIZE_MAX);
        text.size = 0;
    }
    text_add(line, text);
    if (line->failed)
        cli_out_of_memory();
    if (line->size > 0)
        history_add(editor, line->data);
    history_save(editor); /* Save now, because Ctrl-C during the query ends the program. */
    return true;
}

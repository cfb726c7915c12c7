// Edits a line in place: keys, history, completion.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/editor.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "cli/term/cli.h"
#include "cli/term/escape.h"

enum key {
    KEY_NONE = 256,
    KEY_UP,
    KEY_DOWN,
    KEY_LEFT,
    KEY_RIGHT,
    KEY_HOME,
    KEY_END,
    KEY_DELETE,
    KEY_GONE, /* the terminal was closed */
};

#define CONTROL(letter) ((letter)&0x1f)
#define RUBOUT          127

/* --- string lists ----------------------------------------------------------------------------- */

static char *copy(struct slice text)
{
    char *bytes = malloc(text.size + 1);
    if (!bytes)
        cli_out_of_memory();
    memcpy(bytes, text.data, text.size);
    bytes[text.size] = 0;
    return bytes;
}

static void push(char ***list, size_t *count, struct slice text)
{
    if ((*count & (*count - 1)) == 0) {
        char **grown = reallocarray(*list, *count ? *count * 2 : 1, sizeof(*grown));
        if (!grown)
            cli_out_of_memory();
        *list = grown;
    }
    (*list)[(*count)++] = copy(text);
}

static void list_free(char **list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        free(list[i]);
    free(list);
}

void cli_editor_add_word(struct cli_editor *editor, struct slice word)
{
    for (size_t i = 0; i < editor->word_count; i++)
        if (slice_equal_text(word, editor->words[i]))
            return;
    push(&editor->words, &editor->word_count, word);
}

/* --- history ---------------------------------------------------------------------------------- */

static void history_add(struct cli_editor *editor, struct slice line)
{
    size_t count = editor->line_count;
    if (line.size == 0 || (count > 0 && slice_equal_text(line, editor->lines[count - 1])))
        return;
    push(&editor->lines, &editor->line_count, line);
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

void cli_editor_open(struct cli_editor *editor, const char *name)
{
    char *line = NULL;
    size_t capacity = 0;
    ssize_t size;
    *editor = (struct cli_editor){.path = history_path(name)};
    FILE *file = editor->path ? fopen(editor->path, "re") : NULL;
    while (file && (size = getline(&line, &capacity, file)) > 0)
        history_add(editor, slice_make(line, (size_t)size - (line[size - 1] == '\n')));
    free(line);
    if (file)
        (void)fclose(file);
}

void cli_editor_close(struct cli_editor *editor)
{
    size_t count = editor->line_count;
    mode_t previous = umask(077); /* queries may contain secrets */
    FILE *file = editor->path ? fopen(editor->path, "we") : NULL;
    (void)umask(previous);
    for (size_t i = count > CLI_EDITOR_HISTORY_MAX ? count - CLI_EDITOR_HISTORY_MAX : 0;
         file && i < count; i++)
        (void)fprintf(file, "%s\n", editor->lines[i]);
    if (file)
        (void)fclose(file);
    list_free(editor->words, editor->word_count);
    list_free(editor->lines, editor->line_count);
    free(editor->path);
}

/* --- completion ------------------------------------------------------------------------------- */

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

/* --- the line --------------------------------------------------------------------------------- */

struct session {
    struct cli_editor *editor;
    const char *prompt;
    struct text *line;
    size_t at;      /* byte offset of the cursor */
    size_t history; /* index of the history line shown; line_count for a new line */
};

static void draw(const struct session *session)
{
    struct winsize window = {0};
    struct text out, safe;
    size_t prompt = strlen(session->prompt), first = 0;
    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &window);
    size_t room = window.ws_col > prompt + 10 ? window.ws_col - prompt - 1 : 70;
    struct slice line = text_slice(session->line);
    while (cli_escape_width(slice_make(line.data + first, session->at - first)) > room)
        (void)text_utf8_next(line, &first);
    size_t end = session->at;
    for (size_t next = end; next < line.size; end = next) {
        (void)text_utf8_next(line, &next);
        if (cli_escape_width(slice_make(line.data + first, next - first)) > room)
            break;
    }
    text_init(&out);
    text_init(&safe);
    cli_escape_add(&safe, slice_make(line.data + first, end - first), CLI_ESCAPE_WORD);
    text_add_format(&out, "\r%s%s\x1b[K\r\x1b[%zuC", session->prompt, safe.data ? safe.data : "",
                    prompt + cli_escape_width(slice_make(line.data + first, session->at - first)));
    (void)cli_write(text_slice(&out));
    (void)fflush(stdout);
    text_deinit(&out);
    text_deinit(&safe);
}

static void replace(struct session *session, size_t from, size_t to, struct slice by)
{
    struct text *line = session->line;
    struct slice rest =
        slice_make(copy(slice_make(line->data + to, line->size - to)), line->size - to);
    if (from + by.size + rest.size <= CLI_EDITOR_LINE_SIZE_MAX) {
        line->size = from;
        text_add(line, by);
        text_add(line, rest);
        session->at = from + by.size;
    }
    free((void *)rest.data);
    if (line->failed)
        cli_out_of_memory();
}

static size_t previous(const struct session *session)
{
    size_t at = session->at;
    while (at > 0 && (session->line->data[--at] & 0xc0) == 0x80) {
    }
    return at;
}

static size_t next_char(const struct session *session)
{
    size_t at = session->at;
    if (at < session->line->size)
        (void)text_utf8_next(text_slice(session->line), &at);
    return at;
}

static size_t word_before(const struct session *session)
{
    size_t at = session->at;
    const char *text = session->line->data;
    while (at > 0 && text[at - 1] == ' ')
        at--;
    while (at > 0 && text[at - 1] != ' ')
        at--;
    return at;
}

static void show_history(struct session *session, size_t number)
{
    struct cli_editor *editor = session->editor;
    if (number > editor->line_count)
        return;
    session->history = number;
    replace(session, 0, session->line->size,
            slice_text(number < editor->line_count ? editor->lines[number] : ""));
}

static void complete(struct session *session)
{
    struct cli_editor *editor = session->editor;
    struct text text;
    size_t start;
    text_init(&text);
    if (editor->on_tab)
        editor->on_tab(editor->arg, text_slice(session->line));
    struct slice typed = slice_make(session->line->data, session->at);
    size_t count = cli_editor_complete(editor, typed, &start, &text);
    bool is_stuck = count > 1 && text.size == session->at - start;
    if (is_stuck) {
        struct slice word = slice_make(typed.data + start, typed.size - start);
        bool is_exact = has_exact(editor, word);
        (void)cli_write(SLICE_LITERAL("\r\n"));
        for (size_t i = 0; i < editor->word_count; i++)
            if (begins(editor->words[i], word, is_exact))
                (void)(cli_write(slice_text(editor->words[i])) && cli_write(SLICE_LITERAL("  ")));
        (void)cli_write(SLICE_LITERAL("\r\n"));
    } else if (count > 0) {
        replace(session, start, session->at, text_slice(&text));
    }
    text_deinit(&text);
}

/* --- keys ------------------------------------------------------------------------------------- */

static int read_byte(void)
{
    uint8_t byte;
    ssize_t got;
    do
        got = read(STDIN_FILENO, &byte, 1);
    while (got < 0 && errno == EINTR);
    return got == 1 ? byte : KEY_GONE;
}

static int read_key(void)
{
    static const char letters[] = "ABCDHF";
    static const int arrows[] = {KEY_UP, KEY_DOWN, KEY_RIGHT, KEY_LEFT, KEY_HOME, KEY_END};
    int byte = read_byte();
    if (byte != '\x1b')
        return byte;
    byte = read_byte();
    if (byte != '[' && byte != 'O')
        return KEY_NONE;
    int number = 0;
    while ((byte = read_byte()) >= '0' && byte <= '9')
        number = number % 100 * 10 + byte - '0';
    const char *letter = byte < 256 && byte > 0 ? strchr(letters, byte) : NULL;
    if (letter)
        return arrows[letter - letters];
    if (byte != '~')
        return KEY_NONE;
    return number == 3                  ? KEY_DELETE
           : number == 1 || number == 7 ? KEY_HOME
           : number == 4 || number == 8 ? KEY_END
                                        : KEY_NONE;
}

static void move(struct session *session, int key)
{
    if (key == KEY_LEFT || key == CONTROL('B'))
        session->at = previous(session);
    else if (key == KEY_RIGHT || key == CONTROL('F'))
        session->at = next_char(session);
    else if (key == KEY_HOME || key == CONTROL('A'))
        session->at = 0;
    else if (key == KEY_END || key == CONTROL('E'))
        session->at = session->line->size;
    else if (key == KEY_UP || key == CONTROL('P'))
        show_history(session, session->history - 1);
    else if (key == KEY_DOWN || key == CONTROL('N'))
        show_history(session, session->history + 1);
}

static void change(struct session *session, int key)
{
    const char byte = (char)key;
    if (key == RUBOUT || key == CONTROL('H'))
        replace(session, previous(session), session->at, SLICE_LITERAL(""));
    else if (key == KEY_DELETE || key == CONTROL('D'))
        replace(session, session->at, next_char(session), SLICE_LITERAL(""));
    else if (key == CONTROL('K'))
        replace(session, session->at, session->line->size, SLICE_LITERAL(""));
    else if (key == CONTROL('U'))
        replace(session, 0, session->at, SLICE_LITERAL(""));
    else if (key == CONTROL('W'))
        replace(session, word_before(session), session->at, SLICE_LITERAL(""));
    else if (key == CONTROL('C'))
        replace(session, 0, session->line->size, SLICE_LITERAL(""));
    else if (key == CONTROL('L'))
        (void)cli_write(SLICE_LITERAL("\x1b[H\x1b[2J"));
    else if (key == '\t')
        complete(session);
    else if (key >= ' ' && key < 256)
        replace(session, session->at, session->at, slice_make(&byte, 1));
    else
        move(session, key);
}

bool cli_editor_read(struct cli_editor *editor, const char *prompt, struct text *line)
{
    struct termios cooked, raw;
    struct session session = {
        .editor = editor, .prompt = prompt, .line = line, .history = editor->line_count};
    int key = 0;
    text_clear(line);
    text_add_text(line, "");
    if (tcgetattr(STDIN_FILENO, &cooked) != 0)
        return false;
    raw = cooked;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO | ISIG | IEXTEN);
    raw.c_iflag &= ~(tcflag_t)(IXON | ICRNL);
    (void)tcsetattr(STDIN_FILENO, TCSADRAIN, &raw);
    bool is_done = false, is_eof = false;
    while (!is_done && !is_eof) {
        draw(&session);
        key = read_key();
        is_done = key == '\r' || key == '\n';
        is_eof = key == KEY_GONE || (key == CONTROL('D') && line->size == 0);
        if (!is_done && !is_eof)
            change(&session, key);
    }
    (void)tcsetattr(STDIN_FILENO, TCSADRAIN, &cooked);
    (void)cli_write(SLICE_LITERAL("\n"));
    (void)fflush(stdout);
    history_add(editor, text_slice(line));
    return !is_eof;
}

// Makes log lines: time, level, room, words; one write call a line.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/log.h"

#include <stdarg.h>
#include <stdio.h>

#include "lib/base/date.h"
#include "lib/base/hex.h"
#include "lib/base/text.h"

#define LOG_ESCAPE_SIZE_MAX 16 /* four bytes as \xNN */

static const char *const level_names[] = {"TRACE", "DEBUG", "INFO", "WARN", "ERROR"};

struct line {
    size_t size;
    char bytes[LOG_LINE_SIZE_MAX];
};

static void start(struct line *line, int64_t now_ms, enum log_level level, const char *room)
{
    char time[DATE_TEXT_SIZE];
    int size = snprintf(line->bytes, sizeof(line->bytes) / 2,
                        "%s %s %s: ", date_format_ms(now_ms, time), level_names[level], room);
    CHECK(size > 0 && (size_t)size < sizeof(line->bytes) / 2);
    line->size = (size_t)size;
}

/* Text as it is; control characters and what is no UTF-8 as \n, \t or \xNN. Returns its size. */
static size_t escape(struct slice from, bool plain, char out[LOG_ESCAPE_SIZE_MAX])
{
    if (plain) {
        memcpy(out, from.data, from.size);
        return from.size;
    }
    size_t size = 0;
    for (size_t i = 0; i < from.size; i++) {
        uint8_t byte = from.data[i];
        out[size++] = '\\';
        if (byte == '\n' || byte == '\t' || byte == '\r') {
            out[size++] = (char)(byte == '\n' ? 'n' : byte == '\t' ? 't' : 'r');
            continue;
        }
        out[size++] = 'x';
        size += hex_write(slice_make(&byte, 1), HEX_LOWER, out + size);
    }
    return size;
}

/* What finds no room is left out, and "..." ends the line. */
static void add_escaped(struct line *line, struct slice words, bool is_cut)
{
    const size_t end = LOG_LINE_SIZE_MAX - 1; /* the newline */
    size_t size_fits = line->size;            /* the last place where "..." fits */
    for (size_t position = 0; position < words.size;) {
        size_t begin = position;
        int32_t point = text_utf8_next(words, &position);
        bool plain = point >= 0x20 && (point < 0x7f || point > 0x9f);
        char piece[LOG_ESCAPE_SIZE_MAX];
        size_t size = escape(slice_make(words.data + begin, position - begin), plain, piece);
        if (line->size + size > end) {
            is_cut = true;
            break;
        }
        memcpy(line->bytes + line->size, piece, size);
        line->size += size;
        if (line->size + 3 <= end)
            size_fits = line->size;
    }
    if (is_cut) {
        line->size = size_fits;
        memcpy(line->bytes + line->size, "...", 3);
        line->size += 3;
    }
}

const char *log_level_name(enum log_level level)
{
    CHECK((size_t)level < COUNT_OF(level_names));
    return level_names[level];
}

bool log_level_find(struct slice name, enum log_level *out)
{
    for (size_t i = 0; i < COUNT_OF(level_names); i++) {
        if (!slice_equal_text(name, level_names[i]))
            continue;
        *out = (enum log_level)i;
        return true;
    }
    return false;
}

void log_line(struct logger *logger, enum log_level level, const char *room, const char *format,
              ...)
{
    if (!log_enabled(logger, level))
        return;
    CHECK((size_t)level < COUNT_OF(level_names));
    struct line line;
    start(&line, logger->now_ms(logger), level, room);
    char words[LOG_LINE_SIZE_MAX];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(words, sizeof(words), format, args);
    va_end(args);
    bool is_cut = size >= (int)sizeof(words);
    size_t size_words = size < 0 ? 0 : is_cut ? sizeof(words) - 1 : (size_t)size;
    add_escaped(&line, slice_make(words, size_words), is_cut);
    line.bytes[line.size++] = '\n';
    logger->write(logger, slice_make(line.bytes, line.size));
}

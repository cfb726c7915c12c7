// Splits .proto text into words, numbers, quoted strings and symbols.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/protobuf_scan.h"

static bool is_letter(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static uint8_t at(const struct schemas_protobuf_scan *scan, size_t position)
{
    return position < scan->text.size ? scan->text.data[position] : 0;
}

static void skip_blanks(struct schemas_protobuf_scan *scan)
{
    size_t *position = &scan->position;
    while (*position < scan->text.size) {
        if (at(scan, *position) == '/' && at(scan, *position + 1) == '/') {
            while (*position < scan->text.size && at(scan, *position) != '\n')
                (*position)++;
        } else if (at(scan, *position) == '/' && at(scan, *position + 1) == '*') {
            *position += 2;
            while (*position < scan->text.size &&
                   !(at(scan, *position) == '*' && at(scan, *position + 1) == '/'))
                (*position)++;
            *position += *position < scan->text.size ? 2 : 0;
        } else if (at(scan, *position) <= ' ') {
            (*position)++;
        } else {
            return;
        }
    }
}

static size_t string_end(const struct schemas_protobuf_scan *scan, size_t start)
{
    uint8_t quote = at(scan, start);
    for (size_t i = start + 1; i < scan->text.size && at(scan, i) != '\n'; i++) {
        if (at(scan, i) == quote)
            return i + 1;
        i += at(scan, i) == '\\';
    }
    return 0;
}

void schemas_protobuf_scan_next(struct schemas_protobuf_scan *scan)
{
    skip_blanks(scan);
    size_t start = scan->position;
    size_t end = start + 1;
    uint8_t first = at(scan, start);
    if (start >= scan->text.size) {
        scan->kind = SCHEMAS_PROTOBUF_TOKEN_END;
        scan->token = slice_text("");
        return;
    }
    scan->kind = SCHEMAS_PROTOBUF_TOKEN_SYMBOL;
    if (is_letter(first) || (first == '.' && is_letter(at(scan, end)))) {
        while (is_letter(at(scan, end)) || is_digit(at(scan, end)) ||
               (at(scan, end) == '.' && is_letter(at(scan, end + 1))))
            end++;
        scan->kind = SCHEMAS_PROTOBUF_TOKEN_WORD;
    } else if (is_digit(first) || (first == '.' && is_digit(at(scan, end)))) {
        while (is_letter(at(scan, end)) || is_digit(at(scan, end)) || at(scan, end) == '.' ||
               ((at(scan, end) == '-' || at(scan, end) == '+') &&
                (at(scan, end - 1) == 'e' || at(scan, end - 1) == 'E')))
            end++;
        scan->kind = SCHEMAS_PROTOBUF_TOKEN_NUMBER;
    } else if (first == '"' || first == '\'') {
        end = string_end(scan, start);
        scan->kind = end ? SCHEMAS_PROTOBUF_TOKEN_STRING : SCHEMAS_PROTOBUF_TOKEN_WRONG;
        end = end ? end : start + 1;
    } else if (first >= 0x7f) {
        scan->kind = SCHEMAS_PROTOBUF_TOKEN_WRONG;
    }
    scan->token = slice_make(scan->text.data + start, end - start);
    scan->position = end;
}

bool schemas_protobuf_scan_is(const struct schemas_protobuf_scan *scan, const char *token)
{
    return (scan->kind == SCHEMAS_PROTOBUF_TOKEN_WORD ||
            scan->kind == SCHEMAS_PROTOBUF_TOKEN_SYMBOL) &&
           slice_equal_text(scan->token, token);
}

enum err schemas_protobuf_scan_refuse(const struct schemas_protobuf_scan *scan,
                                      const char *expected, struct diag *diag)
{
    size_t line = 1;
    size_t column = 1;
    size_t end = scan->position - scan->token.size;
    for (size_t i = 0; i < end; i++) {
        column = scan->text.data[i] == '\n' ? 1 : column + 1;
        line += scan->text.data[i] == '\n';
    }
    int size = scan->token.size < 60 ? (int)scan->token.size : 60;
    diag_set(diag, "expected %s at line %zu, column %zu, not '%.*s'", expected, line, column, size,
             (const char *)scan->token.data);
    return ERR_INVALID;
}

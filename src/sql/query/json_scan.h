// The inner loops of the JSON scanner, inline for callers that run them for every record.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#if defined(__SSE2__)
#include <emmintrin.h>
#endif

#include "lib/base/endian.h"
#include "sql/query/json.h"

#define JSON_SCAN_BYTES(byte) (UINT64_C(0x0101010101010101) * (byte))

static inline struct slice query_json_scan_rest_from(const uint8_t *at, const uint8_t *end)
{
    return slice_make(at, (size_t)(end - at));
}

static inline const uint8_t *query_json_scan_skip_blanks(const uint8_t *at, const uint8_t *end)
{
    while (at != end && *at <= ' ' && (*at == ' ' || *at == '\n' || *at == '\r' || *at == '\t'))
        at++;
    return at;
}

/* Sets the high bit in each zero byte of a word. Only the lowest set bit is reliable. */
static inline uint64_t query_json_scan_zeros(uint64_t word)
{
    return (word - JSON_SCAN_BYTES(1)) & ~word & JSON_SCAN_BYTES(0x80);
}

/* Returns the closing quote of a string whose contents start at at, or NULL if it is
 * unterminated. */
static inline const uint8_t *query_json_scan_string_end(const uint8_t *at, const uint8_t *end)
{
#if defined(__SSE2__)
    for (; end - at >= 16; at += 16) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)at);
        unsigned quotes = (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('"')));
        unsigned escapes = (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\')));
        if (escapes & (quotes ^ (quotes - 1))) /* one precedes the first quote */
            break;
        if (quotes)
            return at + __builtin_ctz(quotes);
    }
#endif
    for (;;) {
        while (end - at >= 8) {
            uint64_t word = le64_get(at);
            uint64_t marks = query_json_scan_zeros(word ^ JSON_SCAN_BYTES('"')) |
                             query_json_scan_zeros(word ^ JSON_SCAN_BYTES('\\'));
            if (marks) {
                at += __builtin_ctzll(marks) / 8;
                break;
            }
            at += 8;
        }
        while (at != end && *at != '"' && *at != '\\')
            at++;
        if (at == end)
            return NULL;
        if (*at == '"')
            return at;
        if (end - at < 2)
            return NULL;
        at += 2;
    }
}

/* Returns the position after the bracket that closes the one at at, or NULL if it is missing. */
static inline const uint8_t *query_json_scan_nested_end(const uint8_t *at, const uint8_t *end)
{
    size_t depth = 0;
    for (; at != end; at++) {
        if (*at == '"') {
            at = query_json_scan_string_end(at + 1, end);
            if (!at)
                return NULL;
        } else if (*at == '{' || *at == '[') {
            depth++;
        } else if ((*at == '}' || *at == ']') && --depth == 0) {
            return at + 1;
        }
    }
    return NULL;
}

static inline const uint8_t *query_json_scan_value_end(const uint8_t *at, const uint8_t *end)
{
    if (at == end)
        return NULL;
    if (*at == '"') {
        at = query_json_scan_string_end(at + 1, end);
        return at ? at + 1 : NULL;
    }
    if (*at == '{' || *at == '[')
        return query_json_scan_nested_end(at, end);
    const uint8_t *start = at;
    while (at != end && (unsigned)*at - '0' <= 9)
        at++;
    while (at != end && *at > ' ' && *at != ',' && *at != '}' && *at != ']' && *at != '"')
        at++;
    return at == start || at == end ? NULL : at; /* a number at the end may be truncated */
}

/* The inline implementation of query_json_next(). */
static inline bool query_json_scan_next(struct slice *text, struct query_json_member *out)
{
    const uint8_t *end = text->data + text->size;
    const uint8_t *at = query_json_scan_skip_blanks(text->data, end);
    if (at != end && *at == ',')
        at = query_json_scan_skip_blanks(at + 1, end);
    if (at == end || *at != '"')
        return false;
    const uint8_t *name_end = query_json_scan_string_end(at + 1, end);
    if (!name_end)
        return false;
    struct slice name = query_json_scan_rest_from(at + 1, name_end);
    at = query_json_scan_skip_blanks(name_end + 1, end);
    if (at == end || *at != ':')
        return false;
    at = query_json_scan_skip_blanks(at + 1, end);
    const uint8_t *value = at;
    at = query_json_scan_value_end(at, end);
    if (!at)
        return false;
    *out = (struct query_json_member){name, query_json_scan_rest_from(value, at)};
    *text = query_json_scan_rest_from(at, end);
    return true;
}

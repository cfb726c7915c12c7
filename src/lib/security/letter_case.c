// Applies Unicode's case mappings to UTF-8 text.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/letter_case.h"

#define CAPITAL_SIGMA 0x3a3
#define FINAL_SIGMA   0x3c2

struct mapping {
    bool to_upper;
    int32_t first, last, step;
    int32_t delta;   /* added to get the first code point of the result */
    int32_t more[2]; /* further code points of the result; 0 if unused */
};

static const struct mapping mappings[] = {
#define UPPER(first, last, step, delta) {true, first, last, step, delta, {0, 0}},
#define LOWER(first, last, step, delta) {false, first, last, step, delta, {0, 0}},
#define UPPERS(point, a, b, c)          {true, point, point, 1, (a) - (point), {b, c}},
#define LOWERS(point, a, b, c)          {false, point, point, 1, (a) - (point), {b, c}},
#include "lib/security/letter_case.def" // IWYU pragma: keep
};

/* Returns NULL if the code point has no mapping. */
static const struct mapping *find(int32_t point, bool to_upper)
{
    for (size_t i = 0; i < COUNT_OF(mappings); i++) {
        const struct mapping *each = &mappings[i];
        if (each->to_upper == to_upper && point >= each->first && point <= each->last &&
            (point - each->first) % each->step == 0)
            return each;
    }
    return NULL;
}

static bool is_letter(int32_t point)
{
    return find(point, true) || find(point, false);
}

static void add_point(struct text *out, int32_t point)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    size_t more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
    uint8_t bytes[4] = {(uint8_t)(leads[more] | point >> 6 * more)};
    for (size_t i = 1; i <= more; i++)
        bytes[i] = (uint8_t)(0x80 | (point >> 6 * (more - i) & 0x3f));
    text_add(out, slice_make(bytes, more + 1));
}

static bool is_word_end(struct slice text, size_t position)
{
    return position == text.size || !is_letter(text_utf8_next(text, &position));
}

void security_letter_case_change(struct text *text, size_t begin, bool to_upper)
{
    struct text changed;
    bool is_in_word = false;
    if (text->failed || begin == text->size)
        return;
    struct slice from = slice_make(text->data + begin, text->size - begin);
    text_init(&changed);
    for (size_t position = 0; position < from.size;) {
        size_t start = position;
        int32_t point = text_utf8_next(from, &position);
        const struct mapping *mapping = find(point, to_upper);
        if (!mapping)
            text_add(&changed, slice_make(from.data + start, position - start));
        else if (point == CAPITAL_SIGMA && is_in_word && is_word_end(from, position))
            add_point(&changed, FINAL_SIGMA);
        else
            add_point(&changed, point + mapping->delta);
        for (size_t i = 0; mapping && i < COUNT_OF(mapping->more) && mapping->more[i]; i++)
            add_point(&changed, mapping->more[i]);
        is_in_word = is_letter(point);
    }
    text->size = begin;
    text_add(text, text_slice(&changed));
    text->failed |= changed.failed;
    text_deinit(&changed);
}

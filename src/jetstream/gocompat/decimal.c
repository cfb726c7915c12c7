// Adds decimal strings digit by digit.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/decimal.h"

struct number {
    bool is_negative;
    struct slice digits; /* without leading zeros; empty: 0 */
};

static struct number read_number(struct slice text)
{
    struct number out = {.is_negative = text.size > 0 && text.data[0] == '-'};
    size_t at = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
    while (at < text.size && text.data[at] == '0')
        at++;
    out.digits = slice_make(text.data + at, text.size - at);
    return out;
}

bool jetstream_decimal_is_valid(struct slice text)
{
    size_t start = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
    for (size_t i = start; i < text.size; i++)
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
    return text.size > start;
}

static bool is_smaller(struct slice a, struct slice b)
{
    return a.size != b.size ? a.size < b.size : slice_compare(a, b) < 0;
}

/* Adds `digits` to the number that ends at `end`, or subtracts them. The result must fit and must
 * not be negative. */
static void combine(char *end, struct slice digits, bool subtracts)
{
    int carry = 0;
    for (size_t i = 0; i < digits.size || carry; i++) {
        int digit = i < digits.size ? digits.data[digits.size - 1 - i] - '0' : 0;
        int sum = *--end - '0' + (subtracts ? -digit - carry : digit + carry);
        carry = sum < 0 || sum > 9;
        *end = (char)('0' + sum + (sum < 0 ? 10 : sum > 9 ? -10 : 0));
    }
}

void jetstream_decimal_add(struct slice a, struct slice b, struct text *out)
{
    struct number large = read_number(a);
    struct number small = read_number(b);
    if (is_smaller(large.digits, small.digits)) {
        struct number other = large;
        large = small;
        small = other;
    }
    text_add_text(out, large.is_negative ? "-" : "");
    size_t start = out->size;
    text_add_text(out, "0"); /* for a carry */
    text_add(out, large.digits);
    if (out->failed)
        return;
    combine(out->data + out->size, small.digits, large.is_negative != small.is_negative);
    size_t zeros = 0;
    while (start + zeros < out->size && out->data[start + zeros] == '0')
        zeros++;
    if (start + zeros == out->size) { /* 0 has no sign */
        out->size = start - large.is_negative;
        text_add_text(out, "0");
        return;
    }
    memmove(out->data + start, out->data + start + zeros, out->size - start - zeros);
    out->size -= zeros;
    out->data[out->size] = '\0';
}

// Describes a JSON syntax error with the messages of Go's encoding/json.
// SPDX-License-Identifier: Apache-2.0
//
// The tokenizer only reports that its input is invalid; this scanner runs afterwards to find why.
#include "jetstream/gocompat/json.h"
#include "jetstream/gocompat/json_read.h"
#include "lib/wire/nats_json.h"

enum state {
    STATE_VALUE,
    STATE_VALUE_OR_END, /* after '[' */
    STATE_KEY,
    STATE_KEY_OR_END, /* after '{' */
    STATE_COLON,
    STATE_NEXT, /* after a value */
};

struct scan {
    struct slice text;
    size_t at;
    enum state state;
    unsigned depth;
    uint64_t objects; /* bit n: the open value at depth n is an object */
    const char *flaw; /* why the byte at `at` is invalid; the input may also end there */
};

static int peek(const struct scan *scan)
{
    return scan->at < scan->text.size ? scan->text.data[scan->at] : -1;
}

static bool is_digit(int byte)
{
    return byte >= '0' && byte <= '9';
}

static bool is_hex(int byte)
{
    return is_digit(byte) || ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'f');
}

static bool fail(struct scan *scan, const char *flaw)
{
    scan->flaw = flaw;
    return false;
}

static bool scan_escape(struct scan *scan)
{
    int byte = peek(scan);
    if (byte <= 0 || !strchr("\"\\/bfnrtu", byte))
        return fail(scan, "in string escape code");
    scan->at++;
    for (int i = 0; byte == 'u' && i < 4; i++, scan->at++) {
        if (!is_hex(peek(scan)))
            return fail(scan, "in \\u hexadecimal character escape");
    }
    return true;
}

static bool scan_string(struct scan *scan)
{
    for (scan->at++; peek(scan) != '"';) {
        if (peek(scan) < 0x20)
            return fail(scan, "in string literal");
        if (scan->text.data[scan->at++] == '\\' && !scan_escape(scan))
            return false;
    }
    scan->at++;
    return true;
}

static bool scan_digits(struct scan *scan, const char *flaw)
{
    if (!is_digit(peek(scan)))
        return fail(scan, flaw);
    while (is_digit(peek(scan)))
        scan->at++;
    return true;
}

static bool scan_number(struct scan *scan)
{
    scan->at += peek(scan) == '-';
    if (peek(scan) == '0')
        scan->at++;
    else if (!scan_digits(scan, "in numeric literal"))
        return false;
    if (peek(scan) == '.') {
        scan->at++;
        if (!scan_digits(scan, "after decimal point in numeric literal"))
            return false;
    }
    if (peek(scan) == 'e' || peek(scan) == 'E') {
        scan->at++;
        scan->at += peek(scan) == '+' || peek(scan) == '-';
        return scan_digits(scan, "in exponent of numeric literal");
    }
    return true;
}

static bool scan_word(struct scan *scan, const char *word, const char *const flaws[])
{
    for (size_t i = 1; word[i]; i++) {
        scan->at++;
        if (peek(scan) != word[i])
            return fail(scan, flaws[i - 1]);
    }
    scan->at++;
    return true;
}

static bool scan_open(struct scan *scan, bool is_object)
{
    if (scan->depth == WIRE_NATS_JSON_DEPTH_MAX)
        return fail(scan, "exceeded max depth");
    uint64_t bit = (uint64_t)1 << scan->depth++;
    scan->objects = is_object ? scan->objects | bit : scan->objects & ~bit;
    scan->state = is_object ? STATE_KEY_OR_END : STATE_VALUE_OR_END;
    scan->at++;
    return true;
}

static bool scan_value(struct scan *scan)
{
    static const char *const true_flaws[] = {"in literal true (expecting 'r')",
                                             "in literal true (expecting 'u')",
                                             "in literal true (expecting 'e')"};
    static const char *const false_flaws[] = {
        "in literal false (expecting 'a')", "in literal false (expecting 'l')",
        "in literal false (expecting 's')", "in literal false (expecting 'e')"};
    static const char *const null_flaws[] = {"in literal null (expecting 'u')",
                                             "in literal null (expecting 'l')",
                                             "in literal null (expecting 'l')"};
    int byte = peek(scan);
    scan->state = STATE_NEXT;
    switch (byte) {
    case '{':
    case '[':
        return scan_open(scan, byte == '{');
    case '"':
        return scan_string(scan);
    case 't':
        return scan_word(scan, "true", true_flaws);
    case 'f':
        return scan_word(scan, "false", false_flaws);
    case 'n':
        return scan_word(scan, "null", null_flaws);
    default:
        return byte == '-' || is_digit(byte) ? scan_number(scan)
                                             : fail(scan, "looking for beginning of value");
    }
}

static bool scan_close(struct scan *scan)
{
    scan->depth--;
    scan->at++;
    scan->state = STATE_NEXT;
    return true;
}

/* A value is followed by a comma or by the end of its container. */
static bool scan_next(struct scan *scan)
{
    bool in_object = scan->objects >> (scan->depth - 1) & 1;
    int byte = peek(scan);
    if (byte == (in_object ? '}' : ']'))
        return scan_close(scan);
    if (byte != ',')
        return fail(scan, in_object ? "after object key:value pair" : "after array element");
    scan->at++;
    scan->state = in_object ? STATE_KEY : STATE_VALUE;
    return true;
}

static bool scan_token(struct scan *scan)
{
    int byte = peek(scan);
    switch (scan->state) {
    case STATE_VALUE_OR_END:
        return byte == ']' ? scan_close(scan) : scan_value(scan);
    case STATE_KEY_OR_END:
    case STATE_KEY:
        if (byte == '}' && scan->state == STATE_KEY_OR_END)
            return scan_close(scan);
        scan->state = STATE_COLON;
        return byte == '"' ? scan_string(scan)
                           : fail(scan, "looking for beginning of object key string");
    case STATE_COLON:
        scan->state = STATE_VALUE;
        scan->at++;
        return byte == ':' || (scan->at--, fail(scan, "after object key"));
    case STATE_NEXT:
        return scan_next(scan);
    default:
        return scan_value(scan);
    }
}

static void skip_blanks(struct scan *scan)
{
    while (peek(scan) == ' ' || peek(scan) == '\t' || peek(scan) == '\r' || peek(scan) == '\n')
        scan->at++;
}

/* Appends 'x' as Go quotes a byte, which it treats as a code point. */
static void quote_byte(struct text *out, uint8_t byte)
{
    uint8_t utf8[2] = {(uint8_t)(0xc0 | byte >> 6), (uint8_t)(0x80 | (byte & 0x3f))};
    if (byte == '"' || byte == '\'') {
        text_add_text(out, byte == '"' ? "'\"'" : "'\\''");
        return;
    }
    size_t start = out->size;
    jetstream_json_quote(out, byte < 0x80 ? slice_make(&byte, 1) : slice_make(utf8, sizeof(utf8)));
    if (!out->failed)
        out->data[start] = out->data[out->size - 1] = '\'';
}

void jetstream_json_explain(struct slice json, size_t start, enum jetstream_json_mode mode,
                            struct diag *diag)
{
    struct scan scan = {.text = json, .at = start};
    bool is_good = true;
    do {
        skip_blanks(&scan);
        is_good = scan.at < json.size && scan_token(&scan);
    } while (is_good && (scan.depth > 0 || scan.state != STATE_NEXT));
    if (is_good) {
        skip_blanks(&scan);
        scan.flaw = "after top-level value";
        DCHECK(mode == JETSTREAM_JSON_LENIENT && scan.at < json.size);
    }
    if (scan.at >= json.size) {
        diag_set(diag, "%s",
                 mode == JETSTREAM_JSON_STRICT ? "unexpected EOF" : "unexpected end of JSON input");
        return;
    }
    struct text words;
    text_init(&words);
    text_add_text(&words, "invalid character ");
    quote_byte(&words, json.data[scan.at]);
    text_add_format(&words, " %s", scan.flaw);
    if (mode == JETSTREAM_JSON_STRICT)
        text_add_format(&words, " at offset %zu", scan.at + 1);
    diag_set(diag, "%s", words.failed ? "not JSON" : words.data);
    text_deinit(&words);
}

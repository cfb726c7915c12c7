// Reformats single-line PEM into the lines that OpenSSL requires.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/pem.h"

#include <ctype.h>
#include <string.h>

#define DASHES     "-----"
#define BEGIN      DASHES "BEGIN "
#define END        DASHES "END "
#define LINE_SIZE  64
#define LABEL_SIZE 64 /* "CERTIFICATE", "ENCRYPTED PRIVATE KEY" */

static struct slice rest_from(struct slice text, const uint8_t *at)
{
    return slice_make(at, (size_t)(text.data + text.size - at));
}

static const uint8_t *find(struct slice text, const char *needle)
{
    return text.size > 0 ? memmem(text.data, text.size, needle, strlen(needle)) : NULL;
}

/* Lines with a colon ("Proc-Type: 4,ENCRYPTED") are PEM headers and must not be rewrapped. */
static bool has_headers(struct slice body)
{
    return find(body, ":") != NULL;
}

static void add_body(struct slice body, struct text *out)
{
    char line[LINE_SIZE + 1];
    size_t used = 0;
    for (size_t i = 0; i < body.size; i++) {
        if (isspace(body.data[i]))
            continue;
        line[used++] = (char)body.data[i];
        if (used < LINE_SIZE)
            continue;
        line[used++] = '\n';
        text_add(out, slice_make(line, used));
        used = 0;
    }
    if (used == 0)
        return;
    line[used++] = '\n';
    text_add(out, slice_make(line, used));
}

void security_pem_lines(struct slice from, struct text *out)
{
    const uint8_t *begin;
    while ((begin = find(from, BEGIN)) != NULL) {
        struct slice label = rest_from(from, begin + strlen(BEGIN));
        const uint8_t *dashes = find(label, DASHES);
        const uint8_t *end = dashes ? find(rest_from(label, dashes), END) : NULL;
        if (!end || dashes - label.data > LABEL_SIZE) {
            text_add(out, rest_from(from, begin));
            return;
        }
        label.size = (size_t)(dashes - label.data);
        struct slice body = slice_make(dashes + strlen(DASHES), 0);
        body.size = end > body.data ? (size_t)(end - body.data) : 0;
        text_add_format(out, BEGIN "%.*s" DASHES "\n", (int)label.size, (const char *)label.data);
        while (body.size > 0 && isspace(body.data[0]))
            body = slice_make(body.data + 1, body.size - 1);
        if (has_headers(body))
            text_add(out, body);
        else
            add_body(body, out);
        text_add_format(out, END "%.*s" DASHES "\n", (int)label.size, (const char *)label.data);
        from = rest_from(from, end + strlen(END));
    }
}

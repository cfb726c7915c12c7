// Writes a client's WebSocket upgrade request and checks the response (RFC 6455, section 4.1).
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/response.h"

#include "lib/base/base64.h"
#include "lib/http/head.h"
#include "lib/websocket/request.h"

#define KEY_TEXT 24 /* in base64 */

struct fields {
    struct slice accept;
    bool upgrades;
    bool connects;
    bool has_extension; /* or a subprotocol; the client offers neither */
    bool is_unmasked;
};

static bool is_visible(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] == 0x7f)
            return false;
    return text.size > 0;
}

static struct slice key_text(const struct websocket_offer *offer, uint8_t out[KEY_TEXT])
{
    struct slice key = slice_make(offer->key, sizeof(offer->key));
    return slice_make(out, base64_write(key, BASE64_PADDED, out));
}

bool websocket_response_ask(const struct websocket_offer *offer, struct slice host,
                            struct slice path, struct text *out)
{
    uint8_t key[KEY_TEXT];
    if (!is_visible(host) || !is_visible(path) || path.data[0] != '/')
        return false;
    text_add_text(out, "GET ");
    text_add(out, path);
    text_add_text(out, " HTTP/1.1\r\nHost: ");
    text_add(out, host);
    text_add_text(out, "\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                       "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ");
    text_add(out, key_text(offer, key));
    text_add_text(out, offer->is_unmasked ? "\r\nNats-No-Masking: true\r\n\r\n" : "\r\n\r\n");
    return true;
}

static bool has_upgrade(struct slice list)
{
    struct slice word;
    while (http_head_cut(&list, ",", &word))
        if (http_head_equal(http_head_trim(word), "upgrade"))
            return true;
    return http_head_equal(http_head_trim(list), "upgrade");
}

static void read_fields(struct slice lines, struct fields *out)
{
    struct http_head_field field;
    while (http_head_next_field(&lines, &field)) {
        if (http_head_equal(field.name, "upgrade"))
            out->upgrades |= http_head_equal(field.value, "websocket");
        else if (http_head_equal(field.name, "connection"))
            out->connects |= has_upgrade(field.value);
        else if (http_head_equal(field.name, "sec-websocket-accept"))
            out->accept = field.value;
        else if (http_head_equal(field.name, "nats-no-masking"))
            out->is_unmasked = slice_equal_text(field.value, "true");
        else if (http_head_equal(field.name, "sec-websocket-extensions") ||
                 http_head_equal(field.name, "sec-websocket-protocol"))
            out->has_extension |= field.value.size > 0;
    }
}

/* Returns 0 if the line is not a status line. */
static unsigned read_status(const struct http_head *head)
{
    struct slice digits = head->parts[1];
    unsigned status = 0;
    if (digits.size != 3 || (!slice_equal_text(head->parts[0], "HTTP/1.1") &&
                             !slice_equal_text(head->parts[0], "HTTP/1.0")))
        return 0;
    for (size_t i = 0; i < digits.size; i++) {
        if (digits.data[i] < '0' || digits.data[i] > '9')
            return 0;
        status = status * 10 + (unsigned)(digits.data[i] - '0');
    }
    return status;
}

static bool accepts(const struct websocket_offer *offer, struct slice accept)
{
    uint8_t key[KEY_TEXT];
    struct text expected;
    text_init(&expected);
    websocket_request_add_accept(&expected, key_text(offer, key));
    bool is_equal = !expected.failed && slice_equal(text_slice(&expected), accept);
    text_deinit(&expected);
    return is_equal;
}

bool websocket_response_read(struct slice input, const struct websocket_offer *offer,
                             struct websocket_response *out)
{
    static const char start[] = "HTTP/";
    struct http_head head;
    struct fields fields = {.accept = SLICE_NULL};
    *out = (struct websocket_response){.consumed = input.size, .why = "the response is not HTTP"};
    /* A NATS port greets with one line, and would never send the end of a head. */
    if (input.size > 0 && memcmp(input.data, start, MIN(input.size, strlen(start))) != 0)
        return true;
    enum err err = http_head_parse(input, WEBSOCKET_RESPONSE_SIZE_MAX, &head);
    if (err) {
        out->why = "the response is too large";
        return err == ERR_TOO_LARGE;
    }
    out->consumed = head.size;
    out->status = read_status(&head);
    if (out->status == 0)
        return true;
    read_fields(head.fields, &fields);
    if (out->status != 101)
        out->why = "the server refused the upgrade";
    else if (!fields.upgrades || !fields.connects)
        out->why = "the response lacks the header Upgrade or Connection";
    else if (!accepts(offer, fields.accept))
        out->why = "the header Sec-WebSocket-Accept does not match the key";
    else if (fields.has_extension)
        out->why = "the server chose an extension or a subprotocol that was not offered";
    else
        out->why = NULL;
    out->is_unmasked = !out->why && offer->is_unmasked && fields.is_unmasked;
    return true;
}

// Writes a NATS message as a server-sent event with one JSON object.
// SPDX-License-Identifier: Apache-2.0
#include "http/console/nats_event.h"

#include "lib/http/head.h"
#include "lib/json/json.h"

/* Bytes that are not UTF-8 are written as in the results of SQL. */
static void add_bytes(struct json_writer *w, const char *key, struct slice bytes)
{
    if (text_is_utf8(bytes)) {
        json_string(w, key, bytes);
        return;
    }
    json_object(w, key);
    json_base64(w, "base64", bytes);
    json_end(w);
}

/* Names may repeat, so each header is a pair. */
static void add_headers(struct json_writer *w, struct slice block)
{
    struct slice line, name;
    json_array(w, "headers");
    (void)http_head_cut(&block, "\r\n", &line); /* the version and the status */
    while (http_head_cut(&block, "\r\n", &line)) {
        if (!http_head_cut(&line, ":", &name))
            continue;
        json_array(w, NULL);
        add_bytes(w, NULL, name);
        add_bytes(w, NULL, http_head_trim(line));
        json_end(w);
    }
    json_end(w);
}

void console_nats_event_add(struct text *out, const struct console_nats_message *message)
{
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "subject", message->subject);
    json_string_nonnull(w, "reply", message->reply);
    if (message->header.size > 0)
        add_headers(w, message->header);
    add_bytes(w, "data", message->data);
    json_end(w);
    text_add_text(out, "data: ");
    text_add(out, text_slice(w->out));
    text_add_text(out, "\n\n");
    out->failed |= w->out->failed;
    text_deinit(w->out);
}

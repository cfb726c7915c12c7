// Publishes advisories about stream backups, restores and API requests.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/transfer.h"

#include <ctype.h>
#include <inttypes.h>

#include "jetstream/gocompat/json.h"
#include "jetstream/stream/advisory.h"

#define TYPES "io.nats.jetstream.advisory.v1."

/* Publishes, for example, ADVISORY.STREAM.SNAPSHOT_CREATE.<stream> with the type
 * snapshot_create. */
static void send_advisory(const struct jetstream_transfer *transfer, const char *step,
                          const struct text *text)
{
    struct text to, type;
    text_init(&to);
    text_init(&type);
    text_add_format(&to, "ADVISORY.STREAM.%s_%s.", transfer->kind, step);
    for (size_t i = strlen("ADVISORY.STREAM."); i < to.size; i++)
        to.data[i] = (char)toupper(to.data[i]);
    text_add(&to, text_slice(&transfer->stream));
    text_add_format(&type, TYPES "%s_%s", transfer->kind, step);
    if (!to.failed && !type.failed && !text->failed)
        jetstream_advisory_send(transfer->js, transfer->account, text_slice(&to), text_slice(&type),
                                text_slice(text));
    text_deinit(&to);
    text_deinit(&type);
}

static void add_client(struct slice client, struct text *out)
{
    text_add_text(out, ",\"client\":");
    text_add(out, client.size > 0 ? client : SLICE_LITERAL("null"));
}

void jetstream_transfer_begin(struct jetstream_transfer *transfer, const char *kind,
                              const struct jetstream_request *request, struct slice stream)
{
    *transfer = (struct jetstream_transfer){.kind = kind,
                                            .js = request->js,
                                            .account = request->account->number,
                                            .start_ns = jetstream_state_now_ns(request->js)};
    text_add(&transfer->stream, stream);
    text_add(&transfer->client, request->client);
}

void jetstream_transfer_announce(const struct jetstream_transfer *transfer, struct slice state)
{
    struct text text;
    text_init(&text);
    text_add_text(&text, "\"stream\":");
    jetstream_json_text(&text, text_slice(&transfer->stream));
    if (state.size > 0) {
        text_add_text(&text, ",");
        text_add(&text, state);
    }
    add_client(text_slice(&transfer->client), &text);
    send_advisory(transfer, "create", &text);
    text_deinit(&text);
}

void jetstream_transfer_end(struct jetstream_transfer *transfer, const char *reason)
{
    struct text text;
    if (!transfer->kind)
        return;
    text_init(&text);
    text_add_text(&text, "\"stream\":");
    jetstream_json_text(&text, text_slice(&transfer->stream));
    text_add_text(&text, ",\"start\":");
    jetstream_json_time(&text, transfer->start_ns);
    text_add_text(&text, ",\"end\":");
    jetstream_json_time(&text, jetstream_state_now_ns(transfer->js));
    if (strcmp(transfer->kind, "restore") == 0)
        text_add_format(&text, ",\"bytes\":%" PRIu64, transfer->size_bytes);
    add_client(text_slice(&transfer->client), &text);
    if (reason && strcmp(transfer->kind, "snapshot") == 0) {
        text_add_text(&text, ",\"error\":");
        jetstream_json_text(&text, slice_text(reason));
    }
    send_advisory(transfer, "complete", &text);
    text_deinit(&text);
    text_deinit(&transfer->stream);
    text_deinit(&transfer->client);
    transfer->kind = NULL;
}

void jetstream_transfer_audit(const struct jetstream_request *request)
{
    struct text text;
    if (request->client.size == 0) /* the audit had no subscriber when it arrived */
        return;
    text_init(&text);
    text_add_text(&text, "\"server\":");
    jetstream_json_text(&text, request->js->options.server_name);
    add_client(request->client, &text);
    text_add_text(&text, ",\"subject\":");
    jetstream_json_text(&text, request->subject);
    if (request->body.size > 0) {
        text_add_text(&text, ",\"request\":");
        jetstream_json_text(&text, request->body);
    }
    text_add_text(&text, ",\"response\":");
    jetstream_json_text(&text, text_slice(&request->out));
    if (!text.failed)
        jetstream_advisory_send(request->js, request->account->number,
                                SLICE_LITERAL("ADVISORY.API"), SLICE_LITERAL(TYPES "api_audit"),
                                text_slice(&text));
    text_deinit(&text);
}

// Signs and sends the request of a webhook, and decides what its response means.
// SPDX-License-Identifier: Apache-2.0
#include "lib/endpoint/webhook.h"

#include <inttypes.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "lib/base/base64.h"

#define QUOTED_SIZE_MAX 100 /* of a response in the reason for a refusal */

void endpoint_webhook_headers(const struct endpoint_webhook_request *request, struct text *out)
{
    const struct endpoint *endpoint = request->endpoint;
    const int id_size = (int)request->id.size;
    const char *id = (const char *)request->id.data;
    const int64_t seconds = request->wall_ms / 1000;
    uint8_t signature[SHA256_DIGEST_LENGTH];
    struct text content = {0};
    text_add_format(&content, "%.*s.%" PRId64 ".", id_size, id, seconds);
    text_add(&content, request->body);
    text_add_format(out,
                    "content-type: %s\nuser-agent: Leat\nwebhook-id: %.*s\n"
                    "webhook-timestamp: %" PRId64 "\nwebhook-signature:",
                    request->is_json ? "application/json" : "application/octet-stream", id_size, id,
                    seconds);
    for (size_t i = 0; i < endpoint->key_count && !out->failed; i++) {
        out->failed = content.failed ||
                      !HMAC(EVP_sha256(), endpoint->keys[i].data, (int)endpoint->keys[i].size,
                            (const uint8_t *)content.data, content.size, signature, NULL);
        text_add_text(out, " v1,");
        if (!out->failed)
            base64_add(out, slice_make(signature, sizeof(signature)), BASE64_PADDED);
    }
    text_add_text(out, "\n");
    if (endpoint->authorization.data)
        text_add_format(out, "authorization: %s\n", (const char *)endpoint->authorization.data);
    text_deinit(&content);
}

static enum err body_read(void *arg, uint64_t offset, void *data, size_t size)
{
    const struct slice *body = arg;
    memcpy(data, body->data + offset, size);
    return ERR_OK;
}

static enum endpoint_webhook_verdict verdict_of(int status)
{
    switch (status) {
    case 400:
    case 413:
    case 422:
        return ENDPOINT_WEBHOOK_REFUSED;
    case 409:
        return ENDPOINT_WEBHOOK_CONFLICT;
    case 410:
        return ENDPOINT_WEBHOOK_GONE;
    default:
        return status >= 200 && status < 300   ? ENDPOINT_WEBHOOK_ACCEPTED
               : status >= 300 && status < 500 ? ENDPOINT_WEBHOOK_DECLINED
                                               : ENDPOINT_WEBHOOK_UNKNOWN;
    }
}

/* These are faults of the setup and not of the row. The receiver's owner may correct them too. */
static const char *remedy_of(int status)
{
    if (status == 401 || status == 403)
        return " Check its secret_file and authorization_file.";
    if (status == 410)
        return " It wants no further requests. RESUME sends the waiting rows again.";
    bool is_elsewhere = (status >= 300 && status < 400) || status == 404 || status == 405;
    return is_elsewhere ? " Check its url." : "";
}

static void judge(const struct transport_exchange *exchange, struct slice name,
                  struct endpoint_webhook_outcome *out)
{
    struct text *response = exchange->response;
    out->verdict = verdict_of(exchange->status);
    if (out->verdict == ENDPOINT_WEBHOOK_ACCEPTED)
        return;
    bool quotes = response->size > 0 && (out->verdict == ENDPOINT_WEBHOOK_REFUSED ||
                                         out->verdict == ENDPOINT_WEBHOOK_CONFLICT);
    for (size_t i = 0; i < response->size; i++)
        if ((uint8_t)response->data[i] < ' ' || (uint8_t)response->data[i] > '~')
            response->data[i] = ' ';
    out->retry_after_ms = exchange->retry_after_ms;
    diag_set(&out->reason, "The endpoint %.*s has responded with status %d%s%s", (int)name.size,
             (const char *)name.data, exchange->status, quotes ? ": " : ".",
             quotes ? response->data : remedy_of(exchange->status));
}

void endpoint_webhook_send(struct transport_session *session,
                           const struct endpoint_webhook_request *request,
                           struct endpoint_webhook_outcome *out)
{
    const struct endpoint *endpoint = request->endpoint;
    struct text headers = {0}, response = {0};
    struct slice body = request->body;
    struct diag diag = {""};
    endpoint_webhook_headers(request, &headers);
    struct transport_exchange exchange = {.method = "POST",
                                          .url = (const char *)endpoint->url.data,
                                          .headers = headers.data,
                                          .body_size = body.size,
                                          .read = body_read,
                                          .read_arg = &body,
                                          .ca_file = (const char *)endpoint->ca_file.data,
                                          .timeout_ms = endpoint->timeout_ms,
                                          .duration_ms_max = endpoint->timeout_ms,
                                          .response_size_max = QUOTED_SIZE_MAX,
                                          .discards_excess = true,
                                          .response = &response};
    enum err err =
        headers.failed ? ERR_NO_MEMORY : session->ops->perform(session, &exchange, &diag);
    *out = (struct endpoint_webhook_outcome){.verdict = ENDPOINT_WEBHOOK_UNKNOWN,
                                             .was_resent = exchange.was_resent};
    /* The details of libcurl vary with each attempt, and the log has a line for each new reason. */
    if (err == ERR_TIMEOUT || err == ERR_OFFLINE)
        diag_set(&out->reason, "The endpoint %.*s %s.", (int)endpoint->name.size,
                 (const char *)endpoint->name.data,
                 err == ERR_TIMEOUT ? "has not responded in time"
                                    : "cannot be reached, or has closed the connection");
    else if (err)
        diag_set(&out->reason, "A request to the endpoint %.*s has failed: %s.",
                 (int)endpoint->name.size, (const char *)endpoint->name.data,
                 diag.text[0] ? diag.text : err_text(err));
    else
        judge(&exchange, endpoint->name, out);
    text_deinit(&headers);
    text_deinit(&response);
}

// Publishes a message as a NATS client does: /api/v1/publish/nats?subject=S, payload as body.
// SPDX-License-Identifier: Apache-2.0
//
// With wait=1 the response carries the first reply. For a subject that is bound to a topic, the
// page produces a record instead, and the topic delivers it to the subject's subscribers.
#include <inttypes.h>
#include <stdlib.h>

#include "base/subject.h"
#include "broker/binding.h"
#include "broker/subject.h"
#include "console/request.h"
#include "console/state.h"

struct letter {
    struct console_request request;
    struct console *console;
    struct admin_call *call;
    uint8_t *memory[2];
    struct slice subject;
    struct text header;
    uint32_t account;
};

static void letter_free(struct letter *letter)
{
    free(letter->memory[0]);
    free(letter->memory[1]);
    text_deinit(&letter->header);
    free(letter);
}

/* Converts "name:value" lines into a NATS header block. */
static enum err make_header(struct letter *letter, struct slice lines)
{
    if (lines.size == 0)
        return ERR_OK;
    text_add_text(&letter->header, "NATS/1.0\r\n");
    while (lines.size > 0) {
        const uint8_t *end = memchr(lines.data, '\n', lines.size);
        size_t size = end ? (size_t)(end - lines.data) : lines.size;
        const uint8_t *colon = memchr(lines.data, ':', size);
        if (!colon || colon == lines.data || memchr(lines.data, '\r', size))
            return ERR_INVALID;
        text_add(&letter->header, slice_make(lines.data, size));
        text_add_text(&letter->header, "\r\n");
        size += end ? 1 : 0;
        lines = slice_make(lines.data + size, lines.size - size);
    }
    text_add_text(&letter->header, "\r\n");
    return letter->header.failed ? ERR_NO_MEMORY : ERR_OK;
}

static void request_done(struct console_request *request, enum err err)
{
    struct letter *letter = CONTAINER_OF(request, struct letter, request);
    struct text text;
    text_init(&text);
    text_add_text(&text, "{\"reply\":");
    text_add_json(&text, text_slice(&request->reply));
    text_add_format(&text, ",\"milliseconds\":%" PRIu64 "}\n", request->time_ns / 1000000);
    if (err == ERR_TIMEOUT)
        admin_refuse(letter->call, 504, "No reply arrived within 5 seconds.");
    else if (err == ERR_NOT_FOUND)
        admin_refuse(letter->call, 404, "The subject has no subscribers.");
    else if (err || text.failed)
        console_fail(letter->call, err ? err : ERR_NO_MEMORY, "");
    else
        admin_answer(letter->call, 200, text_slice(&text));
    text_deinit(&text);
    text_deinit(&request->reply);
    letter_free(letter);
}

/* Returns the topic that the subject is bound to, or NULL. */
static const struct broker_topic *find_bound(const struct console *console, struct slice subject)
{
    struct core *core = reactor_core(console->options.reactor, 0);
    const struct broker_topic *topic = broker_topic_after(core, SLICE_NULL);
    for (; topic; topic = broker_topic_after(core, topic->name)) {
        const struct broker_subject_place place = {
            .prefix = console->options.view_prefix,
            .bound = topic->binding ? topic->binding->filters : NULL,
            .bound_count = topic->binding ? topic->binding->count : 0,
        };
        if (broker_subject_is_bound(&place, subject))
            return topic;
    }
    return NULL;
}

/* Returns an error message if the subject maps to a topic that the caller may not write to, or that
 * is not a stream. Otherwise returns NULL. */
static const char *fault_of_topic(const struct letter *letter, int *status)
{
    const struct console *console = letter->console;
    const struct broker_topic *topic = find_bound(console, letter->subject);
    struct broker_caller caller;
    console_caller(letter->call, &caller);
    *status = 403;
    if (topic && !broker_guard_allows(reactor_core(console->options.reactor, 0), &caller,
                                      SECURITY_ACL_TOPIC, SECURITY_ACL_WRITE, topic->name))
        return "You are not authorized to write to the topic of this subject.";
    *status = 400;
    bool is_of_topic = broker_subject_is_view(console->options.view_prefix, letter->subject) ||
                       (topic && !topic->note);
    return is_of_topic ? "This subject maps to a topic: publish a record to the topic instead."
                       : NULL;
}

/* The console cannot know which streams of an account will store the message. If the account has
 * ACLs, the caller must therefore be allowed to alter those ACLs. */
static bool may_reach_streams(const struct letter *letter)
{
    const struct core *core = reactor_core(letter->console->options.reactor, 0);
    struct broker_caller caller;
    console_caller(letter->call, &caller);
    return letter->account == 0 || !broker_guard_has_acls(core, caller.principal) ||
           broker_guard_allows(core, &caller, SECURITY_ACL_CLUSTER, SECURITY_ACL_ALTER,
                               SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME));
}

/* Returns the reason for rejecting the message, or NULL if it may be published. */
static const char *fault_of(const struct letter *letter, int *status)
{
    const struct security_principal *principal = admin_principal(letter->call);
    struct slice subject = letter->subject;
    *status = 400;
    if (!subject_is_literal(subject))
        return "The subject is invalid or contains a wildcard.";
    if (subject.data[0] == '$')
        return "Subjects that begin with $ are reserved for the server.";
    *status = 403;
    if (principal->is_system)
        return "Users of the system account can publish only with a NATS client.";
    if (!may_reach_streams(letter))
        return "Your account has ACLs: publish to subjects with a NATS client.";
    if (!security_permissions_publish(principal->permissions, subject))
        return "You are not authorized to publish to this subject.";
    return letter->account == 0 ? fault_of_topic(letter, status) : NULL;
}

static void start(struct letter *letter, bool waits)
{
    int status = 403;
    const char *fault = console_account(letter->console, letter->call, &letter->account)
                            ? fault_of(letter, &status)
                            : "Your account no longer exists.";
    if (fault) {
        admin_refuse(letter->call, status, fault);
        letter_free(letter);
        return;
    }
    const struct exchange_letter message = {
        .account = letter->account,
        .to = letter->subject,
        .header = text_slice(&letter->header),
        .payload = admin_body(letter->call),
    };
    struct exchange *exchange = letter->console->options.exchange;
    if (waits) {
        letter->request =
            (struct console_request){.core = reactor_core(letter->console->options.reactor, 0),
                                     .exchange = exchange,
                                     .done = request_done};
        console_request_send(&letter->request, &message);
        return;
    }
    bool is_taken = exchange->ops->publish(exchange, &message);
    exchange->ops->flush(exchange);
    admin_answer(letter->call, 200,
                 is_taken ? SLICE_LITERAL("{\"taken\":true}\n")
                          : SLICE_LITERAL("{\"taken\":false}\n"));
    letter_free(letter);
}

void console_letter(void *arg, struct slice query, struct admin_call *call)
{
    struct letter *letter = calloc(1, sizeof(*letter));
    struct slice headers, wait = SLICE_NULL;
    if (!letter) {
        console_fail(call, ERR_NO_MEMORY, "");
        return;
    }
    letter->console = arg;
    letter->call = call;
    text_init(&letter->header);
    enum err err = console_value(query, "subject", &letter->memory[0], &letter->subject);
    if (!err)
        err = console_value(query, "headers", &letter->memory[1], &headers);
    if (!err)
        err = make_header(letter, headers);
    if (err) {
        console_fail(call, err,
                     err == ERR_INVALID ? "Each header must be a line of the form name:value."
                                        : "");
        letter_free(letter);
        return;
    }
    (void)admin_http_query(query, "wait", &wait);
    start(letter, slice_equal_text(wait, "1"));
}

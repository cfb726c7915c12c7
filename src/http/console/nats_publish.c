// Publishes a message as a NATS client does: /api/v1/publish/nats?subject=S, payload as body.
// SPDX-License-Identifier: Apache-2.0
//
// With wait=1 the response carries the first reply. A subject that is bound to a topic other than a
// stream is rejected. The console's web page then produces a record instead, and the topic delivers
// it to the subject's subscribers.
#include <stdlib.h>

#include "broker/binding.h"
#include "broker/run_as.h"
#include "broker/subject.h"
#include "http/console/request.h"
#include "http/console/state.h"
#include "lib/base/subject.h"

struct publish {
    struct console_request request;
    struct console *console;
    struct admin_call *call;
    uint8_t *memory[2];
    struct slice subject;
    struct text header;
    uint32_t account;
};

static void publish_free(struct publish *publish)
{
    free(publish->memory[0]);
    free(publish->memory[1]);
    text_deinit(&publish->header);
    free(publish);
}

/* Converts "name:value" lines into a NATS header block. */
static enum err build_header(struct publish *publish, struct slice lines)
{
    if (lines.size == 0)
        return ERR_OK;
    text_add_text(&publish->header, "NATS/1.0\r\n");
    while (lines.size > 0) {
        const uint8_t *end = memchr(lines.data, '\n', lines.size);
        size_t size = end ? (size_t)(end - lines.data) : lines.size;
        const uint8_t *colon = memchr(lines.data, ':', size);
        if (!colon || colon == lines.data || memchr(lines.data, '\r', size))
            return ERR_INVALID;
        text_add(&publish->header, slice_make(lines.data, size));
        text_add_text(&publish->header, "\r\n");
        size += end ? 1 : 0;
        lines = slice_make(lines.data + size, lines.size - size);
    }
    text_add_text(&publish->header, "\r\n");
    return publish->header.failed ? ERR_NO_MEMORY : ERR_OK;
}

static void request_done(struct console_request *request, enum err err)
{
    struct publish *publish = CONTAINER_OF(request, struct publish, request);
    if (err == ERR_TIMEOUT) {
        admin_refuse(publish->call, 504, "No reply arrived within 5 seconds.");
    } else if (err == ERR_NOT_FOUND) {
        admin_refuse(publish->call, 404, "The subject has no subscribers.");
    } else if (err) {
        console_fail(publish->call, err, "");
    } else {
        struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
        json_object(w, NULL);
        json_string(w, "reply", text_slice(&request->reply));
        json_uint(w, "milliseconds", request->time_ns / 1000000);
        console_respond(publish->call, w);
    }
    text_deinit(&request->reply);
    publish_free(publish);
}

/* Returns the topic that the subject is bound to, or NULL. */
static const struct broker_topic *find_bound(const struct console *console, struct slice subject)
{
    struct core *core = reactor_core(console->options.reactor, 0);
    const struct broker_topic *topic = broker_topic_after(core, BROKER_SCOPE_BOTH, SLICE_NULL);
    for (; topic; topic = broker_topic_after(core, BROKER_SCOPE_BOTH, topic->name)) {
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
static const char *validate_topic(const struct publish *publish, int *status)
{
    const struct console *console = publish->console;
    const struct broker_topic *topic = find_bound(console, publish->subject);
    struct broker_caller caller;
    console_caller(publish->call, &caller);
    *status = 403;
    if (topic && !broker_authorizer_allows(reactor_core(console->options.reactor, 0), &caller,
                                           SECURITY_ACL_TOPIC, SECURITY_ACL_WRITE, topic->name))
        return "You are not authorized to write to the topic of this subject.";
    *status = 400;
    bool is_of_topic = broker_subject_is_view(console->options.view_prefix, publish->subject) ||
                       (topic && !topic->stream_config);
    return is_of_topic ? "This subject maps to a topic: publish a record to the topic instead."
                       : NULL;
}

/* Only the bus knows the subjects of an account's streams. */
static bool may_reach_streams(const struct publish *publish)
{
    struct bus *bus = publish->console->options.bus;
    struct broker_caller caller;
    struct text run_as = {0};
    if (publish->account == 0)
        return true;
    console_caller(publish->call, &caller);
    broker_run_as_format(&caller, SLICE_NULL, &run_as);
    bool may = !run_as.failed && bus->ops->may_publish(bus, caller.principal->account,
                                                       text_slice(&run_as), publish->subject);
    text_deinit(&run_as);
    return may;
}

/* Returns the reason for rejecting the message, or NULL if it may be published. */
static const char *validate(const struct publish *publish, int *status)
{
    const struct security_principal *principal = admin_principal(publish->call);
    const struct console_options *options = &publish->console->options;
    struct slice subject = publish->subject;
    *status = 400;
    if (!subject_is_literal(subject))
        return "The subject is invalid or contains a wildcard.";
    if (subject.data[0] == '$')
        return "Subjects that begin with $ are reserved for the server.";
    *status = 403;
    if (options->lacks_nats_login(options->login_arg, publish->call))
        return "Log in to publish NATS messages.";
    if (principal->is_system)
        return "Users of the system account can publish only with a NATS client.";
    if (!may_reach_streams(publish))
        return "You are not authorized to write to the stream of this subject.";
    if (!security_permissions_publish(principal->permissions, subject))
        return "You are not authorized to publish to this subject.";
    return publish->account == 0 ? validate_topic(publish, status) : NULL;
}

static void start(struct publish *publish, bool waits)
{
    int status = 403;
    const char *error = console_account(publish->console, publish->call, &publish->account)
                            ? validate(publish, &status)
                            : "Your account no longer exists.";
    if (error) {
        admin_refuse(publish->call, status, error);
        publish_free(publish);
        return;
    }
    const struct bus_outbound_message message = {
        .account = publish->account,
        .to = publish->subject,
        .header = text_slice(&publish->header),
        .payload = admin_body(publish->call),
    };
    struct bus *bus = publish->console->options.bus;
    if (waits) {
        publish->request = (struct console_request){
            .core = reactor_core(publish->console->options.reactor, 0),
            .bus = bus,
            .is_for_jetstream = bus->ops->answers_alone(bus, message.account, message.to),
            .done = request_done};
        console_request_send(&publish->request, &message);
        return;
    }
    bool is_taken = bus->ops->publish(bus, &message);
    bus->ops->flush(bus);
    admin_answer(publish->call, 200,
                 is_taken ? SLICE_LITERAL("{\"taken\":true}\n")
                          : SLICE_LITERAL("{\"taken\":false}\n"));
    publish_free(publish);
}

void console_nats_publish(void *arg, struct slice query, struct admin_call *call)
{
    bool waits;
    if (!admin_http_flag(query, "wait", &waits)) {
        admin_refuse(call, 400, "The parameter wait must be 1 or 0.");
        return;
    }
    struct publish *publish = calloc(1, sizeof(*publish));
    struct slice headers;
    if (!publish) {
        console_fail(call, ERR_NO_MEMORY, "");
        return;
    }
    publish->console = arg;
    publish->call = call;
    text_init(&publish->header);
    enum err err = console_parameter(query, "subject", &publish->memory[0], &publish->subject);
    if (!err)
        err = console_parameter(query, "headers", &publish->memory[1], &headers);
    if (!err)
        err = build_header(publish, headers);
    if (err) {
        console_fail(call, err,
                     err == ERR_INVALID ? "Each header must be a line of the form name:value."
                                        : "");
        publish_free(publish);
        return;
    }
    start(publish, waits);
}

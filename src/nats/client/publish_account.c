// Publishes a client's message that crosses accounts, or that must identify the client.
// SPDX-License-Identifier: Apache-2.0
//
// JetStream receives a request through the bus, and so does not see its connection. The facts that
// it needs travel in a copy of the message: a description of the client for advisories, and the
// run-as identity for the checks of rights. Most messages need neither, and are not copied.
//
// A message without its description only makes an advisory less complete. One without its identity
// would escape a check, so it is dropped if there is no memory for the copy.
#include "lib/base/subject.h"
#include "nats/client/client.h"
#include "nats/client/creator.h"
#include "nats/delivery/account_copy.h"
#include "nats/delivery/account_import.h"
#include "nats/delivery/account_reply.h"
#include "nats/delivery/audit.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/body.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/publish.h"

static bool is_imported(const struct nats_import_route *import_routes, struct slice subject)
{
    while (import_routes && !subject_matches(subject, import_routes->from_filter))
        import_routes = import_routes->next;
    return import_routes != NULL;
}

static struct nats_message message_of(struct nats_conn *conn,
                                      const struct wire_nats_request *request, struct buf *buf)
{
    return (struct nats_message){
        .publisher = conn,
        .subject = request->subject,
        .reply = request->reply,
        .size_text = request->size_text,
        .header_text = request->header_text,
        .header_size = request->header_size,
        .trace = conn->home->trace,
        .account = conn->account,
        .via = conn->via,
        .leaf = conn->leaf,
        .asker = conn->asker,
        .payload = {buf, (uint32_t)(request->payload.data - buf->data),
                    (uint32_t)request->payload.size},
    };
}

/* Mirrors, sources, republishing and push consumers run with their creator's permissions. */
static bool creates_background_work(const struct nats_conn *conn, struct slice subject)
{
    static const char *const requests[] = {"$JS.API.STREAM.CREATE.", "$JS.API.STREAM.UPDATE.",
                                           "$JS.API.STREAM.RESTORE.", "$JS.API.CONSUMER.CREATE.",
                                           "$JS.API.CONSUMER.DURABLE.CREATE."};
    for (size_t i = 0; i < COUNT_OF(requests) && nats_creator_is_tracked(conn); i++)
        if (nats_account_import_has_prefix(subject, requests[i]))
            return true;
    return false;
}

/* A pull consumer records its creator, but never needs that user's token, which would be stored for
 * good. An update that adds a deliver_subject is a request of its own. */
static bool creates_pull_consumer(const struct wire_nats_request *request)
{
    struct arena arena;
    struct nats_body_field field = {.body = nats_body_of_request(request),
                                    .parent = "config",
                                    .name = "deliver_subject",
                                    .arena = &arena};
    if (!nats_account_import_has_prefix(request->subject, "$JS.API.CONSUMER."))
        return false;
    arena_init(&arena, 0);
    bool is_pull = !nats_body_next(&field) && !field.has_failed;
    arena_deinit(&arena);
    return is_pull;
}

/* Returns whether an advisory needs the client's info. Pulls and direct gets cause none. */
static bool needs_client_info(const struct nats_conn *conn, struct slice subject)
{
    static const char *const silent[] = {"$JS.API.CONSUMER.MSG.", "$JS.API.DIRECT."};
    for (size_t i = 0; i < COUNT_OF(silent); i++)
        if (subject.size > strlen(silent[i]) &&
            memcmp(subject.data, silent[i], strlen(silent[i])) == 0)
            return false;
    static const char *const events[] = {"$JS.EVENT.ADVISORY.API", "$JS.EVENT.ADVISORY.STREAM.*.*"};
    for (size_t i = 0; i < COUNT_OF(events); i++) {
        if (interest_wants(conn->acc->interest, slice_text(events[i])))
            return true;
        for (const struct nats_import_route *at = conn->import_routes; at; at = at->next)
            if (subject_collide(slice_text(events[i]), at->from_filter))
                return true;
    }
    return false;
}

/* Returns whether JetStream audits the request, or shapes its response by the user's rights. */
static bool depends_on_user(const struct nats_conn *conn, struct slice subject)
{
    if (nats_audit_needs_user(conn, subject) ||
        (conn->home->peers && conn->home->peers->bus.shares_users))
        return true;
    return conn->home->is_guarded &&
           (nats_authorizer_filters(conn, subject) || nats_authorizer_needs_user(conn, subject));
}

bool nats_publish_account_identify(struct nats_conn *conn, const struct wire_nats_request *request,
                                   struct buf *buf)
{
    struct nats_core *home = conn->home;
    struct nats_message message = message_of(conn, request, buf);
    struct nats_message copied;
    struct text client, run_as;
    bool is_creation = creates_background_work(conn, request->subject);
    bool has_run_as = is_creation || depends_on_user(conn, request->subject);
    bool needs_copy = has_run_as || (!home->trace && needs_client_info(conn, request->subject));
    if (!needs_copy)
        return false;
    text_init(&client);
    text_init(&run_as);
    nats_describe_client(conn, SLICE_NULL, &client);
    if (is_creation && creates_pull_consumer(request))
        nats_creator_write_identity(conn, request->subject, &run_as);
    else if (is_creation)
        nats_creator_write(conn, request->subject, &run_as);
    else if (has_run_as)
        nats_authorizer_write_run_as(conn, &run_as);
    struct nats_account_changes changes = {.subject = message.subject,
                                           .reply = message.reply,
                                           .info = text_slice(&client),
                                           .trailer = has_run_as ? text_slice(&run_as) : SLICE_NULL,
                                           .account = message.account};
    bool is_copied =
        !client.failed && !run_as.failed && nats_account_copy(home, &message, &changes, &copied);
    copied.trace = home->trace;
    copied.via = message.via | NATS_VIA_DESCRIBED;
    if (is_copied && !nats_publish_spread(home, &copied) && request->reply.data &&
        conn->connect.no_responders)
        nats_publish_unanswered(conn, request->subject, request->reply);
    if (is_copied)
        buf_unref(copied.payload.buf);
    text_deinit(&client);
    text_deinit(&run_as);
    return is_copied || has_run_as; /* if the copy failed, the request is dropped */
}

struct buf *nats_publish_account_add_header(struct nats_conn *conn,
                                            struct wire_nats_request *request, struct buf *buf)
{
    struct nats_message message = message_of(conn, request, buf);
    struct nats_message copied;
    struct text run_as;
    text_init(&run_as);
    nats_creator_write(conn, request->subject, &run_as);
    struct nats_account_changes changes = {.subject = message.subject,
                                           .reply = message.reply,
                                           .run_as = text_slice(&run_as),
                                           .account = message.account};
    bool is_copied = !run_as.failed && nats_account_copy(conn->home, &message, &changes, &copied);
    text_deinit(&run_as);
    if (!is_copied)
        return NULL;
    request->subject = copied.subject;
    request->reply = copied.reply;
    request->size_text = copied.size_text;
    request->header_text = copied.header_text;
    request->header_size = copied.header_size;
    request->payload = buf_range_slice(copied.payload);
    return copied.payload.buf;
}

/* Only the core that has sent a request to another account knows where its reply must go. */
static bool reply_return(struct nats_core *home, struct nats_message *reply)
{
    unsigned core = nats_account_reply_core(reply->subject);
    if (core == core_id(home->core))
        return nats_account_import_reply(home, reply);
    return nats_parcel_add(home, core, reply, SLICE_NULL);
}

/* Publishes an imported message in the client's own account. Returns false if the client may get
 * "no responders", which would be wrong for a message that was dropped for lack of memory. */
static bool publish_in_own_account(struct nats_conn *conn, const struct wire_nats_request *request,
                                   struct buf *buf, struct nats_message *message)
{
    struct nats_core *home = conn->home;
    struct nats_message identified;
    bool is_for_own_jetstream =
        !message->is_forwarded && nats_account_import_has_prefix(request->subject, "$JS.API.");
    if (is_for_own_jetstream && nats_publish_account_identify(conn, request, buf))
        return true;
    if (!home->is_guarded || !nats_account_import_needs_run_as(conn))
        return nats_publish_spread(home, message);
    if (!nats_account_import_add_run_as(conn, message, &identified))
        return true;
    bool is_taken = nats_publish_spread(home, &identified);
    buf_unref(identified.payload.buf);
    return is_taken;
}

bool nats_publish_account_handle(struct nats_conn *conn, const struct wire_nats_request *request,
                                 struct buf *buf)
{
    struct nats_core *home = conn->home;
    bool is_reply = nats_account_reply_is_own(home, request->subject);
    bool is_sampled = nats_account_reply_is_sampled(request->subject);
    if (!is_reply && !is_sampled && !is_imported(conn->import_routes, request->subject))
        return false;
    struct nats_message message = message_of(conn, request, buf);
    if (is_sampled) {
        nats_account_import_publish_noted(home, &message, 0);
        return true;
    }
    if (is_reply)
        return reply_return(home, &message);
    message.is_forwarded =
        nats_account_import_is_requested(home, conn->import_routes, request->subject);
    bool is_taken = publish_in_own_account(conn, request, buf, &message);
    is_taken |= nats_account_import_forward(home, &message, conn->import_routes);
    if (!is_taken && request->reply.data && conn->connect.no_responders)
        nats_publish_unanswered(conn, request->subject, request->reply);
    return true;
}

// Decides which requests the server answers, and who may receive them and their answers.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/answers.h"

#include "broker/asker.h"
#include "broker/authorizer_accounts.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "lib/bus/receipt.h"
#include "nats/auth/config_leaf.h"
#include "nats/delivery/account_reply.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/awaited.h"
#include "nats/delivery/body.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/peers.h"

#define FAST_TOKENS 5 /* after the batch's id: flow, gap, sequence, operation and $FI */

static bool are_private(const struct nats_core *home)
{
    return home->is_guarded && !home->shares_replies;
}

static bool applies(const struct nats_conn *conn)
{
    return are_private(conn->home) && nats_authorizer_applies(conn);
}

static bool applies_in(const struct nats_core *home, uint32_t account)
{
    struct security_principal anyone;
    if (!are_private(home))
        return false;
    nats_authorizer_anonymous(home, account, &anyone);
    return account == 0 ||
           (anyone.account.data && broker_authorizer_accounts_restricts(home->core, &anyone));
}

static void log_withheld(struct nats_core *home, const char *what, struct slice subject)
{
    if (!atomic_exchange(&home->nats->has_withheld, true))
        log_info(home->nats->options.logger, "nats",
                 "%s was withheld, because the replies of JetStream belong to the user who asked; "
                 "set leat.nats.replies to shared if clients depend on such messages; further ones "
                 "are not logged subject=%.*s",
                 what, (int)MIN(subject.size, (size_t)256), (const char *)subject.data);
}

/* --- requests --------------------------------------------------------------------------------- */

/* Returns what follows "$JS.API." or "$JS.<domain>.API.", or a null slice. */
static struct slice api_of(struct slice subject)
{
    struct slice token;
    if (!slice_has_prefix_text(subject, "$JS.") || slice_has_prefix_text(subject, "$JS.ACK."))
        return SLICE_NULL;
    for (size_t i = 0; i < 3 && subject_token_next(&subject, &token); i++)
        if (slice_equal_text(token, "API"))
            return subject;
    return SLICE_NULL;
}

static bool is_upload(struct slice subject)
{
    return slice_has_prefix_text(subject, "$JS.SNAPSHOT.RESTORE.");
}

static bool asks_for_many(struct slice body)
{
    struct arena arena;
    struct nats_body_field field = {
        .body = body, .name = "batch", .other_name = "multi_last", .arena = &arena};
    arena_init(&arena, 0);
    bool is_found = nats_body_next(&field) || field.has_failed;
    arena_deinit(&arena);
    return is_found;
}

/* Returns the flags of a request to JetStream's own subjects, or 0 for any other subject. */
static unsigned flags_of_service(struct slice subject, struct slice body)
{
    struct slice api = api_of(subject);
    bool is_ack = slice_has_prefix_text(subject, "$JS.ACK.");
    if (!api.data && !is_ack && !is_upload(subject))
        return 0;
    bool is_series = is_ack
                         ? slice_has_prefix_text(body, "+NXT")
                         : slice_has_prefix_text(api, "CONSUMER.MSG.NEXT.") ||
                               (slice_has_prefix_text(api, "DIRECT.GET.") && asks_for_many(body));
    return NATS_AWAITED_ANSWER | (is_series ? NATS_AWAITED_SERIES : 0) |
           (slice_has_prefix_text(subject, "$JS.API.") ? 0 : NATS_AWAITED_FAR);
}

static unsigned flags_of(struct nats_core *home, uint32_t account, struct slice subject,
                         struct slice body)
{
    if (slice_has_prefix_text(subject, "$JS."))
        return flags_of_service(subject, body);
    return nats_authorizer_is_acknowledged(home, account, subject) ||
                   (home->nats->gateways && nats_gateways_is_stored(home, account, subject))
               ? NATS_AWAITED_ANSWER
               : 0;
}

/* Each message of a fast batch has its own reply subject, and its client accepts any of them. */
static bool await_on(struct nats_conn *conn, struct slice reply, unsigned flags)
{
    if (nats_account_reply_is_fast(reply)) {
        for (size_t dots = 0; reply.size > 0 && dots < FAST_TOKENS; reply.size--)
            dots += reply.data[reply.size - 1] == '.';
        flags |= NATS_AWAITED_PREFIX | NATS_AWAITED_SERIES;
    }
    if (nats_awaited_add(&conn->awaited, conn->home->core, (struct bus_reply){reply, conn->asker},
                         flags))
        return true;
    nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
    return false;
}

/* If the request starts a backup, adds the subject of its chunks. False: it cannot be added. */
static bool backup_add(struct nats_awaited **table, struct core *core, struct slice subject,
                       struct slice body, uint64_t asker)
{
    struct arena arena;
    struct nats_body_field field = {.body = body, .name = "deliver_subject", .arena = &arena};
    struct bus_reply to = {.asker = asker};
    if (!slice_has_prefix_text(api_of(subject), "STREAM.SNAPSHOT."))
        return true;
    arena_init(&arena, 0);
    while (nats_body_next(&field))
        to.subject = field.text;
    unsigned flags = flags_of_service(subject, body) | NATS_AWAITED_SERIES;
    bool is_ok =
        !field.has_failed && (to.subject.size == 0 || nats_awaited_add(table, core, to, flags));
    arena_deinit(&arena);
    return is_ok;
}

void nats_answers_identify(struct nats_conn *conn)
{
    if (!conn->home->is_guarded || (conn->asker & BUS_ASKER_EXCLUSIVE))
        return;
    uint64_t asker = broker_asker_of(conn->principal->account, conn->principal->name);
    if (asker != conn->asker)
        nats_awaited_free(&conn->awaited, conn->home->core);
    conn->asker = asker;
}

bool nats_answers_expect(struct nats_conn *conn, const struct wire_nats_request *request)
{
    if (!applies(conn) || (conn->via & NATS_VIA_ANSWER))
        return true;
    struct slice body = nats_body_of_request(request);
    unsigned flags = flags_of(conn->home, conn->account, request->subject, body);
    if (!backup_add(&conn->awaited, conn->home->core, request->subject, body, conn->asker)) {
        nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
        return false;
    }
    if (flags != 0 && nats_config_leaf_has_far_api(conn->home->config, conn->account))
        flags |= NATS_AWAITED_FAR;
    if (flags != 0)
        return await_on(conn, request->reply, flags);
    /* A client with one reply subject for all requests has given up on the previous one. The end
     * of a series from another domain is not marked. */
    struct nats_awaited_entry *entry =
        nats_awaited_find(conn->awaited, conn->home->core, request->reply);
    if (entry && (!(entry->flags & NATS_AWAITED_SERIES) || (entry->flags & NATS_AWAITED_FAR))) {
        entry->count = 1;
        nats_awaited_answer(conn->awaited, conn->home->core, entry, true);
    }
    return true;
}

bool nats_answers_are_exclusive(struct nats_core *home, uint32_t account, struct slice subject)
{
    return applies_in(home, account) && flags_of(home, account, subject, SLICE_NULL) != 0;
}

void nats_answers_cancel(struct nats_conn *conn, struct slice reply)
{
    struct nats_awaited_entry *entry = nats_awaited_find(conn->awaited, conn->home->core, reply);
    if (entry)
        nats_awaited_answer(conn->awaited, conn->home->core, entry, true);
}

unsigned nats_answers_expect_imported(struct nats_core *home, const struct nats_message *request,
                                      uint32_t account, struct slice subject, struct slice reply)
{
    struct nats_conn *conn = request->publisher;
    if (request->asker == 0 || !are_private(home))
        return 0;
    unsigned flags = flags_of(home, account, subject, nats_body_of(request));
    bool is_asker = flags != 0 && conn && conn->asker == request->asker && applies(conn);
    if (is_asker && !flags_of(home, request->account, request->subject, nats_body_of(request)))
        (void)await_on(conn, reply, flags);
    return is_asker || applies_in(home, account) ? flags : 0;
}

/* --- receivers -------------------------------------------------------------------------------- */

/* The answers of such a peer look like the messages of its clients. */
static bool has_older_peer(const struct nats_core *home)
{
    if (home->peers)
        list_for_each (node, &home->peers->links)
            if (!LIST_ENTRY(node, struct nats_link, node)->peer.names_askers)
                return true;
    return false;
}

bool nats_answers_is_genuine(struct nats_core *home, const struct nats_message *message,
                             uint64_t asker, unsigned flags)
{
    bool is_answer = message->via & NATS_VIA_ANSWER;
    if (is_answer ? message->asker == asker
                  : ((flags & NATS_AWAITED_FAR) && message->leaf != 0) || has_older_peer(home))
        return true;
    if (are_private(home))
        log_withheld(home, "a message in place of the server's reply", nats_conn_address(message));
    return !are_private(home);
}

/* This domain's own messages do not pass, because a client can aim a consumer at any subject. */
bool nats_answers_is_from_other_domain(struct nats_core *home, const struct nats_message *message)
{
    if (message->leaf != 0 || (message->via & NATS_VIA_DISTANT) ||
        !applies_in(home, message->account) || has_older_peer(home))
        return true;
    log_withheld(home, "a message in place of an origin's delivery", nats_conn_address(message));
    return false;
}

static bool is_private_answer(const struct nats_message *message)
{
    return (message->via & NATS_VIA_ANSWER) && !message->to.data;
}

static bool is_private_request(const struct nats_message *message)
{
    struct slice to = nats_conn_address(message);
    return slice_has_prefix_text(to, "$JS.") && (api_of(to).data || is_upload(to));
}

/* A link leads to other domains. The subject of an upload is secret, so a link that names it
 * literally leads to the server that has chosen it. */
static bool leads_to_server(const struct nats_sub *sub, const struct nats_message *message)
{
    return sub->conn->leaf != 0 && (!is_upload(nats_conn_address(message)) ||
                                    !subject_has_wildcard(interest_subject(&sub->interest)));
}

bool nats_answers_may_deliver(const struct nats_sub *sub, const struct nats_message *message)
{
    struct nats_conn *conn = sub->conn;
    struct slice to = nats_conn_address(message);
    bool is_own = message->asker == conn->asker && conn->asker != 0;
    if (is_own && (message->via & NATS_VIA_ANSWER))
        return true;
    if (!is_own && (message->via & NATS_VIA_PERSONAL))
        return false;
    const struct nats_awaited_entry *entry = nats_awaited_find(conn->awaited, conn->home->core, to);
    if (entry && !nats_answers_is_genuine(conn->home, message, conn->asker, entry->flags))
        return false;
    if (is_private_answer(message) && (message->asker & BUS_ASKER_EXCLUSIVE))
        return false;
    bool is_private = is_private_answer(message) ||
                      (!is_own && is_private_request(message) && !leads_to_server(sub, message));
    if (!is_private || !applies(conn) ||
        broker_asker_is_super(conn->home->core, conn->principal->name))
        return true;
    log_withheld(conn->home, "another user's request or reply", to);
    return false;
}

void nats_answers_note(struct nats_conn *conn, const struct nats_message *message)
{
    struct core *core = conn->home->core;
    struct nats_awaited_entry *entry =
        nats_awaited_find(conn->awaited, core, nats_conn_address(message));
    if (entry)
        nats_awaited_answer(conn->awaited, core, entry, message->is_last);
}

bool nats_answers_is_private(const struct nats_core *home, const struct nats_message *message)
{
    if ((is_private_answer(message) && (message->asker & BUS_ASKER_EXCLUSIVE)) ||
        (message->via & NATS_VIA_PERSONAL))
        return true;
    return (is_private_answer(message) || is_private_request(message)) &&
           applies_in(home, message->account);
}

bool nats_answers_is_reserved(const struct nats_core *home, struct slice user, struct slice subject)
{
    static const char *const prefixes[] = {"$JS.M.", "$JS.S.", "$JSC.R.", BUS_RECEIPT_PREFIX};
    for (size_t i = 0; subject.size > 0 && subject.data[0] == '$' && i < COUNT_OF(prefixes); i++)
        if (slice_has_prefix_text(subject, prefixes[i]))
            return are_private(home) && !broker_asker_is_super(home->core, user);
    return false;
}

/* --- leaf links ------------------------------------------------------------------------------- */

bool nats_answers_relay(struct nats_conn *link, const struct nats_message *message)
{
    bool is_exclusive = message->asker & BUS_ASKER_EXCLUSIVE;
    if (message->asker == 0 || !message->reply.data || (message->via & NATS_VIA_ANSWER) ||
        !(is_exclusive || are_private(link->home)))
        return true;
    struct core *core = link->home->core;
    struct slice to = nats_conn_address(message), body = nats_body_of(message);
    struct bus_reply reply = {message->reply, message->asker};
    unsigned flags = flags_of_service(to, body);
    if (flags == 0 || (nats_awaited_add(&link->relayed, core, reply, flags) &&
                       backup_add(&link->relayed, core, to, body, message->asker)))
        return true;
    log_withheld(link->home, "a request with the reply subject of another user", message->reply);
    return false;
}

uint64_t nats_answers_relayed(struct nats_conn *link, struct slice subject)
{
    struct nats_awaited_entry *entry = nats_awaited_find(link->relayed, link->home->core, subject);
    uint64_t asker = entry ? entry->asker : 0;
    if (entry)
        nats_awaited_answer(link->relayed, link->home->core, entry, false);
    return asker;
}

void nats_answers_free(struct nats_conn *conn)
{
    nats_awaited_free(&conn->awaited, conn->home->core);
    nats_awaited_free(&conn->relayed, conn->home->core);
}

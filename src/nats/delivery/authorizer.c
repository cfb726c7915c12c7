// Maps a subject to its topic and checks the operation with the broker's authorizer.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/authorizer.h"

#include "broker/account.h"
#include "broker/asker.h"
#include "broker/authorizer_accounts.h"
#include "broker/mask.h"
#include "broker/run_as.h"
#include "broker/staleness.h"
#include "broker/tenant.h"
#include "lib/base/subject.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/audit.h"
#include "nats/delivery/body.h"
#include "nats/delivery/bound.h"
#include "nats/delivery/mapping.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/queue_sweep.h"
#include "nats/delivery/state.h"
#include "nats/delivery/streams.h"
#include "nats/delivery/view.h"
#include "state/audit/audit.h"

#define STORED_SIZE_MAX                                                                            \
    (sizeof(BROKER_TOPIC_NAME_HIDDEN) + BROKER_ACCOUNT_PREFIX_SIZE_MAX +                           \
     3 * BROKER_TOPIC_NAME_SIZE_MAX)

/* The clients of a peer, for which a connection without a socket may stand, have no address. */
static void caller_of(const struct nats_conn *conn, struct broker_caller *out)
{
    if (conn->is_route)
        *out = (struct broker_caller){.principal = conn->principal};
    else
        broker_authorizer_caller(conn->principal, conn_peer_address(conn->conn), out);
}

/* Returns the stored name of the subject's topic, or a null slice. account is the account's prefix,
 * or null for $G. memory holds BROKER_SUBJECT_VIEW_SIZE_MAX bytes. */
static struct slice topic_of(struct nats_core *home, struct slice account, struct slice subject,
                             uint8_t *memory)
{
    if (account.data)
        return nats_streams_find(home->streams, account, subject);
    struct slice name;
    int32_t partition;
    enum broker_subject_kind kind =
        broker_subject_parse(home->nats->view_prefix, subject, memory, &name, &partition);
    if (kind == BROKER_SUBJECT_TOPIC || kind == BROKER_SUBJECT_PARTITION)
        return name;
    const struct nats_bound *bound = nats_bound_find(&home->global, subject);
    return bound ? bound->topic->name : nats_streams_find(home->streams, account, subject);
}

/* The same for a client's subject. Also returns a null slice if no ACLs apply to the client. */
static struct slice topic_for(const struct nats_conn *conn, struct slice subject, uint8_t *memory)
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    if (!nats_authorizer_applies(conn))
        return SLICE_NULL;
    const struct core *core = conn->home->core;
    struct slice topic =
        topic_of(conn->home, broker_account_prefix(conn->principal, prefix), subject, memory);
    /* A super user may use the subject, whichever stream turns out to have it. */
    return nats_streams_is_unknown(topic) && broker_asker_is_super(core, conn->principal->name) &&
                   !broker_mask_has_user(core, conn->principal)
               ? SLICE_NULL
               : topic;
}

bool nats_authorizer_is_waiting(const struct nats_conn *conn, struct slice subject)
{
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
    return conn->home->is_guarded &&
           security_permissions_publish(conn->principal->permissions, subject) &&
           nats_streams_is_unknown(topic_for(conn, subject, memory));
}

bool nats_authorizer_applies(const struct nats_conn *conn)
{
    const struct core *core = conn->home->core;
    return broker_authorizer_is_enabled(core) &&
           (conn->account == 0 || broker_authorizer_accounts_restricts(core, conn->principal));
}

bool nats_authorizer_is_acknowledged(struct nats_core *home, uint32_t account, struct slice subject)
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    struct security_principal anyone;
    if (account != 0) {
        nats_authorizer_anonymous(home, account, &anyone);
        return anyone.account.data &&
               nats_streams_acknowledges(home->streams, broker_account_prefix(&anyone, prefix),
                                         subject);
    }
    if (nats_streams_acknowledges(home->streams, SLICE_NULL, subject) ||
        nats_view_has(&home->global, subject))
        return true;
    const struct nats_bound *bound = nats_bound_find(&home->global, subject);
    return bound && !bound->topic->stream_config;
}

bool nats_authorizer_is_stale(const struct nats_conn *conn)
{
    return broker_staleness_refuses(conn->home->core, conn->principal);
}

/* Returns the stored topic name of a stream in the client's account. */
static struct slice stored_name(const struct nats_conn *conn, struct slice stream,
                                uint8_t memory[STORED_SIZE_MAX])
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    size_t size = sizeof(BROKER_TOPIC_NAME_HIDDEN) - 1;
    struct slice account = broker_account_prefix(conn->principal, prefix);
    if (!account.data)
        return stream;
    memcpy(memory, BROKER_TOPIC_NAME_HIDDEN, size);
    memcpy(memory + size, account.data + 1, account.size - 1);
    size += account.size - 1;
    /* longer names are invalid anyway */
    stream.size = MIN(stream.size, (size_t)BROKER_TOPIC_NAME_SIZE_MAX);
    return slice_make(memory, size + broker_account_escape(stream, memory + size));
}

static bool is_allowed(const struct nats_conn *conn, enum security_acl_resource resource,
                       enum security_acl_operation operation, struct slice name)
{
    uint8_t memory[STORED_SIZE_MAX];
    struct broker_caller caller;
    if (resource == SECURITY_ACL_TOPIC && conn->account != 0)
        name = stored_name(conn, name, memory);
    caller_of(conn, &caller);
    return !nats_authorizer_is_stale(conn) &&
           broker_authorizer_allows(conn->home->core, &caller, resource, operation, name);
}

static struct slice after_prefix(struct slice text, const char *prefix)
{
    size_t size = strlen(prefix);
    if (text.size < size || memcmp(text.data, prefix, size) != 0)
        return SLICE_NULL;
    return slice_make(text.data + size, text.size - size);
}

const struct nats_api_right *nats_authorizer_right(struct slice name, struct slice *out_rest)
{
    static const struct nats_api_right rows[] = {
#define NATS_API_RIGHT(name, scope, operation, action)                                             \
    {name, NATS_API_##scope, SECURITY_ACL_##operation, AUDIT_##action},
#include "nats/delivery/api_rights.def"
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        *out_rest = after_prefix(name, rows[i].name);
        if (out_rest->data && (out_rest->size > 0) == (out_rest->data[-1] == '.'))
            return &rows[i];
    }
    return NULL;
}

static bool is_api_allowed(struct nats_conn *conn, struct slice name)
{
    struct slice rest, stream;
    const struct nats_api_right *right = nats_authorizer_right(name, &rest);
    if (!right || right->scope == NATS_API_FILTERED)
        return right != NULL;
    if (right->scope == NATS_API_CLUSTER)
        return is_allowed(conn, SECURITY_ACL_CLUSTER, right->operation,
                          SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME));
    if (!subject_token_next(&rest, &stream))
        return false;
    return right->operation == SECURITY_ACL_CREATE
               ? nats_authorizer_may_create(conn, stream)
               : is_allowed(conn, SECURITY_ACL_TOPIC, right->operation, stream);
}

bool nats_authorizer_filters(const struct nats_conn *conn, struct slice subject)
{
    struct slice rest;
    const struct nats_api_right *right =
        nats_authorizer_right(after_prefix(subject, "$JS.API."), &rest);
    return right && right->scope == NATS_API_FILTERED && nats_authorizer_applies(conn);
}

/* The stream follows $JS.ACK. or $JS.FC., or two more tokens if rest has long_count of them. */
static struct slice stream_in(struct slice rest, size_t long_count)
{
    struct slice tokens[3] = {SLICE_NULL, SLICE_NULL, SLICE_NULL};
    size_t count = subject_token_count(rest);
    for (size_t i = 0; i < COUNT_OF(tokens); i++)
        (void)subject_token_next(&rest, &tokens[i]);
    return tokens[count >= long_count ? 2 : 0];
}

static struct slice ack_stream(struct slice rest)
{
    return stream_in(rest, 9);
}

/* Returns the stream of an acknowledgement or a flow control response, which can acknowledge
 * messages too. Returns a null slice for any other subject. */
static struct slice acked_stream(struct slice subject)
{
    struct slice ack = after_prefix(subject, "$JS.ACK."), flow = after_prefix(subject, "$JS.FC.");
    return ack.data ? ack_stream(ack) : flow.data ? stream_in(flow, 5) : SLICE_NULL;
}

static bool is_ack_allowed(struct nats_conn *conn, struct slice rest)
{
    return is_allowed(conn, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, ack_stream(rest));
}

/* Returns the stream of an acknowledgement or of a request that accepts a mask, or a null slice. */
static struct slice maskable_stream(struct slice subject)
{
    struct slice rest, stream = acked_stream(subject);
    if (stream.data)
        return stream;
    const struct nats_api_right *right =
        nats_authorizer_right(after_prefix(subject, "$JS.API."), &rest);
    bool is_maskable =
        right && right->scope == NATS_API_MASKABLE && subject_token_next(&rest, &stream);
    return is_maskable ? stream : SLICE_NULL;
}

bool nats_authorizer_is_masked(const struct nats_conn *conn, struct slice subject)
{
    uint8_t memory[STORED_SIZE_MAX];
    struct broker_caller caller;
    if (!broker_mask_has_user(conn->home->core, conn->principal) || !nats_authorizer_applies(conn))
        return false;
    /* Another account would serve the request without knowing the client or the mask. */
    for (const struct nats_import_route *at = conn->import_routes; at; at = at->next)
        if (subject_matches(subject, at->from_filter))
            return false;
    struct slice stream = maskable_stream(subject);
    caller_of(conn, &caller);
    return stream.data && !nats_authorizer_is_stale(conn) &&
           broker_mask_find(conn->home->core, &caller, stored_name(conn, stream, memory));
}

/* Only JetStream knows a stream's retention and a consumer's creator, which decide whether READ is
 * enough. DELETE always is. */
static bool may_lack_consumer_right(const struct nats_conn *conn, struct slice subject)
{
    if (!after_prefix(subject, "$JS.API.CONSUMER.").data && after_prefix(subject, "$JS.API.").data)
        return false;
    struct slice stream = maskable_stream(subject);
    return stream.data && nats_authorizer_applies(conn) &&
           !is_allowed(conn, SECURITY_ACL_TOPIC, SECURITY_ACL_DELETE, stream);
}

bool nats_authorizer_needs_user(const struct nats_conn *conn, struct slice subject)
{
    return may_lack_consumer_right(conn, subject) || nats_authorizer_is_masked(conn, subject);
}

/* Links and routes lead to other servers. */
static bool is_for_servers(const struct nats_conn *conn, struct slice subject)
{
    return nats_answers_is_reserved(conn->home, conn->principal->name, subject) &&
           conn->leaf == 0 && !conn->is_route && nats_authorizer_applies(conn);
}

static bool is_jetstream_allowed(struct nats_conn *conn, struct slice subject)
{
    struct slice api = after_prefix(subject, "$JS.API.");
    if (!nats_authorizer_applies(conn))
        return true;
    struct slice acked = acked_stream(subject);
    return !is_for_servers(conn, subject) && (!api.data || is_api_allowed(conn, api)) &&
           (!acked.data || is_allowed(conn, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, acked));
}

static bool is_subject_allowed(struct nats_conn *conn, struct slice subject,
                               enum security_acl_operation operation)
{
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
    struct broker_caller caller;
    if (operation == SECURITY_ACL_WRITE && is_for_servers(conn, subject))
        return false;
    struct slice topic = topic_for(conn, subject, memory);
    if (!topic.data)
        return true;
    caller_of(conn, &caller);
    return !nats_authorizer_is_stale(conn) &&
           broker_authorizer_allows(conn->home->core, &caller, SECURITY_ACL_TOPIC, operation,
                                    topic);
}

bool nats_authorizer_may_publish(struct nats_conn *conn, struct slice subject)
{
    if (subject.size > 4 && memcmp(subject.data, "$JS.", 4) == 0)
        return is_jetstream_allowed(conn, subject) || nats_authorizer_is_masked(conn, subject);
    return is_subject_allowed(conn, subject, SECURITY_ACL_WRITE);
}

/* --- writes on behalf of a client ------------------------------------------------------------- */

static bool may_write(struct nats_conn *conn, struct slice subject)
{
    if (!after_prefix(subject, "$JS.").data)
        return is_subject_allowed(conn, subject, SECURITY_ACL_WRITE);
    /* The responder's rights would decide. Other servers pass deliveries with their ack subject. */
    bool is_delivery = (conn->leaf != 0 || conn->is_route) && acked_stream(subject).data;
    return is_jetstream_allowed(conn, subject) &&
           (is_delivery || !may_lack_consumer_right(conn, subject));
}

bool nats_authorizer_may_direct(struct nats_conn *conn, struct slice subject)
{
    if (!nats_authorizer_applies(conn))
        return true;
    /* Check both subjects: mappings apply when a client replies, but not when the server does. */
    struct text mapped;
    text_init(&mapped);
    (void)nats_mapping_find(conn->home, conn->mappings, subject, &mapped);
    bool is_fine = !mapped.failed && may_write(conn, subject) &&
                   (mapped.size == 0 || may_write(conn, text_slice(&mapped)));
    text_deinit(&mapped);
    return is_fine;
}

/* Returns a deliver_subject that the client may not write to, or a null slice. */
static struct slice find_delivery(struct nats_conn *conn, struct slice body, const char *parent,
                                  struct arena *arena)
{
    struct nats_body_field to = {
        .body = body, .parent = parent, .name = "deliver_subject", .arena = arena};
    while (nats_body_next(&to))
        if (to.text.data && !is_subject_allowed(conn, to.text, SECURITY_ACL_WRITE))
            return to.value.raw;
    return to.has_failed ? to.value.raw : SLICE_NULL;
}

/* Returns a mirror or source origin that the client may not read, or a null slice. */
static struct slice find_origin(struct nats_conn *conn, struct slice body, const char *parent,
                                struct arena *arena)
{
    struct nats_body_field name = {.body = body, .parent = parent, .name = "name", .arena = arena};
    while (nats_body_next(&name))
        if (name.text.data && !is_allowed(conn, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, name.text))
            return name.value.raw;
    return name.has_failed ? name.value.raw : SLICE_NULL;
}

/* Returns the stream or subject in the body that is denied to the client, or a null slice. */
static struct slice find_denied_in_body(struct nats_conn *conn, struct slice subject,
                                        struct slice body)
{
    struct arena arena;
    struct slice refused = SLICE_NULL;
    bool is_stream = after_prefix(subject, "$JS.API.STREAM.CREATE.").data ||
                     after_prefix(subject, "$JS.API.STREAM.UPDATE.").data;
    if (!nats_authorizer_applies(conn))
        return SLICE_NULL;
    arena_init(&arena, 0);
    if (is_stream) {
        refused = find_origin(conn, body, "mirror", &arena);
        refused = refused.data ? refused : find_origin(conn, body, "sources", &arena);
    } else if (after_prefix(subject, "$JS.API.CONSUMER.").data) {
        refused = find_delivery(conn, body, "config", &arena);
    } else if (after_prefix(subject, "$JS.API.STREAM.SNAPSHOT.").data) {
        refused = find_delivery(conn, body, NULL, &arena);
    }
    arena_deinit(&arena);
    return refused;
}

bool nats_authorizer_is_flow_request(const struct wire_nats_request *request)
{
    return after_prefix(request->reply, "$JS.FC.").data &&
           slice_equal_text(request->payload, "NATS/1.0 100 FlowControl Request\r\n\r\n");
}

struct slice nats_authorizer_find_denied(struct nats_conn *conn,
                                         const struct wire_nats_request *request)
{
    struct slice subject = request->subject;
    bool is_service = subject.size > 0 && subject.data[0] == '$';
    if (request->reply.data && !after_prefix(request->reply, "_INBOX.").data &&
        !(conn->leaf != 0 && nats_authorizer_is_flow_request(request)) &&
        !nats_authorizer_may_direct(conn, request->reply))
        return request->reply;
    return is_service ? find_denied_in_body(conn, subject, nats_body_of_request(request))
                      : SLICE_NULL;
}

/* Returns the stored name of the group that stands for the consumers of a delivery's stream. */
static struct slice group_of(const struct nats_conn *conn, const struct nats_message *message,
                             uint8_t memory[STORED_SIZE_MAX])
{
    struct slice stream = acked_stream(message->reply);
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    uint8_t *at = slice_put(memory, broker_account_prefix(conn->principal, prefix));
    stream.size = MIN(stream.size, (size_t)BROKER_TOPIC_NAME_SIZE_MAX);
    return slice_make(memory, (size_t)(slice_put(at, stream) - memory));
}

/* A subscriber takes a push consumer's messages, as a pull request does
 * (jetstream/stream/sharing.h). */
static bool may_consume(struct nats_conn *conn, const struct nats_message *message)
{
    uint8_t memory[STORED_SIZE_MAX];
    const struct security_principal *user = conn->principal;
    if (message->asker == conn->asker || !nats_queue_sweep_is_pushed(message) ||
        !nats_authorizer_applies(conn))
        return true;
    return is_allowed(conn, SECURITY_ACL_GROUP, SECURITY_ACL_READ,
                      group_of(conn, message, memory)) ||
           is_allowed(conn, SECURITY_ACL_TOPIC, SECURITY_ACL_DELETE,
                      acked_stream(message->reply)) ||
           message->asker == broker_asker_of(user->account, user->name);
}

static bool is_delivery_allowed(struct nats_conn *conn, const struct nats_message *message)
{
    /* A consumer's delivery is a record of the stream named in its ack subject. */
    struct slice ack = message->to.data ? after_prefix(message->reply, "$JS.ACK.") : SLICE_NULL;
    if (!is_subject_allowed(conn, nats_conn_address(message), SECURITY_ACL_READ))
        return false;
    if (message->origin.is_set && nats_authorizer_applies(conn)) {
        struct broker_caller caller;
        caller_of(conn, &caller);
        enum err err = broker_mask_may_receive(conn->home->core, &caller, &message->origin.topic,
                                               message->origin.mask);
        if (err != ERR_NOT_FOUND)
            return !err && !nats_authorizer_is_stale(conn);
    }
    return !ack.data || !nats_authorizer_applies(conn) || is_ack_allowed(conn, ack);
}

/* Returns the stored name of the topic whose ACLs deny the message, or a null slice. */
static struct slice denying_topic(struct nats_conn *conn, const struct nats_message *message,
                                  uint8_t *memory)
{
    if (!is_subject_allowed(conn, nats_conn_address(message), SECURITY_ACL_READ))
        return topic_for(conn, nats_conn_address(message), memory);
    const struct broker_topic *origin =
        message->origin.is_set
            ? broker_topic_find_id(conn->home->core, BROKER_SCOPE_BOTH, &message->origin.topic)
            : NULL;
    if (origin)
        return origin->name;
    struct slice ack = after_prefix(message->reply, "$JS.ACK.");
    return ack.data ? stored_name(conn, ack_stream(ack), memory) : SLICE_NULL;
}

static NOINLINE void audit_withheld(struct nats_conn *conn, const struct nats_message *message,
                                    bool is_readable)
{
    uint8_t memory[STORED_SIZE_MAX + BROKER_SUBJECT_VIEW_SIZE_MAX]; /* holds either name */
    struct slice topic = denying_topic(conn, message, memory);
    if (topic.size > 0 && !nats_streams_is_unknown(topic))
        nats_audit_withhold(conn, is_readable ? "group" : "topic", topic);
}

bool nats_authorizer_may_deliver(struct nats_conn *conn, const struct nats_message *message)
{
    bool is_readable = is_delivery_allowed(conn, message);
    if (is_readable && may_consume(conn, message))
        return true;
    if (!conn->is_route && audit_is_on(conn->home->core) && !nats_authorizer_is_stale(conn))
        audit_withheld(conn, message, is_readable);
    return false;
}

void nats_authorizer_anonymous(const struct nats_core *home, uint32_t account,
                               struct security_principal *out)
{
    *out = security_principal_anonymous;
    out->account = nats_account_state_name(home, account);
    out->is_system = account != 0 && slice_equal(out->account, home->config->system_account);
}

bool nats_authorizer_trusts(const struct nats_conn *conn, const struct nats_message *message,
                            const struct nats_link *link)
{
    if (!link->is_member)
        return false;
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX], stored[STORED_SIZE_MAX];
    struct core *core = conn->home->core;
    struct slice topic = topic_for(conn, nats_conn_address(message), memory);
    bool is_view =
        conn->account == 0 && nats_view_has(&conn->home->global, nats_conn_address(message));
    /* Only a node with JetStream knows the subjects of the cluster's streams. */
    if (topic.data && !is_view && !link->peer.has_jetstream)
        return false;
    struct slice ack = message->to.data ? after_prefix(message->reply, "$JS.ACK.") : SLICE_NULL;
    struct slice stream = ack.data ? stored_name(conn, ack_stream(ack), stored) : SLICE_NULL;
    return !(topic.data && broker_topic_find(core, BROKER_SCOPE_LOCAL, topic)) &&
           !(stream.data && broker_topic_find(core, BROKER_SCOPE_LOCAL, stream)) &&
           !(message->origin.is_set &&
             broker_topic_find_id(core, BROKER_SCOPE_LOCAL, &message->origin.topic));
}

bool nats_authorizer_is_owner(const struct nats_conn *conn, const struct nats_message *message,
                              const struct nats_link *link)
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    if (!link->is_gateway || message->to.data ||
        (conn->account == 0 && nats_bound_find(&conn->home->global, message->subject)))
        return false;
    struct slice region = nats_streams_region(
        conn->home->streams, broker_account_prefix(conn->principal, prefix), message->subject);
    return region.data && slice_equal(region, link->peer.region);
}

/* Returns a connection that stands for the clients of a peer. It refers to *anonymous. */
static struct nats_conn clients_of(struct nats_core *home, uint32_t account,
                                   struct security_principal *anonymous)
{
    nats_authorizer_anonymous(home, account, anonymous);
    return (struct nats_conn){
        .home = home, .account = account, .principal = anonymous, .is_route = true};
}

bool nats_authorizer_peer_checks(struct nats_core *home, const struct nats_message *message,
                                 const struct nats_link *link)
{
    struct security_principal anonymous;
    const struct nats_conn clients = clients_of(home, message->account, &anonymous);
    return nats_authorizer_trusts(&clients, message, link);
}

bool nats_authorizer_may_forward(struct nats_core *home, const struct nats_message *message,
                                 const struct nats_link *link)
{
    struct security_principal anonymous;
    struct nats_conn clients = clients_of(home, message->account, &anonymous);
    return anonymous.account.data &&
           (nats_authorizer_trusts(&clients, message, link) ||
            (!message->origin.is_set && nats_authorizer_is_owner(&clients, message, link)) ||
            nats_authorizer_may_deliver(&clients, message));
}

void nats_authorizer_write_run_as(const struct nats_conn *conn, struct text *out)
{
    struct broker_caller caller;
    caller_of(conn, &caller);
    broker_run_as_format(&caller, SLICE_NULL, out);
}

bool nats_authorizer_may_publish_as(struct nats_core *home, struct slice account,
                                    struct slice run_as, struct slice subject)
{
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX], prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    const struct security_principal user = {.account = account};
    struct broker_run_as creator;
    if (!home->is_guarded)
        return true;
    if (broker_run_as_parse(run_as, &creator) &&
        nats_answers_is_reserved(home, creator.name, subject))
        return !broker_run_as_is_restricted(home->core, run_as, account);
    struct slice topic = topic_of(home, broker_account_prefix(&user, prefix), subject, memory);
    return !topic.data || broker_run_as_may_write(home->core, run_as, account, topic);
}

void nats_authorizer_configure(struct nats_core *home)
{
    const struct nats_config *config = home->config;
    bool has_system =
        config->system_account.data && nats_config_account(config, config->system_account);
    broker_tenant_announce(home->core,
                           config->has_operator || config->accounts.count > (size_t)has_system);
    broker_authorizer_accounts_announce(home->core, config->has_operator);
    if (core_id(home->core) != 0 || !broker_authorizer_accounts_is_upgrading(home->core))
        return;
    const struct nats_account *account;
    for (size_t position = 0; (account = map_next(&config->accounts, &position));)
        if (!slice_equal(account->name, config->system_account))
            broker_authorizer_accounts_add(home->core, account->name);
}

bool nats_authorizer_may_create(struct nats_conn *conn, struct slice topic)
{
    return !broker_authorizer_is_enabled(conn->home->core) ||
           is_allowed(conn, SECURITY_ACL_CLUSTER, SECURITY_ACL_CREATE,
                      SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME)) ||
           is_allowed(conn, SECURITY_ACL_TOPIC, SECURITY_ACL_CREATE, topic);
}

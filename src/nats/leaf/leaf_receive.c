// Turns what arrives on a link into the subscriptions and messages of one client.
// SPDX-License-Identifier: Apache-2.0
//
// A queue group of weight n becomes n subscriptions, numbered from 0 without gaps. The rest of the
// server therefore counts its members like those of any client.
#include <strings.h>

#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "lib/wire/nats_headers.h"
#include "nats/delivery/account_copy.h"
#include "nats/delivery/account_import.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/audit.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/publish.h"
#include "nats/delivery/reply.h"
#include "nats/delivery/view.h"
#include "nats/leaf/state.h"
#include "nats/view/view_live.h"

#define ACK_DOTS       8 /* in the shortest subject for acknowledgements */
#define SHOWN_SIZE_MAX 128
#define REQUEST_INFO   "Nats-Request-Info"

/* The hub has told the spoke its permissions, so a violation closes the link. A hub does not know
 * all rules of a spoke, which therefore only drops what they deny. */
static void violate(struct nats_leaf *leaf, const char *operation, struct slice subject)
{
    nats_audit_refuse(&leaf->client.conn, operation, subject);
    if (!leaf->spec)
        nats_leaf_link_fail(
            leaf, NATS_REASON_PROTOCOL_VIOLATION, "Permissions Violation for %s \"%.*s\"",
            operation, (int)MIN(subject.size, (size_t)SHOWN_SIZE_MAX), (const char *)subject.data);
}

/* --- interest --------------------------------------------------------------------------------- */

/* Describes one member. Its sid is its subject, its queue and its number. */
static struct wire_nats_request member_of(const struct wire_nats_route_frame *frame,
                                          uint32_t number, struct text *scratch)
{
    struct wire_nats_request request = {.subject = frame->subject, .sid = frame->subject};
    if (!frame->groups.data)
        return request;
    text_clear(scratch);
    text_add(scratch, frame->subject);
    text_add_text(scratch, " ");
    text_add(scratch, frame->groups);
    text_add_format(scratch, "%c%u", NATS_LEAVES_FAR, number);
    request.sid = text_slice(scratch);
    if (!scratch->failed)
        request.queue = slice_make(scratch->data + frame->subject.size + 1, frame->groups.size + 1);
    return request;
}

static struct nats_sub *member_find(struct nats_conn *conn,
                                    const struct wire_nats_route_frame *frame, uint32_t number,
                                    struct text *scratch)
{
    if (!frame->groups.data && number > 0)
        return NULL;
    struct slice sid = member_of(frame, number, scratch).sid;
    return scratch->failed ? NULL : nats_sids_get(&conn->subs, sid);
}

static enum err set_weight(struct nats_leaf *leaf, const struct wire_nats_route_frame *frame,
                           struct text *scratch)
{
    struct nats_conn *conn = &leaf->client.conn;
    uint32_t weight = MIN(frame->weight, (uint32_t)NATS_LEAF_WEIGHT_MAX), count = weight;
    struct nats_sub *sub;
    for (uint32_t i = weight; (sub = member_find(conn, frame, i, scratch)) != NULL; i++) {
        nats_subs_remove(sub);
        leaf->filter_count -= i == 0;
    }
    while (count > 0 && !member_find(conn, frame, count - 1, scratch))
        count--;
    int64_t own_max = conn->principal->limits.subscriptions_max;
    unsigned count_max = conn->config->subscriptions_max;
    if (count == 0 && weight > 0 &&
        ((count_max > 0 && leaf->filter_count >= count_max) ||
         (own_max >= 0 && (int64_t)leaf->filter_count >= own_max)))
        return ERR_LIMIT;
    for (uint32_t i = count; i < weight; i++) {
        struct wire_nats_request request = member_of(frame, i, scratch);
        enum err err = scratch->failed ? ERR_NO_MEMORY : nats_subs_insert(conn, &request);
        if (err)
            return err;
        leaf->filter_count += i == 0;
    }
    conn->is_filtered = false; /* leaf_send.c checks every message */
    if (count == 0 && weight > 0 && nats_subs_is_fed(conn, frame->subject))
        nats_view_live_subscribe(conn, frame->subject);
    return scratch->failed ? ERR_NO_MEMORY : ERR_OK;
}

/* A spoke keeps its topics to itself unless it exports them. The filter with which another Leat
 * asks for what is published to its own view is not a wish for this one's records. */
static bool is_hidden_view(const struct nats_leaf *leaf, struct slice filter)
{
    const struct nats_account_state *acc = leaf->client.conn.acc;
    if (!nats_view_has(acc, filter))
        return false;
    return (leaf->is_spoke && !(leaf->spec && leaf->spec->exports_view)) ||
           (filter.size == acc->view_prefix.size + 2 && filter.data[filter.size - 1] == '*');
}

/* Returns whether a new subscription is wanted. If not, it may have closed the link. */
static bool is_wanted(struct nats_leaf *leaf, const struct wire_nats_route_frame *frame)
{
    struct nats_conn *conn = &leaf->client.conn;
    struct slice filter = frame->subject, account = conn->principal->account;
    char memory[NATS_LEAF_LOOP_SIZE + 1];
    if (slice_has_prefix_text(filter, NATS_LEAF_LOOP_PREFIX)) {
        if (!slice_equal(filter, nats_leaf_interest_loop(conn->home->nats, conn->account, memory)))
            return true;
        leaf->delay_ms = NATS_LEAF_LOOP_DELAY_MS;
        nats_leaf_link_fail(
            leaf, NATS_REASON_PROTOCOL_VIOLATION,
            "Loop detected for leafnode account=\"%.*s\". Delaying attempt to reconnect for 30s",
            (int)account.size, (const char *)account.data);
        return false;
    }
    if (nats_leaf_rules_is_confined(leaf, filter) || is_hidden_view(leaf, filter))
        return false;
    if (subject_has_wildcard(filter) || slice_has_prefix_text(filter, "_GR_."))
        return true;
    if (security_permissions_subscribe(conn->principal->permissions, filter, frame->groups))
        return nats_leaf_rules_may_send(leaf, filter, frame->groups);
    /* A nats-server compares only the subject with the rules in the INFO. */
    if (frame->groups.data || leaf->spec)
        nats_audit_refuse(conn, "Subscription to", filter);
    else
        violate(leaf, "Subscription to", filter);
    return false;
}

void nats_leaf_receive_interest(struct nats_leaf *leaf, const struct wire_nats_route_frame *frame)
{
    struct nats_conn *conn = &leaf->client.conn;
    struct text scratch = {0};
    unsigned tokens_max = conn->config->subscription_tokens_max;
    bool is_valid = subject_is_valid(frame->subject) &&
                    frame->groups.size < NATS_CONFIG_CONTROL_LINE_MAX &&
                    (tokens_max == 0 || subject_token_count(frame->subject) <= tokens_max);
    if (frame->weight > 0 && is_valid && !is_wanted(leaf, frame))
        return;
    enum err err = is_valid ? set_weight(leaf, frame, &scratch) : ERR_INVALID;
    text_deinit(&scratch);
    if (err == ERR_NO_MEMORY) /* the other side repeats its interest on the next link */
        nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
    else if (err && conn_output_full(conn->conn))
        return;
    else if (err == ERR_LIMIT)
        nats_conn_fail(conn, NATS_ERROR_MAX_SUBSCRIPTIONS);
    else if (err)
        nats_conn_send(conn, "-ERR 'Invalid Subscription'\r\n");
}

/* --- messages --------------------------------------------------------------------------------- */

/* Returns the subject of a consumer's message, and removes it from the reply subject. */
static struct slice take_shown(struct slice *reply)
{
    unsigned dots = 0;
    if (!slice_has_prefix_text(*reply, "$JS.ACK."))
        return SLICE_NULL;
    for (size_t i = 0; i + 1 < reply->size; i++) {
        dots += reply->data[i] == '.';
        if (reply->data[i] != '@' || dots < ACK_DOTS)
            continue;
        struct slice shown = slice_make(reply->data + i + 1, reply->size - i - 1);
        reply->size = i;
        return shown;
    }
    return SLICE_NULL;
}

static bool begins_with(struct slice line, const char *name)
{
    return line.size >= strlen(name) &&
           strncasecmp((const char *)line.data, name, strlen(name)) == 0;
}

/* Returns whether the header block names a user, and appends the rest of it to out, if given. */
static bool drop_identity(struct slice block, struct text *out)
{
    bool is_found = false;
    while (block.size > 0) {
        const uint8_t *end = memchr(block.data, '\n', block.size);
        struct slice line =
            slice_make(block.data, end ? (size_t)(end - block.data) + 1 : block.size);
        bool is_identity = begins_with(line, REQUEST_INFO) || begins_with(line, WIRE_NATS_RUN_AS);
        if (out && !is_identity)
            text_add(out, line);
        is_found |= is_identity;
        block = slice_make(block.data + line.size, block.size - line.size);
    }
    return is_found;
}

/* Writes the frame once more without those headers. Returns NULL if out of memory. */
static struct buf *rewrite(struct nats_core *home, const struct wire_nats_route_frame *frame,
                           struct wire_nats_route_frame *out)
{
    const struct wire_nats_route_limits limits = {
        .line_size_max = UINT32_MAX, .body_size_max = UINT32_MAX, .is_leaf = true};
    struct slice body = slice_make(frame->payload.data + frame->header_size,
                                   frame->payload.size - frame->header_size);
    struct text headers = {0}, line = {0};
    (void)drop_identity(slice_make(frame->payload.data, frame->header_size), &headers);
    text_add_text(&line, "HMSG ");
    text_add(&line, frame->subject);
    text_add_text(&line, " ");
    text_add(&line, frame->reply);
    text_add_format(&line, " %zu %zu\r\n", headers.size, headers.size + body.size);
    text_add(&line, text_slice(&headers));
    size_t size = line.size + body.size + 2;
    struct buf *buf =
        headers.failed || line.failed ? NULL : buf_pool_get(core_buffers(home->core), size);
    if (buf)
        (void)slice_put(slice_put(slice_put(buf->data, text_slice(&line)), body),
                        SLICE_LITERAL("\r\n"));
    text_deinit(&headers);
    text_deinit(&line);
    if (buf &&
        wire_nats_route_next(slice_make(buf->data, size), &limits, out) == WIRE_NATS_COMPLETE)
        return buf;
    buf_unref(buf);
    return NULL;
}

/* Publishes a message that no mapping or topic gets. It is either a consumer's, which goes to one
 * subject and shows another, or only for the queue groups of its frame, or both. */
static void publish_delivery(struct nats_conn *conn, const struct wire_nats_request *request,
                             struct slice shown, struct buf *buf)
{
    struct nats_core *home = conn->home;
    struct nats_message message, named;
    struct text run_as = {0};
    conn->in_messages++;
    conn->in_bytes += request->payload.size;
    if (nats_view_has(conn->acc, request->subject) || nats_reply_is_forbidden(request->subject) ||
        (home->is_guarded && !nats_authorizer_may_publish(conn, request->subject))) {
        nats_conn_fail_subject(conn, NATS_PUBLISH_VIOLATION, request->subject, SLICE_NULL, "");
        return;
    }
    nats_conn_message_init(&message, conn,
                           (struct buf_range){buf, (uint32_t)(request->payload.data - buf->data),
                                              (uint32_t)request->payload.size});
    message.to = shown.data ? request->subject : SLICE_NULL;
    message.subject = shown.data ? shown : request->subject;
    message.hops = (conn->via & NATS_VIA_GROUPS_ONLY) != 0; /* routes keep the restriction then */
    message.reply = request->reply;
    message.size_text = request->size_text;
    message.header_text = request->header_text;
    message.header_size = request->header_size;
    message.is_unchecked = true;
    if (conn->account == 0) {
        (void)nats_publish_spread(home, &message);
    } else if (!nats_account_import_needs_run_as(conn)) {
        (void)nats_account_import_publish(home, &message);
    } else {
        nats_authorizer_write_run_as(conn, &run_as);
        const struct nats_account_changes changes = {.subject = request->subject,
                                                     .reply = message.reply,
                                                     .trailer = text_slice(&run_as),
                                                     .account = message.account};
        if (!run_as.failed && nats_account_copy(home, &message, &changes, &named)) {
            (void)nats_account_import_publish(home, &named);
            buf_unref(named.payload.buf);
        }
        text_deinit(&run_as);
    }
}

/* The other side cannot know the ACLs, and its client would otherwise wait for a timeout. */
static void answer_denial(struct nats_leaf *leaf, const struct wire_nats_request *request)
{
    static const char error[] = "{\"error\":{\"code\":403,\"err_code\":10003,\"description\":\"the "
                                "ACLs deny this request to the user of the leaf connection\"}}";
    struct text frame = {0};
    if (!request->reply.data || !slice_has_prefix_text(request->subject, "$JS.") ||
        slice_has_prefix_text(request->subject, "$JS.ACK.") ||
        conn_output_full(leaf->client.conn.conn) ||
        !nats_leaf_rules_may_send(leaf, request->reply, SLICE_NULL))
        return;
    text_add_text(&frame, "LMSG ");
    text_add(&frame, request->reply);
    text_add_format(&frame, " %zu\r\n%s\r\n", sizeof(error) - 1, error);
    nats_leaf_link_send(leaf, &frame);
}

static void publish(struct nats_leaf *leaf, const struct wire_nats_route_frame *frame,
                    struct buf *buf)
{
    struct nats_conn *conn = &leaf->client.conn;
    struct wire_nats_request request; /* setting the fields that are read is faster than zeroing */
    request.op = frame->header_size > 0 ? WIRE_NATS_HPUB : WIRE_NATS_PUB;
    request.subject = frame->subject;
    request.reply = frame->reply;
    request.size_text = frame->size_text;
    request.header_text = frame->header_text;
    request.header_size = frame->header_size;
    request.payload = frame->payload;
    struct slice shown = take_shown(&request.reply);
    uint64_t own = conn->asker, asker = nats_answers_relayed(conn, request.subject);
    if (asker != 0) {
        conn->asker = asker;
        conn->via |= NATS_VIA_ANSWER;
    }
    leaf->was_denied = false;
    if (shown.data)
        publish_delivery(conn, &request, shown, buf);
    else if (!(conn->via & NATS_VIA_GROUPS_ONLY))
        nats_publish_handle(conn, &request, buf);
    else if (nats_publish_admit(conn, &request))
        publish_delivery(conn, &request, SLICE_NULL, buf);
    conn->asker = own;
    conn->via &= (uint32_t)~NATS_VIA_ANSWER;
    if (!leaf->was_denied)
        return;
    metric_add(&conn->home->counters.dropped, 1);
    answer_denial(leaf, &request);
}

static bool names(struct slice groups, struct slice name)
{
    struct slice word;
    while (wire_nats_route_next_word(&groups, &word))
        if (slice_equal(word, name))
            return true;
    return false;
}

void nats_leaf_receive_message(struct nats_leaf *leaf, const struct wire_nats_route_frame *frame,
                               struct buf *buf)
{
    struct nats_conn *conn = &leaf->client.conn;
    struct nats_core *home = conn->home;
    struct wire_nats_route_frame plain;
    if (nats_leaf_rules_is_confined(leaf, frame->subject) || is_hidden_view(leaf, frame->subject))
        return;
    if (!nats_leaf_rules_may_receive(leaf, frame->subject)) {
        violate(leaf, "Publish to", frame->subject);
        return;
    }
    bool is_passed_on = leaf->is_leat && names(frame->groups, SLICE_LITERAL(NATS_LEAF_GROUPS_ONLY));
    if (is_passed_on && !nats_leaf_rules_may_pass_on(frame->subject))
        return;
    conn->via &= (uint32_t)~NATS_VIA_UNCHOSEN;
    if (is_passed_on)
        conn->via |= NATS_VIA_GROUPS_ONLY | NATS_VIA_UNCHOSEN;
    else if (leaf->shared_group.data && !names(frame->groups, leaf->shared_group))
        conn->via |= NATS_VIA_UNCHOSEN;
    if (names(frame->groups, SLICE_LITERAL(NATS_PEERS_UNEXPORTED)))
        conn->via |= NATS_VIA_UNEXPORTED;
    home->named_groups = frame->groups;
    if (frame->header_size == 0 ||
        !drop_identity(slice_make(frame->payload.data, frame->header_size), NULL)) {
        publish(leaf, frame, buf);
    } else if ((buf = rewrite(home, frame, &plain)) != NULL) {
        publish(leaf, &plain, buf);
        buf_unref(buf);
    } else {
        metric_add(&home->counters.dropped, 1);
    }
    home->named_groups = SLICE_NULL;
    conn->via &= (uint32_t)~(NATS_VIA_GROUPS_ONLY | NATS_VIA_UNEXPORTED);
}

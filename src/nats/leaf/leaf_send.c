// Writes the messages for a link, each as one frame with all its queue groups.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/digits.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "nats/delivery/account_copy.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/peers.h"
#include "nats/leaf/state.h"

#define LINE_SIZE_FIXED (16 + 2 * DIGITS_MAX)

/* The nodes of a nats-server cluster without a configured name announce none. */
static bool may_be_same_hub(const struct nats_leaf *one, const struct nats_leaf *two)
{
    if (one->cluster.data && two->cluster.data)
        return slice_equal(one->cluster, two->cluster);
    return !(one->is_leat || two->is_leat) || slice_equal(one->name, two->name);
}

/* If the hub got its message back in another account, opposite imports on the two sides would send
 * it round forever. All links to hubs are on core 0, so the message still has its publisher. */
static bool returns_to_hub(const struct nats_leaf *leaf, const struct nats_message *message)
{
    const struct nats_conn *from = message->publisher;
    return leaf->is_spoke && (message->via & (NATS_VIA_IMPORT | NATS_VIA_SERVICE_IMPORT)) && from &&
           from->leaf && nats_state_leaf(from)->is_spoke &&
           may_be_same_hub(leaf, nats_state_leaf(from));
}

/* Returns whether the link is the right way for the message. */
static bool is_on_the_way(const struct nats_leaf *leaf, const struct nats_message *message)
{
    const struct nats_conn *conn = &leaf->client.conn;
    const struct nats_peers *peers = conn->home->peers;
    if (message->leaf == conn->leaf || returns_to_hub(leaf, message))
        return false;
    if (!leaf->is_spoke || !peers)
        return true;
    /* The peer has a link of its own, and each member reads the cluster's topics. */
    if (message->source && message->source->is_cluster_topic)
        return peers->is_first;
    return message->peer == 0 || slice_has_prefix_text(nats_conn_address(message), "_R_.");
}

/* A request for this server's own domain is answered here. */
static bool is_for_own_domain(const struct nats *nats, struct slice subject)
{
    struct slice domain = nats->options.domain;
    size_t size = strlen("$JS.") + domain.size;
    return domain.data && slice_has_prefix_text(subject, "$JS.") && subject.size > size &&
           memcmp(subject.data + strlen("$JS."), domain.data, domain.size) == 0 &&
           slice_has_prefix_text(slice_make(subject.data + size, subject.size - size), ".API.");
}

/* As in nats-server, the stored subject of a delivery is checked only in its own cluster. */
static bool is_allowed(const struct nats_leaf *leaf, const struct nats_message *message,
                       struct slice queue)
{
    const struct nats_conn *conn = &leaf->client.conn;
    struct slice to = nats_conn_address(message);
    return nats_leaf_rules_may_send(leaf, to, queue) && !is_for_own_domain(conn->home->nats, to) &&
           (!message->to.data || message->leaf ||
            security_permissions_deliver(conn->principal->permissions, message->subject, queue));
}

/* An ordinary frame also reaches the subscribers outside groups, which have had a message that was
 * passed on. */
static bool would_repeat(const struct nats_leaf *leaf, const struct nats_message *message)
{
    struct nats_sids_walk walk = {0};
    const struct nats_sub *sub;
    if (leaf->has_plain || (message->hops == 0 && !(message->via & NATS_VIA_GROUPS_ONLY)))
        return false;
    while ((sub = nats_sids_next(&leaf->client.conn.subs, &walk)) != NULL)
        if (interest_queue_size(&sub->interest) == 0 &&
            subject_matches(nats_conn_address(message), interest_subject(&sub->interest)))
            return true;
    return false;
}

/* The other side would close the link, and a consumer would then send the message again. */
static bool fits(struct nats_leaf *leaf, const struct nats_message *message)
{
    struct nats_conn *conn = &leaf->client.conn;
    bool is_small = leaf->payload_size_max == 0 || message->payload.size <= leaf->payload_size_max;
    if (is_small && wire_nats_route_is_word(nats_conn_address(message)) &&
        (!message->reply.data || wire_nats_route_is_word(message->reply)))
        return true;
    metric_add(&conn->home->counters.dropped, 1);
    if (!is_small && !leaf->has_warned)
        log_warn(conn->home->nats->options.logger, "nats",
                 "a message of %u bytes is not sent over a leaf connection, because the other "
                 "server has a max_payload of %zu lid=%llu",
                 message->payload.size, leaf->payload_size_max, (unsigned long long)conn->id);
    leaf->has_warned |= !is_small;
    return false;
}

static bool deliver(struct nats_conn *conn, const struct nats_sub *sub,
                    const struct nats_message *message)
{
    struct nats_leaf *leaf = nats_state_leaf(conn);
    struct slice queue = nats_leaves_group_name(interest_queue(&sub->interest));
    if (!queue.data && leaf->has_plain)
        return true;
    if (!is_on_the_way(leaf, message) || !is_allowed(leaf, message, queue) || !fits(leaf, message))
        return false;
    if (!queue.data) {
        leaf->has_plain = true;
        return true;
    }
    if (would_repeat(leaf, message)) {
        /* The other server takes only the first frame for the answer, and keeps only it private. */
        if ((message->via & NATS_VIA_ANSWER) && !message->to.data)
            return false;
        if (!leaf->is_leat || nats_peers_is_own_group(queue) ||
            !nats_leaf_rules_may_pass_on(nats_conn_address(message)))
            return false;
        if (leaf->groups.size == 0)
            text_add_text(&leaf->groups, " " NATS_LEAF_GROUPS_ONLY);
    }
    text_add_text(&leaf->groups, " ");
    text_add(&leaf->groups, queue);
    return true;
}

static inline uint8_t *put_word(uint8_t *at, struct slice word)
{
    *at = ' ';
    return slice_put(at + 1, word);
}

static inline uint8_t *put_number(uint8_t *at, size_t number)
{
    *at = ' ';
    return digits_put(at + 1, number);
}

/* A consumer's delivery has the subject of the stored message after the reply subject and "@". */
static uint8_t *put_line(uint8_t *at, const struct nats_leaf *leaf,
                         const struct nats_message *message, struct buf_range body)
{
    bool has_headers = message->header_size > 0 && leaf->client.conn.headers;
    at = slice_put(at, has_headers ? SLICE_LITERAL("HMSG") : SLICE_LITERAL("LMSG"));
    at = put_word(at, nats_conn_address(message));
    if (leaf->groups.size > 0)
        at = put_word(at, message->reply.data ? SLICE_LITERAL("+") : SLICE_LITERAL("|"));
    if (message->reply.data)
        at = put_word(at, nats_gateways_reply(message));
    if (message->to.data && slice_has_prefix_text(message->reply, "$JS.ACK.") &&
        wire_nats_route_is_word(message->subject)) {
        *at = '@';
        at = slice_put(at + 1, message->subject);
    }
    if (leaf->groups.size > 0)
        at = slice_put(at, text_slice(&leaf->groups));
    if (has_headers)
        at = put_number(at, message->header_size);
    return slice_put(put_number(at, body.size), SLICE_LITERAL("\r\n"));
}

static void write_frame(struct nats_leaf *leaf, const struct nats_message *message)
{
    struct nats_conn *conn = &leaf->client.conn;
    struct nats_core *home = conn->home;
    struct buf_range body = message->payload;
    if (!conn->headers) {
        body.offset += message->header_size;
        body.size -= message->header_size;
    }
    bool is_copied = body.size <= NATS_COPY_MAX;
    size_t size = LINE_SIZE_FIXED + message->to.size + message->subject.size +
                  nats_gateways_reply(message).size + leaf->groups.size +
                  (is_copied ? body.size : 0);
    uint8_t *start = leaf->groups.failed ? NULL : nats_deliver_room(home, size);
    if (!start) {
        nats_conn_cut(conn, NATS_REASON_OUT_OF_MEMORY);
        return;
    }
    uint8_t *at = put_line(start, leaf, message, body);
    if (is_copied)
        at = slice_put(slice_put(at, buf_range_slice(body)), SLICE_LITERAL("\r\n"));
    struct buf_range written = {home->fill, home->fill_used, (uint32_t)(at - start)};
    home->fill_used += written.size;
    conn->out_messages++;
    conn->out_bytes += body.size;
    body.size += 2;
    if (conn_write_shared(conn->conn, written) && !is_copied)
        (void)conn_write_shared(conn->conn, body);
}

/* The other side must not learn the requester, which only this server's JetStream may believe. */
static NOINLINE void write_undescribed(struct nats_leaf *leaf, const struct nats_message *message)
{
    struct nats_message plain;
    if (!nats_account_copy_undescribed(leaf->client.conn.home, message, &plain))
        return; /* it was counted as dropped */
    write_frame(leaf, &plain);
    buf_unref(plain.payload.buf);
}

static void deliver_end(struct nats_conn *conn, const struct nats_message *message)
{
    struct nats_leaf *leaf = nats_state_leaf(conn);
    DCHECK(message->leaf != conn->leaf); /* invariant 2 */
    nats_leaf_acks_note(leaf, message);
    if ((message->via & NATS_VIA_UNEXPORTED) && leaf->is_leat)
        text_add_text(&leaf->groups, " " NATS_PEERS_UNEXPORTED);
    bool is_sent = nats_conn_is_open(conn) && nats_answers_relay(conn, message);
    if (is_sent && (message->via & NATS_VIA_DESCRIBED))
        write_undescribed(leaf, message);
    else if (is_sent)
        write_frame(leaf, message);
    leaf->has_plain = false;
    if (leaf->groups.size > 0)
        text_clear(&leaf->groups);
}

static void denied(struct nats_conn *conn, const struct nats_denial *denial)
{
    nats_state_leaf(conn)->was_denied = true;
}

const struct nats_delivery_ops nats_leaf_send_ops = {
    .deliver = deliver, .deliver_end = deliver_end, .denied = denied};

// Decides which messages of a stream with limits may be gone, and which must be.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/nats_headers.h"
#include "sim/server/expiry.h"

#define RECORD_SIZE    30 /* that nats-server counts for a message, beside its parts */
#define HEADERS_SIZE   (4 + sizeof("NATS/1.0\r\n\r\n") - 1)
#define MARKER_HEADERS "Nats-Marker-Reason: MaxAge\r\nNats-TTL: 1s\r\nNats-Rollup: sub\r\n"
#define LATE_NS        (1000 * MS) /* by which a healthy server may miss an expiry */

#define DEMAND(model, seq, condition, text)                                                        \
    REQUIRE(&(model)->sim->site.world, condition, "message %u of " EXPIRY_STREAM " %s",            \
            (unsigned)(seq), text)

/* --- messages --------------------------------------------------------------------------------- */

struct expiry_filter expiry_filter_of(unsigned key)
{
    struct expiry_filter filter = {.keys = 1u << key};
    (void)snprintf(filter.subject, sizeof(filter.subject), "lim.%c.%c", '0' + key / EXPIRY_SIDE,
                   '0' + key % EXPIRY_SIDE);
    return filter;
}

struct expiry_filter expiry_filter_choose(struct sim *sim)
{
    unsigned key = (unsigned)sim_dice(sim, EXPIRY_KEYS);
    struct expiry_filter filter = expiry_filter_of(key);
    bool has_all_rows = sim_dice(sim, 2), has_all_columns = sim_dice(sim, 2);
    if (has_all_rows)
        filter.subject[strlen("lim.")] = '*';
    if (has_all_columns)
        filter.subject[strlen("lim.0.")] = sim_dice(sim, 2) ? '*' : '>';
    for (unsigned other = 0; other < EXPIRY_KEYS; other++)
        if ((has_all_rows || other / EXPIRY_SIDE == key / EXPIRY_SIDE) &&
            (has_all_columns || other % EXPIRY_SIDE == key % EXPIRY_SIDE))
            filter.keys |= 1u << other;
    return filter;
}

static unsigned size_of(const char *headers, unsigned payload_size)
{
    size_t headers_size = *headers ? HEADERS_SIZE + strlen(headers) : 0;
    return (unsigned)(RECORD_SIZE + strlen("lim.0.0") + headers_size + payload_size);
}

uint32_t expiry_message_add(struct expiry_model *model, struct expiry_message message,
                            const char *headers)
{
    CHECK(model->message_count + 1 < EXPIRY_SEQS_MAX);
    message.size = size_of(headers, message.payload_size);
    model->messages[++model->message_count] = message;
    return model->message_count;
}

struct slice expiry_payload(const struct expiry_model *model, uint32_t id)
{
    static char bytes[PAYLOAD_SIZE_MAX];
    unsigned size = model->messages[id].payload_size;
    (void)snprintf(bytes, sizeof(bytes), "%*u", (int)size, id);
    return slice_make(bytes, size);
}

bool expiry_has_key(const struct expiry_model *model, uint64_t seq, unsigned keys)
{
    const struct expiry_message *message = model->slots[seq].message;
    return message && (keys & 1u << message->key);
}

/* --- time ------------------------------------------------------------------------------------- */

/* Returns 0 if the message outlasts the history. */
static uint64_t lifetime_ns(const struct expiry_model *model, const struct expiry_message *message)
{
    if (message->ttl_s == TTL_NEVER)
        return 0;
    uint64_t ttl_ms = message->ttl_s == TTL_LONG_S ? 0 : (uint64_t)message->ttl_s * 1000;
    return (ttl_ms && model->age_ms ? MIN(ttl_ms, model->age_ms) : ttl_ms + model->age_ms) * MS;
}

uint64_t expiry_due_ns(const struct expiry_model *model, uint64_t seq)
{
    const struct expiry_slot *slot = &model->slots[seq];
    uint64_t ns = lifetime_ns(model, slot->message);
    return ns ? slot->known_ns + ns + sim_skew_ns(model->sim) : UINT64_MAX;
}

static bool may_have_expired(const struct expiry_model *model, const struct expiry_slot *slot)
{
    uint64_t ns = lifetime_ns(model, slot->message);
    return ns && slot->message->sent_ns + ns <= slot->absent_ns + sim_skew_ns(model->sim);
}

/* --- observations ----------------------------------------------------------------------------- */

static bool is_doomed(const struct expiry_slot *slot)
{
    return slot->doomed_keys & 1u << slot->message->key;
}

bool expiry_may_return(const struct expiry_model *model, uint64_t seq)
{
    struct expiry_slot slot = model->slots[seq];
    slot.absent_ns = MIN(model->sim->site.members[1].loss_ns, sim_now_ns(model->sim));
    return model->sim->hub_count == 1 && slot.message->sent_ns < slot.absent_ns &&
           may_have_expired(model, &slot);
}

/* A single server shows a removal before it is durable. After a crash, it repeats the removals
 * that follow from durable messages or from its clock. */
static void losses_allow(struct expiry_model *model)
{
    struct sim *sim = model->sim;
    uint64_t loss_ns = MIN(sim->site.members[1].loss_ns, sim_now_ns(sim));
    if (sim->hub_count > 1 || loss_ns == model->loss_ns)
        return;
    model->loss_ns = loss_ns;
    for (struct expiry_slot *slot = model->slots; slot <= &model->slots[model->last_seq]; slot++)
        if (slot->absent_ns && (slot->absent_ns >= model->durable_ns || is_doomed(slot) ||
                                may_have_expired(model, slot)))
            slot->absent_ns = 0;
}

static void place(struct expiry_model *model, uint64_t seq, uint32_t id)
{
    struct expiry_slot *slot = &model->slots[seq];
    struct expiry_message *message = &model->messages[id];
    DEMAND(model, seq, !slot->message || slot->message == message, "is replaced by another");
    DEMAND(model, seq, !message->seq || message->seq == seq, "is stored twice");
    if (slot->message)
        return;
    TRACE(&model->sim->clients,
          "message %u of " EXPIRY_STREAM " has key=%u ttl=%d size=%u sent=%.3f%s", (unsigned)seq,
          message->key, message->ttl_s, message->size, (double)message->sent_ns / 1e9,
          message->is_marker   ? " marker"
          : message->is_rollup ? " rollup"
                               : "");
    slot->message = message;
    slot->known_ns = sim_now_ns(model->sim);
    message->seq = seq;
    model->last_seq = MAX(model->last_seq, seq);
}

void expiry_acked(struct expiry_model *model, uint64_t seq, uint32_t id)
{
    CHECK(seq < EXPIRY_SEQS_MAX);
    losses_allow(model);
    place(model, seq, id);
    model->durable_ns = MAX(model->durable_ns, model->messages[id].sent_ns);
}

static void marker_place(struct expiry_model *model, uint64_t seq, unsigned key)
{
    struct expiry_message marker = {
        .key = key, .ttl_s = model->marker_ttl_s, .is_rollup = true, .is_marker = true};
    const struct expiry_message *known = model->slots[seq].message;
    DEMAND(model, seq, model->marker_ttl_s && (!known || known->is_marker), "has become a marker");
    SOMETIMES("expiry: a client reads a delete marker", true);
    if (known)
        return;
    for (uint64_t before = seq; before > 0 && !marker.sent_ns; before--)
        if (model->slots[before].message)
            marker.sent_ns = model->slots[before].message->sent_ns;
    place(model, seq, expiry_message_add(model, marker, MARKER_HEADERS));
}

static void content_check(struct expiry_model *model, uint64_t seq,
                          const struct nats_received *received)
{
    struct slice subject, reason;
    if (!wire_nats_headers_find(received->headers, "Nats-Subject", &subject))
        subject = received->subject;
    uint64_t key = number_in(token_from_end(subject, '.', 1)) * EXPIRY_SIDE +
                   number_in(token_from_end(subject, '.', 0));
    uint32_t id = (uint32_t)number_in(token_from_end(received->data, ' ', 0));
    if (wire_nats_headers_find(received->headers, "Nats-Marker-Reason", &reason)) {
        marker_place(model, seq, (unsigned)key);
    } else {
        DEMAND(model, seq,
               id > 0 && id <= model->message_count &&
                   slice_equal(received->data, expiry_payload(model, id)),
               "has bytes that no client has sent");
        place(model, seq, id);
    }
    DEMAND(model, seq, model->slots[seq].message->key == key, "has another subject");
}

static bool was_replaced(const struct expiry_model *model, uint64_t seq, uint64_t before_ns)
{
    unsigned keys = 1u << model->slots[seq].message->key;
    for (uint64_t later = seq + 1; later <= model->last_seq; later++)
        if (expiry_has_key(model, later, keys) && model->slots[later].known_ns < before_ns &&
            (model->slots[later].message->is_rollup || model->earlier_limits.count_per_key == 1))
            return true;
    return false;
}

void expiry_present(struct expiry_model *model, uint64_t seq, const struct nats_received *received,
                    uint64_t asked_ns)
{
    CHECK(seq < EXPIRY_SEQS_MAX);
    const struct expiry_slot *slot = &model->slots[seq];
    losses_allow(model);
    content_check(model, seq, received);
    DEMAND(model, seq, !slot->deleted_ns || slot->deleted_ns >= asked_ns, "outlives its deletion");
    DEMAND(model, seq, !slot->absent_ns || slot->absent_ns >= asked_ns, "returns");
    DEMAND(model, seq, !was_replaced(model, seq, asked_ns), "outlives its replacement");
    if (model->quiet_ns && asked_ns > model->quiet_ns + LATE_NS)
        DEMAND(model, seq, asked_ns - LATE_NS < expiry_due_ns(model, seq), "does not expire");
}

void expiry_absent(struct expiry_model *model, uint64_t seq, uint64_t asked_ns)
{
    struct expiry_slot *slot = &model->slots[seq];
    losses_allow(model);
    if (slot->absent_ns || slot->known_ns >= asked_ns || asked_ns <= model->loss_ns)
        return;
    TRACE(&model->sim->clients, "message %u of " EXPIRY_STREAM " is gone", (unsigned)seq);
    slot->absent_ns = sim_now_ns(model->sim);
}

/* --- limits ----------------------------------------------------------------------------------- */

static bool exceeds(const struct expiry_statistics *statistics, const struct expiry_limits *limits,
                    unsigned key)
{
    return (limits->count && statistics->count > limits->count) ||
           (limits->size && statistics->size > limits->size) ||
           (limits->count_per_key && statistics->counts[key] > limits->count_per_key);
}

static void statistics_add(struct expiry_statistics *statistics,
                           const struct expiry_message *message)
{
    statistics->count++;
    statistics->size += message->size;
    statistics->counts[message->key]++;
}

void expiry_statistics_add(const struct expiry_model *model, struct expiry_statistics *statistics,
                           uint64_t seq)
{
    const struct expiry_message *message = model->slots[seq].message;
    const struct expiry_limits *limits = model->quiet_ns ? &model->limits : &model->earlier_limits;
    statistics_add(statistics, message);
    DEMAND(model, seq, !exceeds(statistics, limits, message->key), "is beyond a limit");
}

/* A sequence that no client has seen has a marker or any message without a known sequence. Returns
 * a message that displaces this slot's at least as much as each of those. */
static struct expiry_message stand_in(const struct expiry_model *model,
                                      const struct expiry_slot *slot)
{
    unsigned key = slot->message->key;
    struct expiry_message worst = {.key = (key + 1) % EXPIRY_KEYS,
                                   .size = size_of(MARKER_HEADERS, 0)};
    for (uint32_t id = 1; id <= model->message_count; id++) {
        const struct expiry_message *message = &model->messages[id];
        if (message->seq || message->sent_ns > slot->absent_ns)
            continue;
        worst.size = MAX(worst.size, message->size);
        if (message->key == key) {
            worst.key = key;
            worst.is_rollup |= message->is_rollup;
        }
    }
    return worst;
}

/* A marker displaces nothing of its key, because it only follows the key's last message. */
static bool may_be_displaced(const struct expiry_model *model, uint64_t seq)
{
    const struct expiry_slot *slot = &model->slots[seq];
    const struct expiry_message unknown = stand_in(model, slot);
    const struct expiry_limits *limits =
        slot->absent_ns > model->lowered_ns ? &model->limits : &model->earlier_limits;
    unsigned key = slot->message->key;
    struct expiry_statistics statistics = {0};
    for (uint64_t at = seq; at <= model->last_seq; at++) {
        const struct expiry_message *message =
            model->slots[at].message ? model->slots[at].message : &unknown;
        bool is_successor = at > seq && message->key == key;
        if (message->sent_ns > slot->absent_ns)
            return false;
        if (is_successor && message->is_rollup)
            return !message->is_marker;
        statistics_add(&statistics, message);
        if (exceeds(&statistics, limits, key))
            return true;
    }
    return false;
}

/* Whether the key of an expired message was left without any message, and without a marker. */
static bool lacks_marker(const struct expiry_model *model, uint64_t seq)
{
    const struct expiry_slot *slot = &model->slots[seq];
    if (!model->marker_ttl_s || slot->message->is_marker || slot->absent_ns <= model->quiet_ns)
        return false;
    for (uint64_t at = 1; at <= model->last_seq; at++) {
        const struct expiry_slot *other = &model->slots[at];
        bool is_sibling = at != seq && expiry_has_key(model, at, 1u << slot->message->key);
        bool has_stayed = !other->absent_ns || other->absent_ns >= slot->absent_ns;
        if (at > seq ? is_sibling || !other->message : is_sibling && has_stayed)
            return false;
    }
    return true;
}

void expiry_absences_check(struct expiry_model *model)
{
    for (uint64_t seq = 1; seq <= model->last_seq; seq++) {
        const struct expiry_slot *slot = &model->slots[seq];
        if (!slot->absent_ns || is_doomed(slot) || may_be_displaced(model, seq))
            continue;
        DEMAND(model, seq, may_have_expired(model, slot), "is removed without a cause");
        DEMAND(model, seq, !lacks_marker(model, seq), "expires without a delete marker");
    }
}

// Replaces the topic names in ConsumerProtocol subscriptions and assignments.
// SPDX-License-Identifier: Apache-2.0
//
// Numbers are big-endian. A subscription is:
//   version i16, topics (count i32, strings with size i16), user data (size i32 or -1, bytes),
//   from version 1 on the owned partitions: count i32, (topic, count i32, partitions i32),
//   then further fields that contain no names.
// An assignment is version i16, partitions in the same format as the owned ones, and user data.
#include "kafka/consumer_protocol.h"

#include "lib/base/endian.h"

struct rewriting {
    const struct broker_account *account;
    bool to_plain; /* convert stored names to plain names */
    struct slice in;
    struct arena *arena;
    uint8_t *out; /* NULL: only compute the size */
    size_t size;
    bool is_foreign; /* the bytes are not a ConsumerProtocol message */
    bool has_failed;
};

static void put(struct rewriting *to, struct slice bytes)
{
    if (to->out && bytes.size > 0)
        memcpy(to->out + to->size, bytes.data, bytes.size);
    to->size += bytes.size;
}

static struct slice take(struct rewriting *to, size_t size)
{
    to->is_foreign |= size > to->in.size;
    if (to->is_foreign)
        return SLICE_NULL;
    struct slice bytes = slice_make(to->in.data, size);
    to->in = slice_make(to->in.data + size, to->in.size - size);
    return bytes;
}

/* Reads and copies an i32. Returns -1 if the message is truncated. */
static int32_t copy_number(struct rewriting *to)
{
    struct slice bytes = take(to, 4);
    put(to, bytes);
    return bytes.data ? (int32_t)be32_get(bytes.data) : -1;
}

static void copy_topic(struct rewriting *to)
{
    uint8_t size[2];
    struct slice bytes = take(to, 2);
    struct slice name = take(to, bytes.data ? be16_get(bytes.data) : 0);
    /* The stored form of a valid name can be too long to be valid itself. */
    to->is_foreign |=
        !name.data || (to->to_plain ? !broker_account_has_topic(to->account, name)
                                    : broker_topic_name_validate(name) != BROKER_TOPIC_NAME_OK);
    if (to->is_foreign)
        return;
    if (to->to_plain) {
        uint8_t *memory = arena_alloc(to->arena, name.size);
        name = memory ? broker_account_topic_plain(name, memory) : SLICE_NULL;
    } else {
        name = broker_account_topic(to->account, name, to->arena);
    }
    to->has_failed |= !name.data;
    be16_put(size, (uint16_t)name.size);
    put(to, slice_make(size, sizeof(size)));
    put(to, name);
}

static void copy_partitions(struct rewriting *to)
{
    int32_t count = copy_number(to);
    for (int32_t i = 0; i < count && !to->is_foreign && !to->has_failed; i++) {
        copy_topic(to);
        int32_t partitions = copy_number(to);
        put(to, take(to, 4 * (size_t)MAX(partitions, 0)));
    }
}

static void copy_all(struct rewriting *to, bool is_assignment)
{
    struct slice version = take(to, 2);
    put(to, version);
    if (is_assignment) {
        copy_partitions(to);
    } else {
        int32_t count = copy_number(to);
        for (int32_t i = 0; i < count && !to->is_foreign && !to->has_failed; i++)
            copy_topic(to);
        int32_t more = copy_number(to);
        put(to, take(to, (size_t)MAX(more, 0)));
        if (version.data && (int16_t)be16_get(version.data) >= 1)
            copy_partitions(to);
    }
    put(to, to->in);
}

static struct slice rewrite(struct rewriting to, bool is_assignment)
{
    struct slice bytes = to.in;
    copy_all(&to, is_assignment);
    if (to.is_foreign || to.has_failed)
        return to.has_failed ? SLICE_NULL : bytes;
    to.out = arena_alloc(to.arena, to.size);
    if (!to.out)
        return SLICE_NULL;
    to.in = bytes;
    to.size = 0;
    copy_all(&to, is_assignment);
    return to.has_failed ? SLICE_NULL : slice_make(to.out, to.size);
}

struct slice kafka_consumer_protocol_to_stored(const struct broker_account *account,
                                               bool is_assignment, struct slice bytes,
                                               struct arena *arena)
{
    return rewrite((struct rewriting){.account = account, .in = bytes, .arena = arena},
                   is_assignment);
}

struct slice kafka_consumer_protocol_to_plain(const struct broker_account *account,
                                              bool is_assignment, struct slice bytes,
                                              struct arena *arena)
{
    return rewrite(
        (struct rewriting){.account = account, .to_plain = true, .in = bytes, .arena = arena},
        is_assignment);
}

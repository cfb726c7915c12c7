// Topics as NATS subjects: publishing to them, and the live view of their partitions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "broker/query_names.h"
#include "broker/subject.h"
#include "broker/topic_name.h"
#include "lib/base/shrinkable.h"
#include "nats/delivery/view.h"

/* The limit on gathering the messages of one input. */
#define NATS_VIEW_BATCH_SIZE SHRINKABLE("nats: bytes of a gathered batch", (size_t)128 << 10, 1)
/* The input of a connection waits while more bytes or batches than these are not durable. */
#define NATS_VIEW_OUT_SIZE_MAX SHRINKABLE("nats: bytes being appended", (size_t)4 << 20, 1)
#define NATS_VIEW_OUT_MAX      SHRINKABLE("nats: batches being appended", (size_t)256, 1)

/* Whether clients of $G may see the topic as a subject. */
static inline bool nats_view_shows(const struct broker_topic *topic)
{
    return !topic->internal && !broker_topic_name_is_hidden(topic->name) &&
           !broker_query_names_has(topic->name);
}

/* view_topics.c: the partition's subject, in memory; null: there is no view, or another topic has
 * the name there.
 */
struct slice nats_view_subject(struct core *core, struct slice prefix,
                               const struct broker_topic *topic, int32_t partition,
                               uint8_t *memory);

/* view_publish.c: a message below the prefix. Appends it to its topic or refuses it, with an error
 * PubAck if it has a reply subject, else with -ERR. */
void nats_view_publish_handle(struct nats_conn *conn, const struct wire_nats_request *request,
                              struct buf *buf);
/* view_publish.c: appends a message on a subject bound to the topic; subscribers have it. */
void nats_view_publish_bound(struct nats_conn *conn, const struct wire_nats_request *request,
                             const struct broker_topic *topic);
/* Like the two above, where topic is NULL for a message below the prefix. A repetition with the
 * same ticket (lib/record/ticket.h) is confirmed, but not appended. The ticket may be 0. */
void nats_view_publish_once(struct nats_conn *conn, const struct wire_nats_request *request,
                            struct buf *buf, const struct broker_topic *topic, uint64_t ticket);
/* Appends the gathered messages; call at the end of an input. */
void nats_view_publish_flush(struct nats_conn *conn);

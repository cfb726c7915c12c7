// Keeps the definitions of cluster streams.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/replica.h"

#include "jetstream/stream/publish.h"

bool jetstream_replica_publish(struct jetstream_stream *stream, struct bus_message *message)
{
    struct jetstream_subject_service subject = {.stream = stream};
    return jetstream_publish_receive(&subject.service, message);
}

void jetstream_replica_listen(struct jetstream *js, struct jetstream_replica_listener *listener)
{
    list_init(&listener->node);
}

enum err jetstream_replica_define(struct jetstream *js,
                                  const struct jetstream_definition *definition)
{
    return ERR_UNSUPPORTED;
}

void jetstream_replica_remove(struct jetstream *js, const struct uuid *topic_id, bool is_deleted)
{
}

struct jetstream_stream *jetstream_replica_stream(const struct jetstream *js,
                                                  const struct uuid *topic_id)
{
    return NULL;
}

struct broker_stream *jetstream_replica_term(const struct jetstream *js,
                                             const struct uuid *topic_id)
{
    return NULL;
}

void jetstream_replica_hand_over(struct jetstream *js, const struct uuid *topic_id,
                                 void (*done)(void *arg, enum err err), void *arg)
{
    done(arg, ERR_UNSUPPORTED);
}

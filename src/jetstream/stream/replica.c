// Keeps the definitions of cluster streams.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/replica.h"

#include "jetstream/stream/publish.h"

bool jetstream_replica_publish(struct jetstream_stream *stream, struct bus_message *message)
{
    struct jetstream_subject_service subject = {.stream = stream};
    return jetstream_publish_receive(&subject.service, message);
}

// Parses the version, the topics and their partitions, and ignores the data that follows them.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/kafka_consumer.h"

#include "lib/wire/kafka_codec.h"

static size_t read_count(struct wire_reader *r)
{
    int32_t count = wire_reader_int32(r);
    if (count < 0 || (size_t)count > wire_reader_left(r) / 2)
        return 0;
    return (size_t)count;
}

bool wire_kafka_consumer_assignment(struct slice bytes, wire_kafka_consumer_fn fn, void *arg)
{
    struct wire_reader r;
    wire_reader_init(&r, bytes, NULL);
    (void)wire_reader_int16(&r);
    for (size_t topics = read_count(&r); topics > 0 && !r.error; topics--) {
        struct slice topic = wire_reader_string(&r);
        for (size_t count = read_count(&r); count > 0 && !r.error; count--) {
            int32_t partition = wire_reader_int32(&r);
            if (!r.error)
                fn(arg, topic, partition);
        }
    }
    return !r.error;
}

bool wire_kafka_consumer_subscription(struct slice bytes, wire_kafka_consumer_fn fn, void *arg)
{
    struct wire_reader r;
    wire_reader_init(&r, bytes, NULL);
    (void)wire_reader_int16(&r);
    for (size_t topics = read_count(&r); topics > 0 && !r.error; topics--) {
        struct slice topic = wire_reader_string(&r);
        if (!r.error)
            fn(arg, topic, -1);
    }
    return !r.error;
}

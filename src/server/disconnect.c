// Passes a disconnect request to the protocol front end that owns the connection.
// SPDX-License-Identifier: Apache-2.0
#include "server/disconnect.h"

#include <stdlib.h>

#include "kafka/kick.h"
#include "nats/kick.h"

struct completion {
    console_disconnected_fn done;
    void *arg;
};

static void on_nats_kicked(void *arg, const char *reason)
{
    struct completion *completion = arg;
    completion->done(completion->arg, reason == NULL);
    free(completion);
}

/* Parses the number in an id such as "nats-7". */
static bool read_id(struct slice id, const char *beginning, uint64_t *out)
{
    size_t size = strlen(beginning);
    return id.size > size && memcmp(id.data, beginning, size) == 0 &&
           text_parse_u64(slice_make(id.data + size, id.size - size), out);
}

void server_disconnect(void *arg, struct slice id, console_disconnected_fn done, void *done_arg)
{
    const struct server_disconnect *rooms = arg;
    uint64_t number;
    if (read_id(id, "kafka-", &number)) {
        kafka_kick_client(rooms->kafka, number, done, done_arg);
        return;
    }
    struct completion *completion =
        read_id(id, "nats-", &number) ? malloc(sizeof(*completion)) : NULL;
    if (!completion) {
        done(done_arg, false);
        return;
    }
    *completion = (struct completion){done, done_arg};
    nats_kick_client(rooms->nats, number, false, on_nats_kicked, completion);
}

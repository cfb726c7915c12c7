// The schema registry, which serves requests from the state stored in the topic _schemas.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "schema/schemas/routes.h"

#define SCHEMAS_TOPIC "_schemas"
/* Limit on a request body, which must fit in one record of the topic. */
#define SCHEMAS_BODY_SIZE_MAX ((size_t)1 << 20)

/* There is one registry per account, on core 0. */
struct schemas;

enum err schemas_open(struct core *core, struct slice account, struct schemas **out);
/* Call after the reactor has stopped. Waiting requests are dropped. */
void schemas_close(struct schemas *schemas);

/* Returns the number of schema ids read from the topic so far. Call on core 0. */
size_t schemas_count(const struct schemas *schemas);

/* Starts reading the topic. */
void schemas_load(struct schemas *schemas);
/* Call at shutdown: waiting requests then fail with 503. */
void schemas_stop(struct schemas *schemas);

struct schemas_job {
    struct schemas_request request; /* must stay valid until done() is called */
    /* Called once. Before schemas_stop(), it is never called from within schemas_serve(). */
    void (*done)(struct schemas_job *job, int status, struct slice body);
    /* If set, runs on a worker thread instead of the request's route. */
    void (*run)(struct schemas_job *job, struct schemas_state *state);
    struct list node; /* private */
};
/* Serves a request. It sees all records that were in the topic when it arrived, and a change is
 * acknowledged only when its records are durable. */
void schemas_serve(struct schemas *schemas, struct schemas_job *job);

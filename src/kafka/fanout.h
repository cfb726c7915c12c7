// Fans one request out into a broker call for each name, with at most 32 calls in flight.
// SPDX-License-Identifier: Apache-2.0
//
// A handler embeds struct kafka_fanout in its state and a struct kafka_fanout_part in the state of
// each name. It adds the parts, starts them, and calls kafka_request_answer_after_calls(). The
// `done` callback of each call fills in the response, charges the result and ends the part.
#pragma once

#include "broker/call.h"
#include "kafka/request.h"

struct kafka_fanout_part {
    struct list node;
    struct kafka_request *request;
    struct broker_call *call;
    struct arena *arena; /* holds the result, which the response points into */
};

struct kafka_fanout {
    void (*start)(struct kafka_fanout_part *part); /* starts the part's broker call */
    struct list parts;
    struct list *next; /* the next part to start; &parts when all have started */
    bool is_refused;   /* the budget had no room for a result */
};

/* Sets request->fanout and request->release. */
void kafka_fanout_init(struct kafka_fanout *fanout, struct kafka_request *request,
                       void (*start)(struct kafka_fanout_part *part));
/* Adds a part and initialises its arena, which is freed with the request. */
void kafka_fanout_add(struct kafka_request *request, struct kafka_fanout_part *part,
                      struct broker_call *call, struct arena *arena);
void kafka_fanout_start(struct kafka_request *request);
/* Charges a result and its encoded copy to the budget; their size is unknown until the call
 * completes. On ERR_NO_MEMORY the result has been freed, and the calls that have not started fail
 * with that error too, so that the request soon releases its memory. */
enum err kafka_fanout_charge(struct kafka_fanout_part *part);
/* Completes the part's call and starts the next part, if any. */
void kafka_fanout_end(struct kafka_fanout_part *part);

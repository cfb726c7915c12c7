// Errands: the query thread has core 0 do things, and waits for the answers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "reactor/reactor.h"

/* Where answers arrive. One query thread uses it. */
struct query_desk {
    struct core *core;        /* runs the errands */
    struct os_queue *answers; /* of struct query_errand.answer */
    struct os_work over;      /* arrives behind the last answer */
    unsigned out_count;       /* errands under way */
    bool is_over;
    unsigned running_count; /* core 0: errands that have arrived and not ended */
    bool is_abandoned;      /* core 0: errands are not run any more */
};

struct query_errand {
    struct core_message message;
    struct os_work answer;
    void (*run)(struct core *core, struct query_errand *errand); /* ends with query_errand_end */
    struct query_desk *desk;
    bool is_out; /* for the query thread: under way */
};

NODISCARD enum err query_errand_open(struct query_desk *desk, struct core *core);
/* From any thread, after the reactor has stopped: every wait ends. */
void query_errand_stop(struct query_desk *desk);
/* After the query thread has ended. False: errands are still under way, and the desk must stay. */
NODISCARD bool query_errand_close(struct query_desk *desk);

/* On the query thread. The errand stays where it is until query_errand_wait has returned true. */
void query_errand_send(struct query_desk *desk, struct query_errand *errand);
/* False: the server has stopped, and the errand's memory must never be freed. */
NODISCARD bool query_errand_wait(struct query_errand *errand);
/* On core 0, once an errand. */
void query_errand_end(struct query_errand *errand);

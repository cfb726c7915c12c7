// Placement of connections: cores fill one by one; busy cores hand some to the next.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"

struct balance_options {
    unsigned busy_permille; /* a core above it for busy_ms hands over connections (default 700) */
    unsigned calm_permille; /* two neighbours whose sum is below it for calm_ms are merged (default
                               350) */
    unsigned busy_ms;       /* default 500 */
    unsigned calm_ms;       /* default 5000 */
};

/* New connections start on core 0. Every tick compares loads and moves connections according to
 * their traffic; only those without requests in flight and with empty output (can_move). Unconsumed
 * input moves with them. */
void balance_start(struct reactor *reactor, const struct balance_options *options);
/* Replaces balance_start(), and ignores the load: new connections go to the cores other than core 0
 * in turn, and stay there. With rotates, connections with on_wish then move
 * repeatedly through all cores. */
void balance_start_spread(struct reactor *reactor, bool rotates);
/* Call on the giving core: hands half of the traffic since the last tick, or all connections, to
 * core `to`. Returns the number moved at once. For placement and tests. */
unsigned balance_hand_over(struct core *core, unsigned to, bool all);
/* The decision as a pure function, for tests: out_to[i] is the core to which core i hands half of
 * its load, or i. */
void balance_decide(const unsigned *busy_permille, unsigned count,
                    const struct balance_options *options, unsigned *out_to);

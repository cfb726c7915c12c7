// Counts the refusals of the cores and peers to which a delivery has gone.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/outcome.h"

#include <stdlib.h>

#include "lib/bus/refusal.h"
#include "nats/delivery/peers.h"

/* The ring outlasts the smallest deliveries that fit in a busy queue (pace.h). */
#define RING_SIZE (UINT64_C(1) << 17)

struct count {
    uint64_t parent;
    uint32_t lap;     /* distinguishes the tickets that use this entry */
    uint16_t missing; /* refusals; 0: the outcome is known */
    uint16_t peer;
};

/* A ticket is serial * INTEREST_CORES_MAX + core. */
struct nats_outcome_ring {
    uint64_t serial;
    struct budget_overhead overhead;
    struct count ring[RING_SIZE];
};

static struct count *count_of(const struct nats_core *home, uint64_t ticket)
{
    return &home->outcomes->ring[ticket / INTEREST_CORES_MAX % RING_SIZE];
}

static uint32_t lap_of(uint64_t ticket)
{
    return (uint32_t)(ticket / INTEREST_CORES_MAX / RING_SIZE);
}

static bool ring_open(struct nats_core *home)
{
    if (home->outcomes)
        return true;
    struct nats_outcome_ring *outcomes = home->outcomes = calloc(1, sizeof(*outcomes));
    if (!outcomes)
        return false;
    /* A late report for an earlier process, or for a peer's predecessor, must match nothing. */
    outcomes->serial = core_random(home->core) >> 16;
    outcomes->overhead.budget = reactor_budget(home->nats->options.reactor);
    budget_overhead_set(&outcomes->overhead, sizeof(*outcomes));
    return true;
}

void nats_outcome_report(struct nats_core *home, const struct nats_message *notice, uint64_t ticket)
{
    uint32_t core = (uint32_t)(ticket % INTEREST_CORES_MAX);
    if (core < home->nats->core_count)
        (void)nats_parcel_add_refusal(home, core, notice, ticket);
}

static void report_to(struct nats_core *home, const struct nats_message *notice, uint16_t peer,
                      uint64_t ticket)
{
    if (peer == 0) {
        nats_outcome_report(home, notice, ticket);
        return;
    }
    const struct bus_addressed addressed = {.endpoint = SLICE_LITERAL(BUS_REFUSAL_ENDPOINT),
                                            .message = {.account = notice->account,
                                                        .subject = notice->subject,
                                                        .reply = notice->reply}};
    struct wire_nats_route_frame frame = nats_peers_frame_of(home, &addressed);
    struct nats_link *link = home->peers->places[peer];
    frame.extension.ticket = ticket;
    if (link && link->peer.is_leat && frame.account.data)
        (void)nats_peers_send_frame(home, link, &frame, NULL);
}

void nats_outcome_begin(struct nats_core *home, struct nats_outcome_visit *visit)
{
    visit->outer = home->visit;
    home->visit = visit;
}

void nats_outcome_end(struct nats_core *home, struct nats_outcome_visit *visit)
{
    CHECK(home->visit == visit);
    home->visit = visit->outer;
    if (visit->is_taken && visit->ticket != 0)
        count_of(home, visit->ticket)->missing = 0; /* invariant 13 */
    else if (!visit->is_taken && visit->ticket == 0 && visit->parent != 0)
        report_to(home, &visit->notice, visit->peer, visit->parent);
}

uint64_t nats_outcome_add(struct nats_core *home, const struct nats_message *message)
{
    struct nats_outcome_visit *visit = home->visit;
    /* The copy for another account has other subjects, which the consumer would not recognize. */
    visit->is_taken |= message->account != visit->notice.account ||
                       !slice_equal(message->reply, visit->notice.subject) ||
                       !slice_equal(message->to, visit->notice.reply) || !ring_open(home);
    if (visit->is_taken)
        return 0;
    if (visit->ticket == 0) {
        visit->ticket = ++home->outcomes->serial * INTEREST_CORES_MAX + core_id(home->core);
        *count_of(home, visit->ticket) = (struct count){
            .parent = visit->parent, .lap = lap_of(visit->ticket), .peer = visit->peer};
    }
    visit->is_taken = ++count_of(home, visit->ticket)->missing == UINT16_MAX;
    return visit->ticket;
}

bool nats_outcome_count(struct nats_core *home, const struct nats_message *notice, uint64_t ticket)
{
    struct count *count = home->outcomes ? count_of(home, ticket) : NULL;
    if (!count || count->lap != lap_of(ticket) || count->missing == 0 || --count->missing > 0)
        return false;
    if (count->parent != 0)
        report_to(home, notice, count->peer, count->parent);
    return count->parent == 0;
}

void nats_outcome_deinit(struct nats_core *home)
{
    if (home->outcomes)
        budget_overhead_set(&home->outcomes->overhead, 0);
    free(home->outcomes);
}

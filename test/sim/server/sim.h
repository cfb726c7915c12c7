// One history of the server simulation: its machines, its ledger and its workloads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/point.h"
#include "sim/jetstream_model_faults.h"
#include "sim/server/ledger.h"

#define KAFKA_PORT 9092
#define MQTT_PORT  1883
#define HTTP_PORT  8222
/* This history fails on purpose: it records an acknowledgement for an unsent message. */
#define CANARY_SEED 0
#define HURRY_MS    40 /* clients are busy for this long around each fault */
#define PATIENCE_MS 60000

struct sim {
    struct site site;
    struct host clients; /* the machine of all clients */
    struct ledger ledger;
    int32_t hub_count;       /* the members up to this id are the cluster, or the single server */
    struct member *edge;     /* a standalone server with a leaf connection to them, or NULL */
    struct text kafka_block; /* the content of that block in the configuration of each node */
    struct log *archive;     /* a topic outside the ledger, or NULL */
    unsigned stall_ms;       /* for which a workload may be held up, beside PATIENCE_MS */
    bool needs_durability;   /* a workload cannot check asynchronous logs */
    bool may_lose_ids;       /* a server has deleted messages before it could store their ids */
    bool has_racks;          /* the leaders send consumers to a follower in their rack */
    bool rolls_logs;         /* all logs roll within seconds, and are compacted at once */
    bool is_short_of_memory;
    bool is_ending; /* clients only complete what they have begun */
    bool is_calm;   /* writers begin nothing until the next fault, which strikes servers at rest */
    bool is_busy;   /* writers do not rest while the history waits for other clients */
    uint64_t awaited_since; /* by the ledger's clock; UINT64_MAX: no writer rests */
    uint64_t pause_ms_max;
    uint64_t hurry_until_ns; /* clients hardly pause before this time */
};

/* Every function may be NULL. A history has a process of its own, so a workload keeps its state in
 * static variables. */
struct workload {
    const char *name;
    unsigned percent; /* of the histories that run it */
    /* Before the servers start: adds logs to the ledger, and text to the members' files. */
    void (*configure)(struct sim *sim);
    /* When the logs exist: starts the clients. It may run the world. */
    void (*start)(struct sim *sim);
    /* Before each fault: acts as an operator. */
    void (*step)(struct sim *sim);
    /* Returns NULL if the clients outside the ledger have been served since this time of the
     * ledger's clock, and otherwise what is missing. */
    const char *(*lack)(struct sim *sim, uint64_t since);
    /* After the last fault, when every reader has every message. It may run the world. */
    void (*check)(struct sim *sim);
    /* After the random faults: runs the world with faults of its own, which are then ended. */
    void (*interlude)(struct sim *sim);
};

#define WORKLOAD(name) extern const struct workload name##_workload;
#include "sim/server/workloads.def"
#undef WORKLOAD

static inline uint64_t sim_dice(struct sim *sim, uint64_t below)
{
    return dice(&sim->site.world, below);
}

static inline uint64_t sim_now_ns(const struct sim *sim)
{
    return sim->site.world.now_ns;
}

/* Returns a random node of the cluster, or the single server. */
static inline struct member *sim_hub(struct sim *sim)
{
    return &sim->site.members[1 + sim_dice(sim, (uint64_t)sim->hub_count)];
}

/* --- history.c -------------------------------------------------------------------------------- */

/* Runs one history, and ends the process if it finds a violation. */
/* Returns false if LEAT_SIM_ONLY excludes the history. */
bool history_run(struct sim *sim, uint64_t seed);
void sim_run_for(struct sim *sim, uint64_t ms);
/* Runs the world until lack() returns NULL. After a minute, its text is a violation. */
void sim_await(struct sim *sim, const char *(*lack)(struct sim *sim, void *arg), void *arg);
/* Waits longer, for a reader of a whole log, which may get only one object in each response. */
void sim_await_reread(struct sim *sim, const char *(*lack)(struct sim *sim, void *arg), void *arg);
/* For sim_await(): all nodes must be live, and all replicas in sync. */
const char *sim_whole_lack(struct sim *sim, void *arg);
/* Appends to the configuration file of each node of the cluster, or of the single server. */
PRINTF_LIKE(2, 3) void sim_configure(struct sim *sim, const char *format, ...);
/* Runs a timer of a client after this time, or after a random pause. */
void sim_wake_in(struct sim *sim, struct core_timer *timer, uint64_t ms);
void sim_pause(struct sim *sim, struct core_timer *timer);
/* Whether a writer should begin nothing now. served_at is as in struct writer. */
bool sim_writer_rests(struct sim *sim, uint64_t served_at);
/* Returns how much a server may have misjudged a duration so far, because clocks have jumped. */
uint64_t sim_skew_ns(struct sim *sim);
/* Stops a server in order, and waits until it is back. */
void sim_restart(struct sim *sim, struct member *member);
/* Kills the process of all clients, and starts an empty one. */
void sim_clients_end(struct sim *sim);

/* --- logs.c ----------------------------------------------------------------------------------- */

void logs_configure(struct sim *sim);
void logs_create(struct sim *sim);

/* --- ports.c ---------------------------------------------------------------------------------- */

/* Requires a response on each port of each node of the hub. */
void ports_check(struct sim *sim);

/* --- racks.c ---------------------------------------------------------------------------------- */

struct slice racks_name(int32_t id); /* of that node's rack */
void racks_address(const struct sim *sim, int32_t id, struct cluster_address *out);

/* --- reports.c -------------------------------------------------------------------------------- */

/* Requires that no server uses more memory than its limit. */
void reports_check_memory(struct sim *sim);

/* --- sizes.c ---------------------------------------------------------------------------------- */

/* Chooses how many of the shrinkable sizes this history reduces. */
void sizes_open(struct sim *sim);
bool sizes_are_usual(void);
/* Whether a server has used the size with this name, and the history reduces it. */
bool sizes_is_reduced(const char *name);

/* --- taps.c ----------------------------------------------------------------------------------- */

/* Observes the system calls of all hosts, and chooses the fault points that are enabled. */
void taps_open(struct sim *sim);
/* Fault points fire only between these calls. */
void taps_set_faults(bool is_on);
/* While it is pinned, the fault point with this name always fires, also after the faults. */
void taps_pin(const char *name, bool is_pinned);
/* Returns a hash of all bytes that were sent or written, and of their times. */
uint64_t taps_hash(void);
/* Returns how often the history has reached a probe or fired a fault point. */
uint64_t taps_count(const struct point *point);
/* Returns whether the history has reached a point with this name. */
bool taps_has_reached(const char *name);

/* The linker defines these. */
extern const struct point points_begin[] __asm__("__start_leat_points");
extern const struct point points_end[] __asm__("__stop_leat_points");

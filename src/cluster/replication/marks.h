// The persistent state of a replica other than its log: the high watermark and any damage.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

struct cluster_home;
struct cluster_replica;
struct cluster_replicas;

/* Offsets first to next - 1; empty when next <= first. */
struct cluster_span {
    int64_t first;
    int64_t next;
};

/* The marks of one replica. */
struct cluster_mark {
    int64_t high_watermark;     /* the records below it are known to be committed in the cluster */
    struct cluster_span damage; /* contains all known damage */
    struct cluster_span copied; /* the damage of which core 0 has been told */
    struct cluster_span kept;   /* the damage that cluster_marks_damage_keep() has written */
    bool is_keeping;            /* that write is not durable yet */
    bool is_truncated; /* a repair has truncated the log, and the replica has not caught up yet */
    bool is_damage_found;    /* found by this process, not only by an earlier run */
    bool is_unreadable;      /* the damage is only a failed read, and may go away */
    bool is_damage_reported; /* the damage has been reported in the server's log */
    struct list unsaved_node;
    struct list damaged_node;
};

/* The marks of all replicas of one core. */
struct cluster_marks {
    struct cluster_home *home;
    struct core *core;
    struct store *store;
    struct cluster_replicas *replicas;
    struct list unsaved; /* replicas whose marks have changed */
    struct list damaged; /* replicas with damage or a repair; repairs.c removes them */
    struct core_timer timer;
    void (*on_damage)(void *arg); /* NULL if damage is not repaired */
    void *damage_arg;
    uint64_t out_changes; /* grows when cluster_repair.is_out of a replica changes */
};

struct cluster_marks *cluster_replicas_marks(struct cluster_replicas *replicas);

/* Call after the replicas of earlier runs have their logs, and before any catalogue write. */
void cluster_marks_open(struct cluster_marks *marks, struct cluster_home *home, struct store *store,
                        struct cluster_replicas *replicas);
void cluster_marks_close(struct cluster_marks *marks);
/* Stores all changed marks as cluster_marks_save() does. Returns false, and does not call done, if
 * none is written. */
bool cluster_marks_flush(struct cluster_marks *marks, store_done_fn done, void *arg);

void cluster_marks_init(struct cluster_mark *mark);
void cluster_marks_deinit(struct cluster_mark *mark);
/* Deletes the stored marks of a replica whose log is gone. */
void cluster_marks_forget(struct cluster_replica *replica);
/* Raises the high watermark. The new value is stored within 5 seconds. */
void cluster_marks_high_raise(struct cluster_replica *replica, int64_t high_watermark);
/* The log was truncated: marks beyond its end no longer apply. */
void cluster_marks_truncated(struct cluster_replica *replica);
/* Returns the part of the known damage that is within the log. */
struct cluster_span cluster_marks_damage(const struct cluster_replica *replica);
void cluster_marks_damage_add(struct cluster_replica *replica, struct cluster_span span);
/* Returns true if the catalogue has this damage durably. Otherwise, begins to store it. */
bool cluster_marks_damage_keep(struct cluster_replica *replica, struct cluster_span span);
/* Treats all records of the log as damaged, so that a repair copies them again. */
void cluster_marks_distrust(struct cluster_replica *replica);
/* Makes repairs.c examine the replica. */
void cluster_marks_repair_request(struct cluster_replica *replica);
void cluster_marks_damage_clear(struct cluster_replica *replica);
/* Stores the marks now. done may be NULL. */
void cluster_marks_save(struct cluster_replica *replica, store_done_fn done, void *arg);

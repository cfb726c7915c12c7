// Compaction as the rest of the log sees it. The outline stands at the head of compact.c.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/store_log.h"

struct log_core;
struct compact_run;

struct log_compaction {
    struct compact_run *run; /* under way */
    bool is_swap_wanted; /* segments are about to take each other's place: no write-behind begins */
    bool is_swapping;    /* reads of segments wait as well */
    bool is_stuck;       /* the last run made no progress */
    bool is_lean;        /* it had no waste to remove, and has deleted nothing since */
    uint32_t layout;     /* grows when segments take each other's place */
    int64_t clean_end;   /* all below has been compacted once */
    uint64_t clean_bytes; /* in segments wholly below it */
    int64_t horizon_ms;   /* when a tombstone below it may go at the earliest; -1: none */
    int64_t dirty_ms;     /* timestamp of the first segment behind it; -1: not known */
    /* A purge is the removal of an expired tombstone or marker; see store/replica.h. */
    int64_t purged_end;
    uint64_t purges_from_ns; /* no run that begins earlier purges anything */
    uint32_t purge_count;
    uint32_t
        swapped_lead; /* offsets by which an unfinished run has passed clean_end in its swaps */
};

/* --- compact.c --- */
/* Looks for work from now on. */
void compact_start(struct log_core *home);
/* Makes the next search within a second. */
void compact_hurry(struct log_core *home);
/* Cancels a run that the log's new configuration does not allow. */
void compact_config_check(struct store_log *log);
/* The log has woken: resumes the cleaning that woke it. */
void compact_log_opened(struct store_log *log);
/* Ends the log's cleaning as soon as possible; the log is not idle before. */
void compact_cancel(struct store_log *log);
/* Frees the cleaning: nothing of it is on a helper. */
void compact_drop(struct store_log *log);
/* Something that a swap may wait for came to rest. */
void compact_swap_check(struct store_log *log);

/* --- compact_plan.c --- */
/* Updates the numbers that the checkpoint keeps for when the log is closed. */
void compact_plan_note(struct store_log *log);
/* Greater is more urgent; 0: nothing to do. */
uint64_t compact_plan_urgency(struct store_log *log);

/* --- compact_waste.c --- */
/* Records that [first, next) was deleted durably. */
void compact_waste_note(struct store_log *log, int64_t first, int64_t next);
/* Called after a segment was sealed. */
void compact_waste_sealed(struct store_log *log);

/* --- compact_swap.c --- */
/* Is this name one that a swap, or a cleaning that was broken off, left behind? */
bool compact_swap_is_remnant(const char *name);
/* Ends a swap that was begun and removes what was not, before the folder is looked at. On a helper.
 */
enum err compact_swap_recover(struct os *os, const char *dir);

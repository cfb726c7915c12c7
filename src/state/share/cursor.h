// A durable reader's delivery state of each offset, with acknowledgements; a pure state machine.
// SPDX-License-Identifier: Apache-2.0
//
// Offsets before start are finished. The range from start to end is divided into runs without gaps:
// offsets with the same state and number of deliveries. Offsets from end on were never delivered.
// Time is passed in.
//   FREE -> LOCKED (lock)          LOCKED -> DONE (accept), DEAD (reject), FREE (release, expire)
//   FREE -> DEAD (kill)            instead of FREE, DEAD when delivered often enough
//   ARCHIVING -> DEAD (archive)    with dead letters, ARCHIVING replaces DEAD after a delivery
//
// DONE and DEAD runs at the front move start. Locks exist only in memory; all else is durable as
// runs.
//
// Offsets first delivered together are an in-flight batch. If no reader can process one of its
// records, the reader releases the whole batch. So from half of the allowed deliveries on, the
// batch is delivered in ever smaller parts, and for the last delivery each offset alone: only the
// bad record is given up. KAFKA-17541.
#pragma once

#include "lib/base/budget.h"
#include "lib/base/err.h"

/* Numbers as in Kafka's share state records; LOCKED is never written. */
enum cursor_state {
    CURSOR_FREE = 0,
    CURSOR_LOCKED = 1,
    CURSOR_DONE = 2,
    CURSOR_ARCHIVING = 3, /* the dead letter has not been written yet */
    CURSOR_DEAD = 4,
};

enum cursor_verb { CURSOR_GAP, CURSOR_ACCEPT, CURSOR_RELEASE, CURSOR_REJECT, CURSOR_RENEW };

#define CURSOR_NEVER_MS INT64_MAX

/* Offsets first to next - 1. */
struct cursor_run {
    int64_t first;
    int64_t next;
    enum cursor_state state;
    int16_t count;       /* number of deliveries */
    bool is_rejected;    /* ARCHIVING: by a reader, and not for its number of deliveries */
    uint64_t owner;      /* of the lock */
    int64_t deadline_ms; /* of the lock */
    int64_t batch_first; /* the in-flight batch; both 0: never delivered */
    int64_t batch_next;
};

struct cursor {
    int64_t start;
    int64_t end;
    struct cursor_run *runs;
    size_t run_count;
    size_t run_capacity;
    int64_t window_max; /* limit on offsets between start and end */
    int16_t count_max;  /* limit on deliveries */
    bool has_dead_letters;
    struct budget *budget;
};

struct cursor_limits {
    int64_t window_max;
    int16_t count_max;
};

void share_cursor_init(struct cursor *cursor, struct budget *budget, int64_t start,
                       const struct cursor_limits *limits);
void share_cursor_deinit(struct cursor *cursor);
/* Returns the first deliverable offset at or after from, or -1 if there is none until a lock
 * ends. */
int64_t share_cursor_wanted(const struct cursor *cursor, int64_t from);

/* The offsets given to one reader by several calls of share_cursor_lock. Zeroed at first. */
struct cursor_delivery {
    int64_t count;       /* offsets locked */
    int64_t left;        /* while is_throttled: number of offsets that may still be locked */
    int64_t batch_first; /* while is_throttled: first offset of the in-flight batch */
    bool is_throttled;
    bool is_over; /* further offsets need a new delivery */
};

struct cursor_lock {
    struct cursor_delivery *delivery;
    uint64_t owner;
    int64_t deadline_ms;
    int64_t first; /* a batch of the log: offsets first to next - 1 */
    int64_t next;
    int64_t count_max; /* limit on offsets to lock */
    int64_t split; /* an in-flight batch of this many offsets or more does not grow; 0: no limit */
    /* Called for each locked run. */
    void (*locked)(void *arg, const struct cursor_run *run);
    void *arg;
    int64_t count; /* out */
};
/* Locks the free offsets of the range, as far as window_max and the delivery allow. Any offsets
 * between the cursor's end and lock->first are added as free. After ERR_NO_MEMORY the cursor is
 * unchanged. */
enum err share_cursor_lock(struct cursor *cursor, struct cursor_lock *lock);
/* Marks free offsets of the range DEAD. ERR_NO_MEMORY: unchanged. */
enum err share_cursor_kill(struct cursor *cursor, int64_t first, int64_t next);
/* Marks the ARCHIVING offsets of the range DEAD. ERR_NO_MEMORY, with which the cursor is unchanged,
 * is possible only for a part of the cursor. */
enum err share_cursor_archive(struct cursor *cursor, int64_t first, int64_t next);
/* Returns the number of runs that are ARCHIVING. */
size_t share_cursor_archiving_count(const struct cursor *cursor);
/* Applies a new start of the log: earlier offsets are finished. ERR_NO_MEMORY: unchanged. */
enum err share_cursor_trim(struct cursor *cursor, int64_t start);
/* Whether owner has locked all offsets of the range, apart from those before the cursor's start. */
bool share_cursor_holds(const struct cursor *cursor, uint64_t owner, int64_t first, int64_t next);
/* An acknowledgement of offsets first to next - 1: one verb for all, or one for each. */
struct cursor_ack {
    int64_t first;
    int64_t next;
    const int8_t *verbs; /* enum cursor_verb */
    size_t verb_count;
};
/* Applies all acknowledgements in order, or none; check each with share_cursor_holds() first.
 * deadline_ms is for RENEW. ERR_NO_MEMORY: unchanged. */
enum err share_cursor_acknowledge(struct cursor *cursor, const struct cursor_ack *acks,
                                  size_t count, int64_t deadline_ms);
/* Releases all locks of a disconnected client. This counts as a delivery, because a record may have
 * crashed the reader (KAFKA-19972). Returns true if there were locks. */
bool share_cursor_release(struct cursor *cursor, uint64_t owner);
/* Releases the locks with a deadline up to now_ms. Returns true if there were any. */
bool share_cursor_expire(struct cursor *cursor, int64_t now_ms);
/* Number of finished offsets at or after start. */
int64_t share_cursor_over(const struct cursor *cursor);
/* The earliest deadline of a lock. */
int64_t share_cursor_deadline_ms(const struct cursor *cursor);
/* Adds a run that was loaded from the log; the order does not matter. Where runs overlap, the run
 * with more deliveries is kept. start moves only in share_cursor_restored(). Errors: ERR_CORRUPT
 * (an invalid run), ERR_NO_MEMORY. */
enum err share_cursor_restore(struct cursor *cursor, const struct cursor_run *run);
void share_cursor_restored(struct cursor *cursor);

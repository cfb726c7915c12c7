// Blocking requests for the objects of one log. They run on the threads of the pool.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/uuid.h"
#include "lib/s3/s3.h"
#include "store/tier/tier_keys.h"
#include "store/tier/tier_object.h"

/* Returned by a callback to end a listing without an error. */
#define TIER_WALK_STOP ERR_CLOSED

/* The time of offsets without records. With 0, retention would take them for new. */
#define TIER_WALK_EXPIRED_MS 1

struct tier_mapping;

/* A copy of a log's state, for one job. */
struct tier_scope {
    char dir[48];
    const struct tier_mapping *mapping; /* NULL unless the log is a replica */
    struct epochs epochs;               /* on a thread: as the bucket numbers them */
    int64_t first;                      /* the start of the whole log */
    int64_t start;                      /* the local start */
    int64_t end;                        /* of the committed records */
    struct slice losses; /* the first and the next offset, as int64_t, of each accepted loss */
    struct tier_keys *keys;
    struct tier_ledger *ledger; /* listings omit the objects that it does not name */
    bool needs_all;             /* they fail at an unknown object instead */
    bool has_disregarded;       /* they include the objects of a history that was given up */
    struct s3_client *client;
    struct diag *diag; /* describes the errors that are not the client's */
};

/* The offsets [first, next) of an object, which belong to the log. */
struct tier_piece {
    struct tier_object object;
    int64_t first;
    int64_t next;
    int64_t modified_ms;
};

/* Calls each for the complete objects that end after the offset, in the order of their ends. */
enum err tier_walk_objects(const struct tier_scope *scope, int64_t offset,
                           enum err (*each)(void *arg, const struct tier_piece *whole), void *arg);

struct tier_walk {
    const struct tier_scope *scope;
    int64_t cursor; /* in: the first offset; out: the first that no piece has covered */
    int64_t to;
    enum err (*each)(void *arg, const struct tier_piece *piece); /* may be NULL */
    void *arg;
    bool passes_losses; /* a gap whose loss is accepted counts as a piece without data */
    /* out, if the walk has ended at a gap */
    int64_t gap_end;
    bool has_other_key; /* an object has the cursor's offset, but cannot be decrypted */
    /* private */
    bool is_repeated;
    bool is_stopped;
};
/* Calls each for adjacent pieces until `to` or a gap. It returns ERR_OK at a gap too. */
enum err tier_walk(struct tier_walk *walk);
/* Describes the gap at which the walk has ended, and returns ERR_NOT_FOUND. */
enum err tier_walk_gap(const struct tier_walk *walk);
/* Returns the end of the accepted loss that has the offset, or the offset if there is none. */
int64_t tier_walk_loss_end(const struct tier_scope *scope, int64_t offset);
/* Sets the offsets that the log has in the epoch; both are equal if there are none. */
void tier_walk_epoch(const struct epochs *epochs, int32_t epoch, int64_t *out_first,
                     int64_t *out_next);

/* Each replaces the contents of out with the validated part. ERR_CORRUPT after two attempts. */
enum err tier_walk_index(const struct tier_scope *scope, const struct tier_object *object,
                         struct text *out, struct tier_index *out_index);
enum err tier_walk_block(const struct tier_scope *scope, const struct tier_object *object,
                         const struct tier_block *block, struct text *out);
/* Returns the header of the batch with the offset, which the object must have. */
enum err tier_walk_batch(const struct tier_scope *scope, const struct tier_object *object,
                         int64_t offset, struct batch_header *out);
enum err tier_walk_state(const struct tier_scope *scope, const struct tier_object *object,
                         struct epochs *out_epochs, struct text *out_producers);

/* As s3_put(), but omits the body's condition if the store does not know conditions. */
enum err tier_walk_put(const struct tier_scope *scope, const char *key, struct s3_body body);

/* A start of the log that a leader has recorded. */
struct tier_start {
    int64_t offset;
    int32_t epoch;
    int64_t modified_ms; /* in a listing */
    struct tier_stamp stamp;
};
struct tier_name tier_walk_start_name(const char *dir, struct tier_start start);
/* Parses a name without its directory. */
NODISCARD bool tier_walk_start_parse(struct slice name, struct tier_start *out);
/* Calls each for the recorded starts at or after the offset, the highest last. */
enum err tier_walk_starts(const struct tier_scope *scope, int64_t offset,
                          enum err (*each)(void *arg, struct tier_start start), void *arg);

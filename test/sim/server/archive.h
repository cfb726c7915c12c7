// A tiered topic that is trimmed, lost, restored and deleted, and is therefore not in the ledger.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/kafka_client.h"

/* The topic as one server or cluster has it, with a client that writes, trims and reads it. */
struct archive {
    struct kafka_peer client;
    struct log log;        /* its ids are those of the archive's own records */
    struct member *only;   /* the server, unless it is the hub */
    int64_t accepted_next; /* the end of the last loss whose acceptance was requested */
    int64_t trimmed;       /* the highest start that was ever requested */
    int64_t trusted_end;   /* nothing is demanded of the records from here on */
    bool has_undone_trim;  /* readers stop at the records that had no copy */
    bool may_trim;
    bool may_delete;
    bool is_doomed; /* its deletion was requested */
    bool is_deleted;
    bool is_final;       /* the client reads to the end once, and then stops */
    bool is_stale;       /* the pending request was sent before a loss */
    int64_t cursor;      /* of the reads */
    uint32_t sent_count; /* the id of the last record */
    uint64_t sent_at, served_at;
    struct codec_output batch;
    unsigned batch_count;
};

void archive_start(struct archive *archive, struct sim *sim, const char *name);
/* Forgets the records from this offset on, and the trimmed ones: their offsets may be used again.
 */
void archive_lose(struct archive *archive, int64_t offset);
/* Stops the writes, and runs the world until the client has read every retained record. */
void archive_check(struct archive *archive);

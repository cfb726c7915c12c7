// The server's bucket: its client, its threads and its monitoring output.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"
#include "lib/base/uuid.h"
#include "lib/s3/s3.h"

struct bucket;
struct store;

struct bucket_options {
    struct reactor *reactor;
    struct store *store;
    struct slice secret;          /* encrypts the objects of tiered topics; may be null */
    struct slice previous_secret; /* the secret before a rotation; may be null */
    bool restores;        /* without maps, nothing is tiered until bucket_restore() has succeeded */
    int64_t before_ms;    /* if positive, the restore undoes the deletions since this time */
    const char *from;     /* the cluster id whose topics the restore takes; may be NULL */
    uint64_t writer;      /* of the ledger that the restore adopts; 0 means the latest */
    bool accepts_key;     /* although the objects have another one */
    bool maps;            /* the topics are a cluster's, whose controller chooses their ids */
    struct s3_options s3; /* checked; bucket_open() sets os, and loads a missing transport */
    /* If there are any, the restore takes these deleted topics instead of those since before_ms. */
    const struct uuid *topics;
    size_t topic_count;
};

/* Starts the threads. It makes no request. Call before the store has a log. */
enum err bucket_open(const struct bucket_options *options, struct bucket **out, struct diag *diag);
/* Call after broker_open(), before the reactor runs. */
void bucket_start(struct bucket *bucket);
/* Returns the broker feature that identifies the bucket and its key. */
const char *bucket_feature(struct bucket *bucket);
/* Sets the id of the node's cluster, which is read only once the node is registered. */
void bucket_cluster_set(struct bucket *bucket, const char *cluster_id);
/* Restores the topics in the bucket, and logs the result. problem is NULL after a success. done is
 * not called if the server stops first. */
void bucket_restore(struct bucket *bucket, void (*done)(void *arg, const char *problem), void *arg);
/* The same for a node of a cluster, with the options maps and restores. It begins when the
 * node is registered, and is repeated until it succeeds. */
void bucket_restore_cluster(struct bucket *bucket);
/* Call after the reactor has stopped, before any other room is closed. NULL is allowed. */
void bucket_stop(struct bucket *bucket);
/* Call after reactor_close(). NULL is allowed. */
void bucket_close(struct bucket *bucket);

/* Returns complete options for s3_client_open(). Such a client must close before the bucket. */
const struct s3_options *bucket_client_options(const struct bucket *bucket);
struct tier_pool *bucket_pool(const struct bucket *bucket);
struct admin_pages *bucket_pages(struct bucket *bucket);
/* Each appends nothing if the bucket is NULL. The warning is empty if there is no problem. */
void bucket_report_warning(const struct bucket *bucket, struct text *out);
void bucket_report_metrics(const struct bucket *bucket, struct text *out);

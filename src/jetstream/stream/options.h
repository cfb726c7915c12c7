// The options with which the server opens JetStream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "jetstream/stream/server_limits.h"
#include "lib/bus/bus.h"

struct cluster;

struct jetstream_options {
    struct reactor *reactor;
    struct bus *bus;             /* must outlive JetStream, like the strings below */
    struct slice server_name;    /* reported as the leader in responses */
    struct slice view_prefix;    /* subject prefix of topic views; null if none */
    struct slice domain;         /* null if none */
    struct slice system_account; /* its users may purge other accounts; empty if none */
    const char *data_dir;        /* for checkpoints and monitoring; may be NULL */
    uint64_t disk_size;          /* size of its file system, for monitoring; 0 if unknown */
    int64_t payload_size_max;    /* per message */
    int64_t pending_size_max;    /* unsent output at which a client is closed; 0 for no limit */
    int64_t storage_size_max;    /* total of all file streams; -1 for no limit */
    int64_t memory_size_max;     /* total of all memory streams; -1 for no limit */
    uint64_t journal_loss;       /* store_loss_of_journal() */
    bool is_encrypted;           /* files cannot be mapped into memory */
    bool spreads_at_once;        /* local streams leave core 0 whatever the load */
    bool rotates;                /* they then keep moving from core to core */
    bool has_scoped_acks;        /* acknowledgement subjects name the domain and the account */
    struct jetstream_server_limits limits;
    struct cluster *cluster;  /* NULL unless the node is a member of a cluster */
    const struct slice *tags; /* server_tags, for placement */
    size_t tag_count;
    struct slice unique_tag; /* a stream's nodes must differ in the tag with this prefix */
};

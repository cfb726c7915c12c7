// This node's replica of a cluster stream: its definition, its role, and the messages for it.
// SPDX-License-Identifier: Apache-2.0
//
// All calls and callbacks run on the core of the struct jetstream, which must be the home core of
// the stream's partition. A replica follows the role of that partition by itself.
//
// From the time when a new leader has applied all cuts until it stops leading, the replica's stream
// is in its account's tree: jetstream_stream_find() returns it, and stream->replica is not NULL.
// Requests that name it are passed to jetstream_api_receive(), and acknowledgements to
// jetstream_acks_receive() and jetstream_acks_receive_flow(), with the services of the account.
// Requests and publishes wait while the stream opens. A request for a replica that does not lead
// gets error 10008, or status 503 if its response is not JSON. A cluster stream subscribes to no
// subject.
#pragma once

#include "broker/stream.h"
#include "jetstream/stream/state.h"

struct broker_stream;

/* A stream as the registry describes it. The callee copies what it keeps. */
struct jetstream_definition {
    struct slice account; /* the name; "$G" for the default account */
    struct slice name;
    struct uuid topic_id;
    uint64_t version; /* of the configuration; the first is 1 */
    /* The output of jetstream_stream_config_write() with JETSTREAM_METADATA_OWN. It is complete: it
     * has the subjects, max_age, max_bytes, and the creator (run_as). The leader itself sets
     * rollup_after_seq and ttl_after_seq when it applies an update. */
    struct slice config;
    int64_t created_ns;
    /* No leader is known to have committed a cut, so an empty side log is expected. It must be
     * false before the creation is confirmed to a client: without it, a stream whose side log is
     * empty stays offline until STREAM.CONFIRM. */
    bool is_new;
    /* With is_new: the first sequence of the restore that must fill the stream; 0 if none does. */
    uint64_t restore_seq;
};

/* Events of all replicas of one struct jetstream. Each callback may be NULL. A callback must not
 * define or remove a replica before it returns. */
struct jetstream_replica_listener {
    /* The stream serves as leader, and the cut with this version of its configuration is committed.
     * Called after each election and for each later version; versions may be skipped. */
    void (*opened)(struct jetstream_replica_listener *listener, struct jetstream_stream *stream,
                   uint64_t version);
    /* The replica has stopped leading, whether or not it had opened. */
    void (*stopped)(struct jetstream_replica_listener *listener, const struct uuid *topic_id);
    /* The side log has a committed configuration of a stream that was never defined here, or a
     * newer version than the definition has. Leaders and followers both report it. */
    void (*found)(struct jetstream_replica_listener *listener,
                  const struct jetstream_definition *definition);
    struct list node;
};
/* Adds a listener. list_remove(&listener->node) removes it. */
void jetstream_replica_listen(struct jetstream *js, struct jetstream_replica_listener *listener);

/* Creates the replica with this topic id, or gives it a newer definition; an older version only
 * updates is_new. It may be called before the topic is in the metadata image, and on a node that
 * has no replica of the partition, where it costs only the definition's memory. Errors: ERR_INVALID
 * (the configuration cannot be parsed), ERR_NO_MEMORY. */
enum err jetstream_replica_define(struct jetstream *js,
                                  const struct jetstream_definition *definition);
/* Forgets the definition. It deletes no log. With is_deleted, the stream is being deleted, and is
 * closed: waiting pull requests get "409 Consumer Deleted", and the checkpoint is removed.
 * An unknown id has no effect. */
void jetstream_replica_remove(struct jetstream *js, const struct uuid *topic_id, bool is_deleted);
/* Declares that this core knows all streams of the registry, with their mirrors and sources. Until
 * then, no stream with interest or work queue retention opens. */
void jetstream_replica_loaded(struct jetstream *js);

/* Returns the stream if this node leads it, even if it has not opened yet, and otherwise NULL. */
struct jetstream_stream *jetstream_replica_stream(const struct jetstream *js,
                                                  const struct uuid *topic_id);
/* Returns the term in which this node leads the stream, or NULL. */
struct broker_stream *jetstream_replica_term(const struct jetstream *js,
                                             const struct uuid *topic_id);
/* Queues a message that was published on a subject of the stream, under the rules of
 * bus_service.receive with handles_trace. Returns false if the stream declines it; the caller then
 * responds with status 503. */
bool jetstream_replica_publish(struct jetstream_stream *stream, struct bus_message *message);

/* Prepares an orderly change of leader. The stream holds back publishes and deliveries, and commits
 * a cut that also has the consumers with memory storage. done is then called, before this function
 * returns only with ERR_NO_MEMORY. Other errors: ERR_MOVED (this node does not lead), or that of
 * the cut. If the node still leads 2 s after done, the stream serves again. */
void jetstream_replica_hand_over(struct jetstream *js, const struct uuid *topic_id,
                                 void (*done)(void *arg, enum err err), void *arg);
/* Opens a leader that is offline because its side log is missing or damaged. No effect otherwise.
 */
void jetstream_replica_confirm(struct jetstream_stream *stream);

/* Starts to follow the replicas of a home's core. May fail with ERR_NO_MEMORY. */
enum err jetstream_replica_open(struct jetstream *js);
/* Closes all replicas, each leader after a last cut. The drain waits for that. */
void jetstream_replica_drain(struct jetstream *js);
/* Call after the reactor has stopped, and before the accounts are closed. */
void jetstream_replica_close(struct jetstream *js);

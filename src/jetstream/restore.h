// Restores streams from backups.
// SPDX-License-Identifier: Apache-2.0
//
// The stream's topic is created first. The stream does not open until its messages are in the log,
// so publishes wait. Meanwhile a record in __jetstream marks the stream, so that the next start
// deletes it if the restore was interrupted (restore_mark.h).
//
// In a cluster, the stream's entry stays in the state `creating`, and its first cut ends the
// restore. A leader that finds messages but no cut has the meta leader delete the stream.
#pragma once

#include "jetstream/stream/state.h"

struct jetstream_restore;

/* Called when a stream has its partition. Returns true if a restore or a join takes over; otherwise
 * the caller opens the stream. */
bool jetstream_restore_attach(struct jetstream_stream *stream);
/* Returns the first log offset of a stream that is being restored, or 0 for any other stream. */
int64_t jetstream_restore_first_offset(const struct jetstream_stream *stream);
/* Called when the request that started the restore was rejected. */
void jetstream_restore_refused(struct jetstream_restore *restore);
/* Called when the stream is being closed. */
void jetstream_restore_detach(struct jetstream_stream *stream);
/* Called when the entry of a cluster stream has become ready. */
void jetstream_restore_ready(struct jetstream_stream *stream);
/* Returns a number, such as first_seq, of the state in the body of a STREAM.RESTORE. */
uint64_t jetstream_restore_state_seq(struct slice body, const char *name);
/* Returns false with an error if the backup has MQTT state of nats-server, which no MQTT client
 * would get from the restored stream. */
NODISCARD bool jetstream_restore_is_allowed(struct slice name, struct slice body,
                                            struct jetstream_api_error *api_error);

/* The questions to the leader of a cluster stream that waits for a restore. */

/* Claims the restore for a request. The answer has the members of the response. */
#define JETSTREAM_RESTORE_BEGIN "restore.begin"
/* A joining node sends its record batches in order, and then a full cut. */
#define JETSTREAM_RESTORE_BATCH "restore.batch"
#define JETSTREAM_RESTORE_CUT   "restore.cut"
/* For the meta leader: a joining node's STREAM.RESTORE, with the members `account`, `name` and
 * `created`. The answer is the response, which has `topic_id` and `node`. */
#define JETSTREAM_RESTORE_JOIN "restore.join"

/* Registers the responders, for the front. */
void jetstream_restore_cluster_open(struct jetstream *js);
/* Appends the body of JETSTREAM_RESTORE_BEGIN. */
void jetstream_restore_cluster_question(const struct jetstream_request *request, struct text *out);

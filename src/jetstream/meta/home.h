// The directory's part on each core: it defines the replicas there, and answers for their leaders.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/meta/state.h"

/* The questions to a stream's leader. A node that does not serve the stream answers ERR_MOVED. */

/* Waits briefly until the stream has committed the version of its configuration that the body has
 * in decimal. The answer has the members of the response to a creation. ERR_CANCELLED means that
 * the restore of the stream has failed. */
#define JETSTREAM_HOME_INFO "meta.info"
/* Whether the consumers allow the configuration in the body. The answer is empty, or the reason. */
#define JETSTREAM_HOME_SUITS "meta.suits"
/* Answers ERR_NOT_FOUND unless the stream has the consumer that the body names. */
#define JETSTREAM_HOME_CONSUMER "meta.consumer"
/* Commits the last cut before a change of leader. */
#define JETSTREAM_HOME_HAND_OVER "meta.hand_over"
/* For all homes. The body is a series of topic ids as text, and the answer a JSON object with the
 * info of each of those streams that the home serves, under its id. */
#define JETSTREAM_HOME_LIST "meta.list"

enum err jetstream_home_open(struct jetstream_meta *meta);
void jetstream_home_close(struct jetstream_meta *meta);

/* These run on core 0. If memory runs out, the directory repeats them later. */
void jetstream_home_define(struct jetstream_meta *meta, const struct jetstream_entry *entry);
/* Tells every home that the stream is a mirror or, with is_gone, that it no longer is. */
void jetstream_home_set_mirror(struct jetstream_meta *meta, const struct jetstream_entry *entry,
                               bool is_gone);
/* Closes the replica of a stream whose topic has been deleted. */
void jetstream_home_remove(struct jetstream_meta *meta, const struct jetstream_entry *entry);
void jetstream_home_set_nodes(struct jetstream_meta *meta);
/* Publishes QUORUM_LOST for the stream, and for its consumers if this node leads it. */
void jetstream_home_advise_lost(struct jetstream_meta *meta, const struct jetstream_row *row);
/* Returns a question for the leader of the row's partition; its node is -1 if there is none. */
struct jetstream_ask jetstream_home_ask(const struct jetstream_row *row, const char *name,
                                        struct slice body);

/* These run on the core of a cluster stream's home. */

/* Writes the member "cluster" of the stream's info, or of that of one of its consumers. */
void jetstream_home_write_cluster(struct json_writer *w, const struct jetstream_stream *stream,
                                  bool is_consumer);
/* Writes the member "alternates" of the stream's info, if it has mirrors in its account. */
void jetstream_home_write_alternates(struct json_writer *w, const struct jetstream_stream *stream);
/* Lets the meta leader delete a stream whose restore has failed. */
void jetstream_home_abandon(struct jetstream_stream *stream);
/* Publishes LEADER_ELECTED for a new consumer of a replicated stream. */
void jetstream_home_advise_consumer(const struct jetstream_dispatcher *dispatcher);

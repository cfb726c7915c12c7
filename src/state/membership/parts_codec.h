// Encoding of partition and name sets in the records of Kafka's internal topics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/form.h"
#include "state/membership/parts.h"

void membership_parts_codec_put_names(struct form_out *w, const struct group_names *names);
/* Writes the indexes of one topic's parts, first to end - 1, as an array of i32. */
void membership_parts_codec_put_indexes(struct form_out *w, const struct group_parts *parts,
                                        size_t first, size_t end);
/* Starts an array with one element for each topic of the parts. */
void membership_parts_codec_put_topic_count(struct form_out *w, const struct group_parts *parts);
/* Writes an array of topic id and partitions. */
void membership_parts_codec_put_parts(struct form_out *w, const struct group_parts *parts);
/* Returns the index after the last partition that has the same topic as the one at first. */
size_t membership_parts_codec_topic_end(const struct group_parts *parts, size_t first);

/* These two functions decode a set and replace *own with it. */
enum err membership_parts_codec_take_names(struct form_in *r, struct budget *budget,
                                           struct group_names *own);
enum err membership_parts_codec_take_parts(struct form_in *r, struct budget *budget,
                                           struct group_parts *own);

// Makes a stream's entry again if it is missing or older than the stream's side log.
// SPDX-License-Identifier: Apache-2.0
//
// A node that has a definition without an entry offers it to the meta leader, until the entry is
// back or the topic is gone. The meta leader accepts it only if the topic still exists.
#pragma once

#include "jetstream/meta/state.h"

struct jetstream_definition;

/* Returns NULL if out of memory. */
struct jetstream_orphans *jetstream_orphans_new(struct jetstream_meta *meta);
void jetstream_orphans_free(struct jetstream_orphans *orphans); /* accepts NULL */
/* Keeps an entry that the directory has lost, or closes its replica if the topic is deleted. */
void jetstream_orphans_add(struct jetstream_orphans *orphans, const struct jetstream_entry *entry);
/* Adds a definition from a side log. Call it on the core of the home. */
void jetstream_orphans_report(struct jetstream *home,
                              const struct jetstream_definition *definition);
/* Whether the registry has an entry with this name that only a newer version can read. */
bool jetstream_orphans_is_too_new(const struct jetstream_meta *meta, struct slice account,
                                  struct slice name);
/* Makes the next offers. */
void jetstream_orphans_update(struct jetstream_orphans *orphans);

// Mirrors and sources that copy from another server, through a consumer of their origin.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/source/source.h"

/* They keep their state in source->session. They report no error of the origin or the network, but
 * return ERR_AGAIN and retry; jetstream_remote_explain() has the reason. */
extern const struct jetstream_source_ops jetstream_remote_ops;

/* Call before a source that is removed for good is stopped. Deletes the consumer that it has
 * created, if the origin can be reached. */
void jetstream_remote_removed(struct jetstream_source *source);
/* Describes what keeps the source from its origin. Returns false if nothing does. */
bool jetstream_remote_explain(const struct jetstream_source *source,
                              struct jetstream_source_cause *out);

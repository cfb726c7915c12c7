// Brings a stream's topic into agreement with its entry, one step at a time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/meta/state.h"

/* Starts the next step for a row that is not held, if one is needed. The step follows only from the
 * entry and the cluster's metadata, so a new meta leader continues where the old one stopped. */
void jetstream_reconcile(struct jetstream_meta *meta, struct jetstream_row *row);

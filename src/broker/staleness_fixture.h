// Lets a standalone broker imitate a node that reads its metadata again; for tests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/state.h"
#include "cluster/cluster.h"

static inline const struct cluster_image *fixture_no_metadata(const struct cluster *cluster)
{
    return NULL;
}

/* The broker must have one core, so that only fn sees the imitated cluster. */
static inline void fixture_while_reloading(struct core *core,
                                           void (*fn)(struct core *core, void *arg), void *arg)
{
    static const struct cluster_ops ops = {.metadata = fixture_no_metadata};
    struct broker_core *here = broker_core(core);
    unsigned topics = here->cluster_topics;
    here->broker->cluster = (struct cluster *)here; /* is never read */
    here->broker->cluster_ops = &ops;
    here->cluster_topics = CLUSTER_TOPICS_KNOWN;
    fn(core, arg);
    here->broker->cluster = NULL;
    here->broker->cluster_ops = NULL;
    here->cluster_topics = topics;
}

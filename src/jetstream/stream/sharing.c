// Checks the ACLs of the group that stands for a stream's consumers.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/sharing.h"

#include "broker/run_as.h"
#include "jetstream/stream/creator.h"

static bool is_creator(struct slice creator, struct slice user)
{
    return creator.size > 0 &&
           slice_equal(jetstream_creator_name(creator), jetstream_creator_name(user));
}

static bool allows(const struct jetstream_stream *stream, struct slice user,
                   enum security_acl_operation operation)
{
    const struct core *core = stream->js->core;
    struct slice account = stream->account->name;
    return broker_run_as_allows_group(core, user, account, operation, stream->name) ||
           broker_run_as_allows(core, user, account, SECURITY_ACL_DELETE, stream->topic->name);
}

bool jetstream_sharing_may_consume(const struct jetstream_stream *stream, struct slice creator,
                                   struct slice user)
{
    /* Only in a work queue does a user's own consumer take messages from others. */
    return user.size == 0 ||
           (stream->config->retention != JETSTREAM_RETENTION_WORKQUEUE &&
            is_creator(creator, user)) ||
           allows(stream, user, SECURITY_ACL_READ);
}

bool jetstream_sharing_may_change(const struct jetstream_stream *stream, struct slice creator,
                                  struct slice user)
{
    return user.size == 0 || is_creator(creator, user) || allows(stream, user, SECURITY_ACL_DELETE);
}

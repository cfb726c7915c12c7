// The rules by which a message finds its leader; target.c gives the reasons for them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/address/hop.h"

static enum jetstream_hop to_peer(const struct jetstream_hop_leader *leader,
                                  const struct jetstream_frame *frame)
{
    if (!leader->has_route)
        return JETSTREAM_HOP_WAIT;
    return frame->hops < JETSTREAM_HOP_COUNT_MAX ? JETSTREAM_HOP_PEER : JETSTREAM_HOP_REFUSE;
}

enum jetstream_hop jetstream_hop_stream(const struct jetstream_hop_leader *leader,
                                        const struct jetstream_frame *frame, bool is_from_peer)
{
    bool is_publish = frame->kind == JETSTREAM_FRAME_PUBLISH;
    if (leader->is_deleted)
        return is_publish ? JETSTREAM_HOP_REFUSE : JETSTREAM_HOP_META;
    if (leader->is_self)
        return leader->is_serving ? JETSTREAM_HOP_HERE : JETSTREAM_HOP_PROBE;
    if (!leader->is_known || frame->leader_epoch > leader->epoch)
        return JETSTREAM_HOP_WAIT; /* this node's metadata is behind the sender's */
    if (is_publish && is_from_peer)
        return JETSTREAM_HOP_REFUSE; /* the sender's later messages may be at the new leader */
    return to_peer(leader, frame);
}

enum jetstream_hop jetstream_hop_meta(const struct jetstream_hop_leader *leader,
                                      const struct jetstream_frame *frame, int32_t from,
                                      bool has_stream)
{
    if (!leader->is_known)
        return JETSTREAM_HOP_WAIT;
    if (has_stream)
        return JETSTREAM_HOP_STREAM;
    if (frame->kind != JETSTREAM_FRAME_API)
        return JETSTREAM_HOP_REFUSE;
    if (leader->is_self)
        return leader->is_serving ? JETSTREAM_HOP_HERE : JETSTREAM_HOP_WAIT;
    if (frame->leader_epoch > leader->epoch)
        return JETSTREAM_HOP_WAIT; /* the earlier leader may be dead, and would lose the request */
    /* A sender that disagrees about the meta leader may know better. */
    return leader->node == from ? JETSTREAM_HOP_WAIT : to_peer(leader, frame);
}

enum jetstream_hop_failure jetstream_hop_failure(enum jetstream_frame_kind kind, bool has_left)
{
    if (kind == JETSTREAM_FRAME_API)
        return JETSTREAM_HOP_UNAVAILABLE;
    return kind == JETSTREAM_FRAME_PUBLISH && has_left ? JETSTREAM_HOP_UNKNOWN
                                                       : JETSTREAM_HOP_NO_RESPONDERS;
}

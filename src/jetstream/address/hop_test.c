// Tests where messages go, also through three nodes whose views disagree in every possible way.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/address/hop.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "lib/base/check.h"

#define NODE_COUNT 3
#define CLIENT     (-1)

static const struct jetstream_frame publish = {JETSTREAM_FRAME_PUBLISH, .leader_epoch = -1};
static const struct jetstream_frame request = {JETSTREAM_FRAME_API, .leader_epoch = -1};
static const struct jetstream_frame ack = {JETSTREAM_FRAME_ACK, .leader_epoch = -1};

/* Node 1 leads in this epoch, and this node has a route to it. */
static struct jetstream_hop_leader remote(int32_t epoch)
{
    return (struct jetstream_hop_leader){
        .node = 1, .epoch = epoch, .is_known = true, .has_route = true};
}

static void a_message_waits_until_its_leader_can_take_it(void **state)
{
    struct jetstream_hop_leader leader = remote(4);
    assert_int_equal(jetstream_hop_stream(&leader, &publish, false), JETSTREAM_HOP_PEER);
    leader.has_route = false;
    assert_int_equal(jetstream_hop_stream(&leader, &publish, false), JETSTREAM_HOP_WAIT);
    leader.is_self = true;
    assert_int_equal(jetstream_hop_stream(&leader, &publish, false), JETSTREAM_HOP_PROBE);
    leader.is_serving = true;
    assert_int_equal(jetstream_hop_stream(&leader, &publish, false), JETSTREAM_HOP_HERE);
    assert_int_equal(jetstream_hop_stream(&leader, &publish, true), JETSTREAM_HOP_HERE);
}

static void a_node_that_is_behind_the_sender_waits(void **state)
{
    struct jetstream_hop_leader leader = remote(4), unknown = {.node = -1, .epoch = -1};
    struct jetstream_frame frame = {JETSTREAM_FRAME_PUBLISH, .hops = 1, .leader_epoch = 5};
    assert_int_equal(jetstream_hop_stream(&leader, &frame, true), JETSTREAM_HOP_WAIT);
    assert_int_equal(jetstream_hop_stream(&unknown, &publish, true), JETSTREAM_HOP_WAIT);
    leader.epoch = 6;
    assert_int_equal(jetstream_hop_stream(&leader, &frame, true), JETSTREAM_HOP_REFUSE);
    frame.kind = JETSTREAM_FRAME_API;
    assert_int_equal(jetstream_hop_stream(&leader, &frame, true), JETSTREAM_HOP_PEER);
}

static void the_meta_leader_answers_for_a_deleted_stream(void **state)
{
    struct jetstream_hop_leader deleted = {.node = -1, .is_deleted = true}, meta = remote(-1);
    assert_int_equal(jetstream_hop_stream(&deleted, &publish, false), JETSTREAM_HOP_REFUSE);
    assert_int_equal(jetstream_hop_stream(&deleted, &request, false), JETSTREAM_HOP_META);
    assert_int_equal(jetstream_hop_meta(&meta, &request, CLIENT, false), JETSTREAM_HOP_PEER);
    assert_int_equal(jetstream_hop_meta(&meta, &ack, CLIENT, false), JETSTREAM_HOP_REFUSE);
    assert_int_equal(jetstream_hop_meta(&meta, &ack, CLIENT, true), JETSTREAM_HOP_STREAM);
}

static void the_meta_leader_serves_only_in_its_term(void **state)
{
    struct jetstream_hop_leader meta = {.node = 0, .is_self = true, .is_serving = true};
    assert_int_equal(jetstream_hop_meta(&meta, &request, CLIENT, false), JETSTREAM_HOP_WAIT);
    assert_int_equal(jetstream_hop_meta(&meta, &ack, CLIENT, false), JETSTREAM_HOP_WAIT);
    meta.is_known = true;
    assert_int_equal(jetstream_hop_meta(&meta, &request, CLIENT, false), JETSTREAM_HOP_HERE);
    meta.is_serving = false;
    assert_int_equal(jetstream_hop_meta(&meta, &request, CLIENT, false), JETSTREAM_HOP_WAIT);
    meta = remote(-1);
    assert_int_equal(jetstream_hop_meta(&meta, &request, 1, false), JETSTREAM_HOP_WAIT);
    assert_int_equal(jetstream_hop_meta(&meta, &request, 2, false), JETSTREAM_HOP_PEER);
}

static void a_publish_that_has_left_never_gets_status_503(void **state)
{
    assert_int_equal(jetstream_hop_failure(publish.kind, false), JETSTREAM_HOP_NO_RESPONDERS);
    assert_int_equal(jetstream_hop_failure(publish.kind, true), JETSTREAM_HOP_UNKNOWN);
    assert_int_equal(jetstream_hop_failure(ack.kind, true), JETSTREAM_HOP_NO_RESPONDERS);
    assert_int_equal(jetstream_hop_failure(request.kind, false), JETSTREAM_HOP_UNAVAILABLE);
    assert_int_equal(jetstream_hop_failure(request.kind, true), JETSTREAM_HOP_UNAVAILABLE);
}

/* --- three nodes ------------------------------------------------------------------------------ */

#define VIEW_COUNT ((NODE_COUNT + 1) * 2 * 2) /* leader or none, epoch, and one flag */

static struct jetstream_hop_leader view_of(int32_t node, unsigned views)
{
    for (int32_t i = 0; i < node; i++)
        views /= VIEW_COUNT;
    unsigned view = views % VIEW_COUNT;
    int32_t leader = (int32_t)(view / 4) - 1;
    return (struct jetstream_hop_leader){.node = leader,
                                         .epoch = (int32_t)(view / 2 % 2),
                                         .is_known = true,
                                         .is_self = leader == node,
                                         .is_serving = leader == node && view % 2,
                                         .has_route = leader >= 0 && leader != node && view % 2};
}

/* Follows a message of a client at node 0, and returns the number of routes that it crosses. */
static unsigned walk(unsigned views, struct jetstream_frame frame, bool is_for_meta)
{
    for (int32_t node = 0, from = CLIENT;; frame.hops++) {
        struct jetstream_hop_leader view = view_of(node, views);
        enum jetstream_hop hop = is_for_meta ? jetstream_hop_meta(&view, &frame, from, false)
                                             : jetstream_hop_stream(&view, &frame, from != CLIENT);
        assert_int_equal(hop == JETSTREAM_HOP_HERE, view.is_serving);
        assert_in_range(frame.hops, 0, JETSTREAM_HOP_COUNT_MAX);
        if (hop != JETSTREAM_HOP_PEER)
            return frame.hops;
        assert_true(view.has_route);
        assert_true(view.epoch >= frame.leader_epoch && (!is_for_meta || view.node != from));
        frame.leader_epoch = view.epoch;
        from = node;
        node = view.node;
    }
}

static void a_publish_crosses_one_route_and_no_message_circles(void **state)
{
    unsigned of_publish = 0, of_request = 0, of_meta = 0;
    for (unsigned views = 0; views < VIEW_COUNT * VIEW_COUNT * VIEW_COUNT; views++) {
        of_publish = MAX(of_publish, walk(views, publish, false));
        of_request = MAX(of_request, walk(views, request, false));
        of_meta = MAX(of_meta, walk(views, request, true));
    }
    assert_int_equal(of_publish, 1);
    assert_int_equal(of_request, JETSTREAM_HOP_COUNT_MAX);
    assert_int_equal(of_meta, JETSTREAM_HOP_COUNT_MAX);
}

/* --- subjects --------------------------------------------------------------------------------- */

static void a_subject_names_its_stream_and_its_leader(void **state)
{
    static const struct {
        const char *subject;
        const char *stream;
        enum jetstream_frame_kind kind;
        bool is_for_meta;
    } cases[] = {
        {"$JS.API.CONSUMER.MSG.NEXT.S.C", "S", JETSTREAM_FRAME_API, false},
        {"$JS.API.CONSUMER.CREATE.S.C.a.b", "S", JETSTREAM_FRAME_API, false},
        {"$JS.API.DIRECT.GET.S.key", "S", JETSTREAM_FRAME_API, false},
        {"$JS.API.STREAM.INFO.S", "S", JETSTREAM_FRAME_API, false},
        {"$JS.API.STREAM.UPDATE.S", "S", JETSTREAM_FRAME_API, true},
        {"$JS.API.CONSUMER.LEADER.STEPDOWN.S.C", "S", JETSTREAM_FRAME_API, true},
        {"$JS.API.STREAM.NAMES", "", JETSTREAM_FRAME_API, true},
        {"$JS.API.INFO", "", JETSTREAM_FRAME_API, true},
        {"$JS.ACK.S.C.1.2.3.4.5", "S", JETSTREAM_FRAME_ACK, false},
        {"$JS.ACK.domain.hash.S.C.1.2.3.4.5", "S", JETSTREAM_FRAME_ACK, false},
        {"$JS.FC.S.C.token", "S", JETSTREAM_FRAME_FLOW, false},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct slice subject = slice_text(cases[i].subject);
        struct jetstream_frame frame = {.kind = cases[i].kind};
        struct jetstream_frame_names names = jetstream_frame_names(frame.kind, subject);
        assert_true(slice_equal_text(slice_or_empty(names.stream), cases[i].stream));
        assert_int_equal(names.is_for_meta, cases[i].is_for_meta);
        assert_true(jetstream_frame_suits(&frame, subject));
        frame.topic_id.bytes[0] = 1;
        assert_int_equal(jetstream_frame_suits(&frame, subject), !cases[i].is_for_meta);
    }
    assert_false(jetstream_frame_suits(&publish, SLICE_LITERAL("orders.new")));
    assert_false(jetstream_frame_suits(&request, SLICE_LITERAL("a.b.c.d.STREAM.LIST")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_message_waits_until_its_leader_can_take_it),
        cmocka_unit_test(a_node_that_is_behind_the_sender_waits),
        cmocka_unit_test(the_meta_leader_answers_for_a_deleted_stream),
        cmocka_unit_test(the_meta_leader_serves_only_in_its_term),
        cmocka_unit_test(a_publish_that_has_left_never_gets_status_503),
        cmocka_unit_test(a_publish_crosses_one_route_and_no_message_circles),
        cmocka_unit_test(a_subject_names_its_stream_and_its_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

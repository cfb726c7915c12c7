// Tests which unanswered requests a front repeats on a new link, and which sessions it ends.
// SPDX-License-Identifier: Apache-2.0
#include "lib/reactor/conn_fixture.h"
#include "mqtt/session/state.h"

static void publish(struct mqtt_session *session, uint8_t qos, uint64_t tag)
{
    const struct wire_mqtt_message message = {.topic = SLICE_LITERAL("a"), .qos = qos};
    mqtt_session_publish(session, &message, (uint16_t)tag, tag);
}

/* Begins a new link. Returns a bit for the tag of each message that it will carry. */
static unsigned link_begin(struct mqtt_service *service, struct core *core)
{
    struct mqtt_parcel *parcel = malloc(sizeof(*parcel));
    struct mqtt_item request;
    unsigned tags = 0;
    assert_non_null(parcel);
    *parcel = (struct mqtt_parcel){.service = service, .generation = 1};
    mqtt_session_arrive(core, &parcel->message);
    for (struct slice rest = text_slice(&service->fronts->requests);
         !mqtt_item_read(&rest, &request);)
        tags |= request.kind == MQTT_ITEM_PUBLISH ? 1u << request.tag : 0;
    return tags;
}

static void test_messages_behind_a_refusal_end_with_their_connection(void **state)
{
    struct app *app = app_new(NULL, 1);
    struct mqtt_session_front front;
    struct mqtt_service service = {.fronts = &front};
    const struct mqtt_session_options options = {.account = SLICE_LITERAL("$G")};
    mqtt_session_front_init(&front, &service, app->core);
    struct mqtt_session *refused = mqtt_session_open(&service, app->core, &options);
    struct mqtt_session *other = mqtt_session_open(&service, app->core, &options);
    publish(refused, 2, 1);
    publish(refused, 0, 2);
    publish(other, 2, 3);
    mqtt_session_refuse_rest(refused);
    mqtt_session_close(refused);
    mqtt_session_close(other);
    assert_int_equal(link_begin(&service, app->core), 1u << 2 | 1u << 3);
    mqtt_session_front_stop(&front);
    mqtt_session_front_deinit(&front);
    app_free(app);
}

static void done(void *owner, const struct mqtt_session_result *result)
{
}

static void ended(void *owner, enum wire_mqtt_reason reason)
{
    *(bool *)owner = true;
}

/* Returns whether a subscriber is ended with its link. Without flags, it has got no result. */
static bool ends_with_link(uint8_t filter_options, unsigned flags, bool is_caught_up)
{
    static const struct mqtt_session_ops ops = {.done = done, .ended = ended};
    struct app *app = app_new(NULL, 1);
    struct mqtt_session_front front;
    struct mqtt_service service = {.fronts = &front};
    struct mqtt_item item;
    bool is_ended = false;
    const struct mqtt_session_options options = {
        .account = SLICE_LITERAL("$G"), .ops = &ops, .owner = &is_ended};
    mqtt_session_front_init(&front, &service, app->core);
    struct mqtt_session *session = mqtt_session_open(&service, app->core, &options);
    mqtt_session_subscribe(
        session,
        &(struct mqtt_session_filter){.filter = SLICE_LITERAL("a"), .options = filter_options}, 1);
    link_begin(&service, app->core);
    struct slice requests = text_slice(&front.requests);
    assert_int_equal(mqtt_item_read(&requests, &item), ERR_OK);
    if (flags) {
        struct mqtt_parcel *parcel = malloc(sizeof(*parcel));
        assert_non_null(parcel);
        *parcel = (struct mqtt_parcel){.service = &service, .generation = 1};
        item.kind = MQTT_ITEM_RESULT;
        item.flags = flags;
        mqtt_item_write(&parcel->bytes, &item);
        item.kind = MQTT_ITEM_CAUGHT_UP;
        if (is_caught_up)
            mqtt_item_write(&parcel->bytes, &item);
        mqtt_session_arrive(app->core, &parcel->message);
    }
    assert_false(is_ended);
    link_begin(&service, app->core);
    mqtt_session_close(session);
    mqtt_session_front_stop(&front);
    mqtt_session_front_deinit(&front);
    app_free(app);
    return is_ended;
}

static void test_a_subscriber_that_may_have_lost_a_retained_message_is_ended(void **state)
{
    const unsigned copies = MQTT_ITEM_OF_SUBSCRIBE | MQTT_ITEM_HAS_COPIES;
    assert_true(ends_with_link(0, copies, false));
    assert_false(ends_with_link(0, copies, true));
    assert_false(ends_with_link(1, copies | MQTT_ITEM_KEEPS_COPIES, false));
    assert_false(ends_with_link(0, 0, false));
    assert_true(ends_with_link(WIRE_MQTT_OPTION_RETAINED_NEW, 0, false));
    assert_false(ends_with_link(WIRE_MQTT_OPTION_RETAINED_NEW, MQTT_ITEM_OF_SUBSCRIBE, false));
}

static void event_send(struct mqtt_service *service, struct core *core, struct mqtt_item event)
{
    struct mqtt_parcel *parcel = malloc(sizeof(*parcel));
    assert_non_null(parcel);
    *parcel = (struct mqtt_parcel){.service = service, .generation = 1};
    mqtt_item_write(&parcel->bytes, &event);
    mqtt_session_arrive(core, &parcel->message);
}

static void test_a_held_connect_is_repeated_once_on_a_new_link(void **state)
{
    struct app *app = app_new(NULL, 1);
    struct mqtt_session_front front;
    struct mqtt_service service = {.fronts = &front};
    struct mqtt_item connect;
    const struct wire_mqtt_connect packet = {.client_id = SLICE_LITERAL("a")};
    const struct mqtt_session_options options = {.account = SLICE_LITERAL("$G"),
                                                 .connect = &packet};
    mqtt_session_front_init(&front, &service, app->core);
    struct mqtt_session *session = mqtt_session_open(&service, app->core, &options);
    link_begin(&service, app->core);
    struct slice requests = text_slice(&front.requests);
    size_t size = front.sent_size = requests.size;
    assert_int_equal(mqtt_item_read(&requests, &connect), ERR_OK);
    event_send(&service, app->core, connect);
    event_send(&service, app->core, (struct mqtt_item){.kind = MQTT_ITEM_PROGRESS, .number = size});
    assert_int_equal(front.requests.size, 0);
    for (int i = 0; i < 2; i++) {
        link_begin(&service, app->core);
        assert_int_equal(front.requests.size, size);
    }
    mqtt_session_close(session);
    mqtt_session_front_stop(&front);
    mqtt_session_front_deinit(&front);
    app_free(app);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_messages_behind_a_refusal_end_with_their_connection),
        cmocka_unit_test(test_a_subscriber_that_may_have_lost_a_retained_message_is_ended),
        cmocka_unit_test(test_a_held_connect_is_repeated_once_on_a_new_link),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

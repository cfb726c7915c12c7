// Tests of SASL: the requests allowed in each stage, every mechanism, failures, session expiry.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/kafka_fixture.h"

#include "kafka/sasl.h"
#include "lib/security/bearer_sample.h"
#include "lib/security/scram_fixture.h"
#include "lib/wire/kafka_api_versions.h"
#include "lib/wire/kafka_metadata.h"
#include "lib/wire/kafka_sasl_authenticate.h"
#include "lib/wire/kafka_sasl_handshake.h"

#define BCRYPT_OF_UU "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW" /* U*U */

struct rig {
    struct peer *p;
    struct kafka_sasl_rules rules;
    struct kafka_sasl_user users[3];
    struct map by_name;
    struct security_bearer bearer;
    struct arena arena;
};

static struct rig *door_new(void)
{
    struct rig *rig = calloc(1, sizeof(*rig));
    struct diag diag;
    struct sockaddr_storage address;
    rig->p = peer_new();
    arena_init(&rig->arena, 0);
    rig->users[0] = (struct kafka_sasl_user){.name = SLICE_LITERAL("alice"),
                                             .password = SLICE_LITERAL("secret")};
    rig->users[1] =
        (struct kafka_sasl_user){.name = SLICE_LITERAL("bob"), .password = SLICE_LITERAL("other")};
    rig->users[2] = (struct kafka_sasl_user){.name = SLICE_LITERAL("carol"),
                                             .password = SLICE_LITERAL(BCRYPT_OF_UU)};
    map_init(&rig->by_name, 1);
    for (size_t i = 0; i < COUNT_OF(rig->users); i++)
        assert_true(map_put(&rig->by_name, rig->users[i].name, &rig->users[i], NULL));
    static const struct slice audience = SLICE_LITERAL("leat");
    rig->bearer.skew_ms = 30000;
    rig->bearer.audiences = &audience;
    rig->bearer.audience_count = 1;
    assert_int_equal(
        security_bearer_load(&rig->bearer, SLICE_LITERAL(BEARER_SAMPLE_SET), &rig->arena, &diag),
        ERR_OK);
    rig->rules = (struct kafka_sasl_rules){
        .mechanisms = {SECURITY_SASL_SCRAM_SHA_512, SECURITY_SASL_SCRAM_SHA_256,
                       SECURITY_SASL_PLAIN, SECURITY_SASL_OAUTHBEARER},
        .mechanism_count = 4,
        .users = &rig->by_name,
        .bearer = &rig->bearer,
        .frame_size_max = 4096,
    };
    listener_address(rig->p->listener, &address);
    ((struct sockaddr_in *)&address)->sin_port = 0;
    close(rig->p->fd);
    struct kafka_listener_options listen = {
        .address = &address, .address_size = sizeof(struct sockaddr_in), .sasl = &rig->rules};
    assert_int_equal(kafka_listen(rig->p->kafka, &listen, &rig->p->listener, &diag), ERR_OK);
    peer_connect(rig->p);
    return rig;
}

static void door_free(struct rig *rig)
{
    peer_free(rig->p);
    map_deinit(&rig->by_name);
    security_bearer_deinit(&rig->bearer);
    arena_deinit(&rig->arena);
    free(rig);
}

static void again(struct rig *rig)
{
    close(rig->p->fd);
    peer_connect(rig->p);
}

static struct kafka_sasl_handshake_response handshake(struct rig *rig, const char *mechanism,
                                                      int16_t version)
{
    struct kafka_sasl_handshake_request request = {slice_text(mechanism)};
    struct kafka_sasl_handshake_response response;
    peer_send(rig->p, &kafka_sasl_handshake_request_codec, version, &request);
    peer_recv(rig->p, &kafka_sasl_handshake_response_codec, version, rig->p->correlation_id,
              &response);
    return response;
}

static struct kafka_sasl_authenticate_response say(struct rig *rig, struct slice bytes)
{
    struct kafka_sasl_authenticate_request request = {bytes};
    struct kafka_sasl_authenticate_response response;
    peer_send(rig->p, &kafka_sasl_authenticate_request_codec, 2, &request);
    peer_recv(rig->p, &kafka_sasl_authenticate_response_codec, 2, rig->p->correlation_id,
              &response);
    return response;
}

static struct kafka_sasl_authenticate_response plain(struct rig *rig, struct slice bytes)
{
    assert_int_equal(handshake(rig, "PLAIN", 1).error_code, KAFKA_NONE);
    return say(rig, bytes);
}

static bool is_in(struct rig *rig)
{
    struct kafka_metadata_request request = {0};
    struct kafka_metadata_response response;
    peer_send(rig->p, &kafka_metadata_request_codec, 1, &request);
    peer_recv(rig->p, &kafka_metadata_response_codec, 1, rig->p->correlation_id, &response);
    return response.brokers_count == 1;
}

static void ask_versions(struct rig *rig)
{
    struct kafka_api_versions_request request = {0};
    peer_send(rig->p, &kafka_api_versions_request_codec, 0, &request);
}

static void a_login_is_asked_for(void **state)
{
    struct rig *rig = door_new();
    struct kafka_metadata_request metadata = {0};
    struct kafka_api_versions_response versions;
    peer_send(rig->p, &kafka_metadata_request_codec, 1, &metadata);
    assert_true(peer_is_closed(rig->p));
    again(rig);
    ask_versions(rig);
    peer_recv(rig->p, &kafka_api_versions_response_codec, 0, rig->p->correlation_id, &versions);
    ask_versions(rig);
    assert_true(peer_is_closed(rig->p));
    again(rig);
    assert_int_equal(handshake(rig, "PLAIN", 1).mechanisms_count, 4);
    peer_send(rig->p, &kafka_metadata_request_codec, 1, &metadata);
    assert_true(peer_is_closed(rig->p));
    door_free(rig);
}

static void plain_lets_in(void **state)
{
    struct rig *rig = door_new();
    ask_versions(rig);
    struct kafka_api_versions_response versions;
    peer_recv(rig->p, &kafka_api_versions_response_codec, 0, rig->p->correlation_id, &versions);
    assert_int_equal(plain(rig, SLICE_LITERAL("\0alice\0secret")).error_code, KAFKA_NONE);
    assert_true(is_in(rig));
    /* This session never expires, so re-authentication is refused. */
    assert_int_equal(handshake(rig, "PLAIN", 1).error_code, KAFKA_ILLEGAL_SASL_STATE);
    assert_int_equal(say(rig, SLICE_LITERAL("\0alice\0secret")).error_code,
                     KAFKA_ILLEGAL_SASL_STATE);
    assert_true(is_in(rig));
    again(rig);
    assert_int_equal(plain(rig, SLICE_LITERAL("carol\0carol\0U*U")).error_code, KAFKA_NONE);
    assert_true(is_in(rig));
    door_free(rig);
}

static void plain_keeps_out(void **state)
{
    static const struct {
        struct slice bytes;
        const char *words;
    } wrong[] = {
        {SLICE_LITERAL("\0alice\0Secret"), "Authentication failed: Invalid username or password"},
        {SLICE_LITERAL("\0zoe\0secret"), "Authentication failed: Invalid username or password"},
        {SLICE_LITERAL("\0carol\0U*V"), "Authentication failed: Invalid username or password"},
        {SLICE_LITERAL("\0alice\0"), "Authentication failed: password not specified"},
        {SLICE_LITERAL("\0\0secret"), "Authentication failed: username not specified"},
        {SLICE_LITERAL("bob\0alice\0secret"),
         "Authentication failed: Client requested an authorization id that is different from "
         "username"},
        {SLICE_LITERAL("alice\0secret"), "Invalid SASL/PLAIN response: expected 3 tokens, got 2"},
    };
    struct rig *rig = door_new();
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        struct kafka_sasl_authenticate_response response = plain(rig, wrong[i].bytes);
        assert_int_equal(response.error_code, KAFKA_SASL_AUTHENTICATION_FAILED);
        assert_true(slice_equal_text(response.error_message, wrong[i].words));
        assert_true(peer_is_closed(rig->p));
        again(rig);
    }
    assert_int_equal(metric_get(&kafka_core(rig->p->core)->logins.failed), COUNT_OF(wrong));
    door_free(rig);
}

static void an_unknown_mechanism_is_refused(void **state)
{
    struct rig *rig = door_new();
    struct kafka_sasl_handshake_response response = handshake(rig, "GSSAPI", 1);
    assert_int_equal(response.error_code, KAFKA_UNSUPPORTED_SASL_MECHANISM);
    assert_int_equal(response.mechanisms_count, 4);
    assert_true(slice_equal_text(response.mechanisms[0], "SCRAM-SHA-512"));
    assert_true(peer_is_closed(rig->p));
    door_free(rig);
}

static void bare_tokens_follow_the_old_handshake(void **state)
{
    static const uint8_t right[] = "\0\0\0\x0d\0alice\0secret";
    static const uint8_t wrong[] = "\0\0\0\x0d\0alice\0Secret";
    uint8_t answer[4];
    struct rig *rig = door_new();
    assert_int_equal(handshake(rig, "PLAIN", 0).error_code, KAFKA_NONE);
    peer_send_bytes(rig->p, slice_make(right, sizeof(right) - 1));
    assert_true(peer_recv_bytes(rig->p, answer, sizeof(answer)));
    assert_int_equal(be32_get(answer), 0);
    assert_true(is_in(rig));
    again(rig);
    assert_int_equal(handshake(rig, "PLAIN", 0).error_code, KAFKA_NONE);
    peer_send_bytes(rig->p, slice_make(wrong, sizeof(wrong) - 1));
    assert_true(peer_is_closed(rig->p));
    door_free(rig);
}

/* Returns the last response of a SCRAM login with this password. */
static struct kafka_sasl_authenticate_response scram(struct rig *rig, const char *mechanism,
                                                     const char *name, const char *password)
{
    static struct security_scram client;
    char first[64];
    uint8_t salt[128];
    struct security_scram_keys keys = {.hash = strcmp(mechanism, "SCRAM-SHA-512") == 0
                                                   ? SECURITY_SCRAM_SHA_512
                                                   : SECURITY_SCRAM_SHA_256,
                                       .iterations = 4096};
    (void)snprintf(first, sizeof(first), "n,,n=%s,r=abcdef", name);
    assert_int_equal(handshake(rig, mechanism, 1).error_code, KAFKA_NONE);
    struct kafka_sasl_authenticate_response offer = say(rig, slice_text(first));
    assert_int_equal(offer.error_code, KAFKA_NONE);
    assert_true(security_scram_first(&client, slice_text(first)));
    struct slice text = offer.auth_bytes;
    const uint8_t *begin = memmem(text.data, text.size, ",s=", 3);
    const uint8_t *end = memmem(text.data, text.size, ",i=4096", 7);
    assert_non_null(begin);
    assert_non_null(end);
    assert_true(base64_read(slice_make(begin + 3, (size_t)(end - begin) - 3), BASE64_PADDED, salt,
                            &keys.salt_size));
    memcpy(keys.salt, salt, keys.salt_size);
    client.text[client.first_size] = ',';
    memcpy(client.text + client.first_size + 1, text.data, text.size);
    client.size = client.first_size + 1 + text.size;
    return say(rig, scram_prove(&client, &keys, password,
                                slice_make(text.data + 2, (size_t)(begin - text.data) - 2)));
}

static void scram_lets_in(void **state)
{
    struct rig *rig = door_new();
    assert_int_equal(scram(rig, "SCRAM-SHA-256", "alice", "secret").error_code, KAFKA_NONE);
    assert_true(is_in(rig));
    again(rig);
    struct kafka_sasl_authenticate_response last = scram(rig, "SCRAM-SHA-512", "bob", "other");
    assert_int_equal(last.error_code, KAFKA_NONE);
    assert_memory_equal(last.auth_bytes.data, "v=", 2);
    assert_true(is_in(rig));
    door_free(rig);
}

/* User names do not leak: an unknown user fails at the same step and with the same message as a
 * known one. */
static void scram_keeps_out(void **state)
{
    static const char *const names[] = {"alice", "zoe", "carol"};
    struct rig *rig = door_new();
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        struct kafka_sasl_authenticate_response last =
            scram(rig, "SCRAM-SHA-256", names[i], "wrong");
        assert_int_equal(last.error_code, KAFKA_SASL_AUTHENTICATION_FAILED);
        assert_true(slice_equal_text(last.error_message,
                                     "Authentication failed during authentication due to invalid "
                                     "credentials with SASL mechanism SCRAM-SHA-256"));
        assert_true(peer_is_closed(rig->p));
        again(rig);
    }
    door_free(rig);
}

static void tokens_let_in(void **state)
{
    struct rig *rig = door_new();
    assert_int_equal(handshake(rig, "OAUTHBEARER", 1).error_code, KAFKA_NONE);
    struct kafka_sasl_authenticate_response response =
        say(rig, SLICE_LITERAL("n,,\x01"
                               "auth=Bearer " BEARER_SAMPLE_VALID "\x01\x01"));
    assert_int_equal(response.error_code, KAFKA_NONE);
    assert_int_equal(response.auth_bytes.size, 0);
    assert_true(response.session_lifetime_ms > 0);
    assert_true(is_in(rig));
    again(rig);
    assert_int_equal(handshake(rig, "OAUTHBEARER", 1).error_code, KAFKA_NONE);
    response = say(rig, SLICE_LITERAL("n,,\x01"
                                      "auth=Bearer " BEARER_SAMPLE_EXPIRED "\x01\x01"));
    assert_int_equal(response.error_code, KAFKA_NONE);
    assert_true(slice_equal_text(response.auth_bytes, "{\"status\":\"invalid_token\"}"));
    response = say(rig, SLICE_LITERAL("\x01"));
    assert_int_equal(response.error_code, KAFKA_SASL_AUTHENTICATION_FAILED);
    assert_true(slice_equal_text(response.error_message, "{\"status\":\"invalid_token\"}"));
    assert_true(peer_is_closed(rig->p));
    door_free(rig);
}

static void frames_before_the_login_are_small(void **state)
{
    static const uint8_t frame[] = {0, 0, 0x10, 1, 0, 17, 0, 1};
    struct rig *rig = door_new();
    peer_send_bytes(rig->p, slice_make(frame, sizeof(frame)));
    assert_true(peer_is_closed(rig->p));
    door_free(rig);
}

static void a_failure_is_told_late(void **state)
{
    struct rig *rig = door_new();
    struct kafka_sasl_authenticate_request request = {SLICE_LITERAL("\0alice\0Secret")};
    rig->rules.failure_delay_ms = 50;
    uint64_t begin_ns = core_now_ns(rig->p->core);
    assert_int_equal(plain(rig, request.auth_bytes).error_code, KAFKA_SASL_AUTHENTICATION_FAILED);
    assert_true(core_now_ns(rig->p->core) - begin_ns >= 50000000);
    /* The peer disconnects during the delay. */
    rig->rules.failure_delay_ms = 1000000;
    again(rig);
    assert_int_equal(handshake(rig, "PLAIN", 1).error_code, KAFKA_NONE);
    peer_send(rig->p, &kafka_sasl_authenticate_request_codec, 2, &request);
    assert_true(peer_is_silent(rig->p));
    again(rig);
    /* The peer disconnects while a worker thread checks the password. */
    request.auth_bytes = SLICE_LITERAL("\0carol\0U*U");
    assert_int_equal(handshake(rig, "PLAIN", 1).error_code, KAFKA_NONE);
    peer_send(rig->p, &kafka_sasl_authenticate_request_codec, 2, &request);
    door_free(rig);
}

static void the_oldest_login_makes_room(void **state)
{
    struct rig *rig = door_new();
    kafka_core(rig->p->core)->logins.open_max = 2;
    int first = rig->p->fd, fds[2];
    assert_int_equal(handshake(rig, "PLAIN", 1).error_code, KAFKA_NONE);
    for (size_t i = 0; i < COUNT_OF(fds); i++) {
        peer_connect(rig->p);
        fds[i] = rig->p->fd;
        assert_int_equal(handshake(rig, "PLAIN", 1).error_code, KAFKA_NONE);
    }
    rig->p->fd = first;
    assert_true(peer_is_closed(rig->p));
    close(first);
    rig->p->fd = fds[0];
    assert_int_equal(say(rig, SLICE_LITERAL("\0bob\0other")).error_code, KAFKA_NONE);
    close(fds[0]);
    rig->p->fd = fds[1];
    door_free(rig);
}

/* Runs the reactor until time_ms has passed. */
static void pass(struct rig *rig, unsigned time_ms)
{
    uint64_t until_ns = core_now_ns(rig->p->core) + (uint64_t)time_ms * 1000000;
    while (core_now_ns(rig->p->core) < until_ns)
        peer_turn(rig->p);
}

static void sessions_end_unless_renewed(void **state)
{
    struct kafka_metadata_request metadata = {0};
    struct rig *rig = door_new();
    rig->rules.session_max_ms[SECURITY_SASL_PLAIN] = 3000;
    assert_int_equal(plain(rig, SLICE_LITERAL("\0alice\0secret")).session_lifetime_ms, 3000);
    assert_int_equal(handshake(rig, "PLAIN", 1).error_code, KAFKA_ILLEGAL_SASL_STATE);
    pass(rig, KAFKA_SASL_REAUTH_MIN_MS);
    rig->rules.session_max_ms[SECURITY_SASL_PLAIN] = 1001;
    assert_int_equal(plain(rig, SLICE_LITERAL("\0alice\0secret")).session_lifetime_ms, 1001);
    assert_true(is_in(rig));
    pass(rig, 1001);
    peer_send(rig->p, &kafka_metadata_request_codec, 1, &metadata);
    assert_true(peer_is_closed(rig->p));
    door_free(rig);
}

static void a_session_keeps_its_user(void **state)
{
    struct rig *rig = door_new();
    rig->rules.session_max_ms[SECURITY_SASL_PLAIN] = 1000000;
    assert_int_equal(plain(rig, SLICE_LITERAL("\0alice\0secret")).error_code, KAFKA_NONE);
    pass(rig, KAFKA_SASL_REAUTH_MIN_MS);
    struct kafka_sasl_authenticate_response response = plain(rig, SLICE_LITERAL("\0bob\0other"));
    assert_int_equal(response.error_code, KAFKA_SASL_AUTHENTICATION_FAILED);
    assert_true(slice_equal_text(response.error_message,
                                 "Cannot change principals during re-authentication from "
                                 "User.alice: User.bob"));
    assert_true(peer_is_closed(rig->p));
    door_free(rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_login_is_asked_for),
        cmocka_unit_test(plain_lets_in),
        cmocka_unit_test(plain_keeps_out),
        cmocka_unit_test(an_unknown_mechanism_is_refused),
        cmocka_unit_test(bare_tokens_follow_the_old_handshake),
        cmocka_unit_test(scram_lets_in),
        cmocka_unit_test(scram_keeps_out),
        cmocka_unit_test(tokens_let_in),
        cmocka_unit_test(frames_before_the_login_are_small),
        cmocka_unit_test(a_failure_is_told_late),
        cmocka_unit_test(the_oldest_login_makes_room),
        cmocka_unit_test(sessions_end_unless_renewed),
        cmocka_unit_test(a_session_keeps_its_user),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

// Fuzzes key sets, tokens and OAUTHBEARER messages; no generated token may be accepted.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/bearer.h"
#include "lib/security/bearer_sample.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice all = slice_make(data, size), token = all, other;
    static const struct slice audience = SLICE_LITERAL("leat");
    struct security_bearer bearer = {.skew_ms = 30000, .audiences = &audience, .audience_count = 1},
                           made = {0};
    struct security_bearer_claims claims;
    struct arena arena;
    struct diag diag;
    arena_init(&arena, 0);
    if (security_bearer_load(&made, all, &arena, &diag) == ERR_OK)
        CHECK(made.key_count > 0);
    security_bearer_deinit(&made);
    CHECK(security_bearer_load(&bearer, SLICE_LITERAL(BEARER_SAMPLE_SET), &arena, &diag) == ERR_OK);
    if (!security_bearer_message(all, &token, &other))
        token = all;
    bool is_valid = !security_bearer_check(&bearer, token, INT64_C(1797600000000), &arena, &claims);
    CHECK(!is_valid || slice_equal_text(claims.subject, "olga"));
    security_bearer_deinit(&bearer);
    arena_deinit(&arena);
    return 0;
}

// Tests that sorted filters find every match, and that an ACL is compared with few filters.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/acls_filter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define FILTERS 500

static unsigned draw(uint32_t *seed, unsigned count)
{
    *seed = *seed * 1664525u + 1013904223u;
    return (*seed >> 16) % count;
}

static struct slice text_draw(uint32_t *seed, bool may_be_null)
{
    static const char *const texts[] = {"", "*", "a", "ab", "abc", "b"};
    if (may_be_null && draw(seed, 3) == 0)
        return SLICE_NULL;
    return slice_text(texts[draw(seed, COUNT_OF(texts))]);
}

static struct kafka_acls_filter filter_any(void)
{
    const int8_t any = KAFKA_ACLS_FILTER_ANY;
    return (struct kafka_acls_filter){
        .resource = any, .pattern = any, .operation = any, .permission = any};
}

static void every_match_is_found_once(void **state)
{
    struct kafka_acls_filter filters[FILTERS];
    uint32_t seed = 1;
    for (size_t count = 0; count <= FILTERS; count++) {
        for (size_t i = 0; i < count; i++) {
            filters[i] = filter_any();
            filters[i].pattern = (int8_t)(1 + draw(&seed, 4));
            filters[i].name = text_draw(&seed, true);
            filters[i].principal = text_draw(&seed, true);
            filters[i].host = text_draw(&seed, true);
        }
        kafka_acls_filter_sort(filters, count);
        struct security_acl acl = {.pattern = SECURITY_ACL_LITERAL + draw(&seed, 2)};
        acl.name = text_draw(&seed, false);
        acl.principal = text_draw(&seed, false);
        acl.host = text_draw(&seed, false);
        unsigned found[FILTERS] = {0};
        const struct kafka_acls_filter *filter;
        for (size_t at = 0; (filter = kafka_acls_filter_next(filters, count, &acl, &at));)
            found[filter - filters] += kafka_acls_filter_matches(filter, &acl);
        for (size_t i = 0; i < count; i++)
            assert_int_equal(found[i], kafka_acls_filter_matches(&filters[i], &acl));
    }
}

/* The filters select by name, by name with MATCH, by principal or by host. */
static void other_filters_are_skipped(void **state)
{
    struct kafka_acls_filter filters[FILTERS];
    char texts[FILTERS][8];
    for (unsigned i = 0; i < FILTERS; i++) {
        struct kafka_acls_filter *filter = &filters[i];
        struct slice *fields[] = {&filter->name, &filter->name, &filter->principal, &filter->host};
        (void)snprintf(texts[i], sizeof(texts[i]), "%03u", i);
        *filter = filter_any();
        filter->index = i;
        filter->pattern = i % 4 == 1 ? KAFKA_ACLS_FILTER_MATCH : KAFKA_ACLS_FILTER_ANY;
        *fields[i % 4] = slice_text(texts[i]);
    }
    kafka_acls_filter_sort(filters, FILTERS);
    for (unsigned i = 0; i < FILTERS; i++) {
        struct slice text = slice_text(texts[i]);
        struct security_acl acl = {
            .pattern = SECURITY_ACL_PREFIXED, .name = text, .principal = text, .host = text};
        size_t at = 0;
        assert_int_equal(kafka_acls_filter_next(filters, FILTERS, &acl, &at)->index, i);
        assert_null(kafka_acls_filter_next(filters, FILTERS, &acl, &at));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_match_is_found_once),
        cmocka_unit_test(other_filters_are_skipped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

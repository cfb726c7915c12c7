// Tests time zones against the C library.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/zone.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "jetstream/gocompat/cron.h"

#define FILE_SIZE_MAX 65536
#define NS_PER_S      INT64_C(1000000000)

static struct jetstream_zone *load(const char *name)
{
    static uint8_t bytes[FILE_SIZE_MAX];
    char path[128];
    (void)snprintf(path, sizeof(path), "/usr/share/zoneinfo/%s", name);
    FILE *file = fopen(path, "rb");
    if (!file)
        return NULL;
    size_t size = fread(bytes, 1, sizeof(bytes), file);
    (void)fclose(file);
    return jetstream_zone_new(slice_make(bytes, size));
}

static void shows_the_time_of_the_c_library(void **state)
{
    static const char *const names[] = {
        "UTC",
        "Europe/Berlin",
        "America/New_York",
        "Asia/Kolkata",
        "Europe/Dublin",
        "Australia/Lord_Howe",
        "America/Sao_Paulo",
        "Africa/Casablanca",
        "Etc/GMT+5",
        "Asia/Tehran",
        "Pacific/Apia",
        "Africa/Cairo",
        "Asia/Gaza",
        "America/Santiago",
        "Antarctica/Troll",
        "Asia/Jerusalem",
        "Pacific/Easter",
        "America/Nuuk",
        "Pacific/Chatham",
        "America/Havana",
    };
    const int64_t end_s = INT64_C(4102444800); /* 2100, after the last transition in the files */
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        struct jetstream_zone *zone = load(names[i]);
        if (!zone)
            continue;
        assert_int_equal(setenv("TZ", names[i], 1), 0);
        tzset();
        for (int64_t at_s = 0; at_s < end_s; at_s += 26 * 3600 + 1234) {
            struct tm date;
            time_t time_s = (time_t)at_s;
            assert_non_null(localtime_r(&time_s, &date));
            if (jetstream_zone_offset(zone, at_s) != date.tm_gmtoff)
                fail_msg("%s at %lld: %lld instead of %ld", names[i], (long long)at_s,
                         (long long)jetstream_zone_offset(zone, at_s), date.tm_gmtoff);
        }
        jetstream_zone_free(zone);
    }
}

/* Berlin has transitions at 2026-03-29T01:00Z and 2026-10-25T01:00Z. */
static void schedules_follow_the_clocks(void **state)
{
    static const struct {
        const char *pattern;
        int64_t after_s;
        const char *next;
    } rows[] = {
        {"0 0 8 * * *", 1774677600, "2026-03-28T08:00:00+01:00"},
        {"0 0 8 * * *", 1774681200, "2026-03-29T08:00:00+02:00"},
        {"0 30 2 * * *", 1774681200, "2026-03-30T02:30:00+02:00"}, /* not on the 29th */
        {"@monthly", 1774681200, "2026-04-01T00:00:00+02:00"},
        {"0 30 2 * * *", 1792882800, "2026-10-25T02:30:00+02:00"},
        {"0 0 3 * * *", 1792882800, "2026-10-25T03:00:00+01:00"},
    };
    struct jetstream_zone *zone = load("Europe/Berlin");
    if (!zone)
        skip();
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct text text;
        int64_t next_ns = 0;
        text_init(&text);
        assert_int_equal(jetstream_cron_next(slice_text(rows[i].pattern), zone,
                                             rows[i].after_s * NS_PER_S, 0, &next_ns),
                         JETSTREAM_CRON_REPEATED);
        jetstream_zone_write(zone, next_ns / NS_PER_S, &text);
        assert_string_equal(text.data, rows[i].next);
        text_deinit(&text);
    }
    jetstream_zone_free(zone);
}

static void refuses_other_files(void **state)
{
    static const uint8_t bytes[200] = "TZif2";
    assert_null(jetstream_zone_new(SLICE_NULL));
    assert_null(jetstream_zone_new(SLICE_LITERAL("TZif")));
    assert_null(jetstream_zone_new(slice_make(bytes, sizeof(bytes))));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shows_the_time_of_the_c_library),
        cmocka_unit_test(schedules_follow_the_clocks),
        cmocka_unit_test(refuses_other_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

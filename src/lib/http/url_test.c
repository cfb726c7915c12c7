// Tests valid URLs, invalid URLs and the resolution of redirects.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/http/url.h"

static void test_parts(void **state)
{
    static const struct {
        const char *text;
        bool is_secure;
        uint16_t port;
        const char *host;
        const char *path;
    } cases[] = {
        {"http://a.example", false, 80, "a.example", ""},
        {"HTTPS://a-b_c/", true, 443, "a-b_c", "/"},
        {"https://10.0.0.1:8443/jwt/v1?x=/y#z", true, 8443, "10.0.0.1", "/jwt/v1?x=/y"},
        {"http://[::1]:9?q", false, 9, "::1", "?q"},
    };
    struct http_url url;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        assert_true(http_url_parse(slice_text(cases[i].text), &url));
        assert_int_equal(url.is_secure, cases[i].is_secure);
        assert_int_equal(url.port, cases[i].port);
        assert_true(slice_equal_text(url.host, cases[i].host));
        assert_true(slice_equal_text(url.path, cases[i].path));
    }
}

static void test_refused(void **state)
{
    static const char *const texts[] = {
        "",
        "http:/a",
        "ftp://a/",
        "https://",
        "https:///x",
        "http://a:",
        "http://a:0/",
        "http://a:65536",
        "http://a:8x/",
        "http://u:p@a/",
        "http://a b/",
        "http://a/\r\nX: y",
        "http://[::1",
        "http://[a.example]/",
        "http://a%41/",
    };
    struct http_url url;
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        assert_false(http_url_parse(slice_text(texts[i]), &url));
}

static void test_redirects(void **state)
{
    static const char *const cases[][3] = {
        {"https://a/b/c?d/e", "https://x/y", "https://x/y"},
        {"https://a/b/c?d/e", "http://x/y", "http://x/y"},
        {"https://a/b/c?d/e", "//x:1/y", "https://x:1/y"},
        {"https://a:8443/b/c?d/e", "/y", "https://a:8443/y"},
        {"https://a/b/c?d/e", "y?z", "https://a/b/y?z"},
        {"http://[::1]:81", "y", "http://[::1]:81/y"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct http_url base;
        struct text out;
        text_init(&out);
        assert_true(http_url_parse(slice_text(cases[i][0]), &base));
        http_url_join(&base, slice_text(cases[i][1]), &out);
        assert_string_equal(out.data, cases[i][2]);
        text_deinit(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_parts),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_redirects),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

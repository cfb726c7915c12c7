// Measures the time to authorize access to a topic, with few ACLs and with many.
// SPDX-License-Identifier: Apache-2.0
//
// bench_guard COUNT SECONDS prints one line of JSON. Half of the ACLs are for topics, a fifth for
// prefixes of five lengths, and the rest for groups, spread over a hundred users. The checks
// simulate a client that reads a thousand topics in turn.
#include <stdio.h>
#include <stdlib.h>

#include "bench/stats.h"
#include "lib/security/acl.h"

#define TOPICS 1000
#define USERS  100

struct name {
    char text[40];
};

static struct slice write_name(struct name *name, const char *start, int digits, unsigned number)
{
    (void)snprintf(name->text, sizeof(name->text), "%s%0*u", start, digits, number);
    return slice_text(name->text);
}

static struct security_acl_set *make_set(size_t count)
{
    static const char *const prefixes[] = {"orders-", "orders-eu-", "team-", "billing-",
                                           "warehouse-"};
    struct security_acl *acls = calloc(count, sizeof(*acls));
    struct name *names = calloc(2 * count, sizeof(*names));
    struct security_acl_options options = {.acls = acls, .count = count, .seed = 42};
    for (size_t i = 0; acls && names && i < count; i++) {
        unsigned number = (unsigned)i;
        bool is_prefix = i % 10 >= 8;
        acls[i] = (struct security_acl){
            .resource = i % 10 < 5 || is_prefix ? SECURITY_ACL_TOPIC : SECURITY_ACL_GROUP,
            .pattern = is_prefix ? SECURITY_ACL_PREFIXED : SECURITY_ACL_LITERAL,
            .name = write_name(&names[2 * i], is_prefix ? prefixes[i / 10 % 5] : "orders-eu-",
                               is_prefix ? 1 : 6, number),
            .principal = write_name(&names[2 * i + 1], "User:service-", 1, number % USERS),
            .host = SLICE_LITERAL("*"),
            .operation = i % 2 ? SECURITY_ACL_READ : SECURITY_ACL_ALL,
            .permission = SECURITY_ACL_ALLOW,
        };
    }
    struct security_acl_set *set = acls && names ? security_acl_set_new(&options) : NULL;
    free(acls);
    free(names);
    return set;
}

int main(int count, char **words)
{
    static struct name names[TOPICS];
    static const uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
    long acls = count == 3 ? strtol(words[1], NULL, 10) : 0;
    long seconds = count == 3 ? strtol(words[2], NULL, 10) : 0;
    struct security_acl_set *set = acls > 0 ? make_set((size_t)acls) : NULL;
    struct security_acl_query query = {.resource = SECURITY_ACL_TOPIC,
                                       .operation = SECURITY_ACL_READ,
                                       .user = SLICE_LITERAL("service-0"),
                                       .address = address};
    if (!set || seconds <= 0) {
        (void)fputs("usage: bench_guard ACLS SECONDS\n", stderr);
        return 2;
    }
    for (unsigned i = 0; i < TOPICS; i++)
        (void)write_name(&names[i], "orders-eu-", 6, i * 10 % (unsigned)(acls + 10));
    static struct stats_times times; /* time per thousand checks */
    uint64_t start_ns = stats_now_ns(), end_ns = start_ns, asked = 0, allowed = 0;
    while (end_ns - start_ns < (uint64_t)seconds * 1000000000) {
        uint64_t before_ns = end_ns;
        for (unsigned i = 0; i < TOPICS; i++) {
            query.name = slice_make(names[i].text, sizeof("orders-eu-000000") - 1);
            allowed += security_acl_allows(set, &query);
        }
        asked += TOPICS;
        end_ns = stats_now_ns();
        stats_times_add(&times, end_ns - before_ns);
    }
    (void)printf("{\"ns\":%.1f,\"allowed\":%.3f}\n", stats_times_us(&times, 0.5) * 1000 / TOPICS,
                 (double)allowed / (double)asked);
    security_acl_set_free(set);
    return 0;
}

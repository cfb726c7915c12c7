// The workload of an operator who creates and deletes the ACLs of a topic while a client uses it.
// SPDX-License-Identifier: Apache-2.0
//
// Resources without ACLs are open, so the other workloads pass through the authorizer unhindered.
#include "lib/wire/kafka_produce.h"
#include "sim/server/kafka_admin.h"
#include "sim/server/kafka_batches.h"

#define TOPIC "guarded"
#define USER  "User:ANONYMOUS"

static const struct rule {
    enum security_acl_permission permission;
    enum security_acl_operation operation;
    enum security_acl_pattern pattern;
    const char *name;
    const char *principal;
    const char *host; /* NULL: that of the clients */
    bool applies;
} rules[] = {
    {SECURITY_ACL_ALLOW, SECURITY_ACL_DESCRIBE, SECURITY_ACL_LITERAL, TOPIC, USER, "*", true},
    {SECURITY_ACL_ALLOW, SECURITY_ACL_WRITE, SECURITY_ACL_LITERAL, TOPIC, USER, "*", true},
    {SECURITY_ACL_ALLOW, SECURITY_ACL_READ, SECURITY_ACL_LITERAL, TOPIC, USER, NULL, true},
    {SECURITY_ACL_ALLOW, SECURITY_ACL_ALL, SECURITY_ACL_PREFIXED, "guard", "User:*", "*", true},
    {SECURITY_ACL_DENY, SECURITY_ACL_WRITE, SECURITY_ACL_LITERAL, TOPIC, "User:*", NULL, true},
    {SECURITY_ACL_DENY, SECURITY_ACL_READ, SECURITY_ACL_PREFIXED, "gua", USER, "*", true},
    {SECURITY_ACL_ALLOW, SECURITY_ACL_ALL, SECURITY_ACL_LITERAL, TOPIC, "User:other", "*", false},
    {SECURITY_ACL_ALLOW, SECURITY_ACL_ALL, SECURITY_ACL_LITERAL, "guard", USER, "*", false},
    {SECURITY_ACL_DENY, SECURITY_ACL_ALL, SECURITY_ACL_LITERAL, TOPIC, USER, "10.0.0.99", false},
};

static struct admin admin;
static struct caller user;
static char user_host[512];
static unsigned route;
/* Sets of rules. The first rule always stays, so that the topic has an ACL and a known leader. */
static unsigned present;
static unsigned changing; /* a node may have applied the opposite to the user's pending request */
static struct codec_output batch;
static uint32_t sent_count;
static bool is_refused[ENTRIES_MAX]; /* by the number of a record */
static int64_t offset;
static uint64_t sent_at, served_at;

static struct kafka_delete_acls_request_filter filter_of(const struct rule *rule)
{
    return (struct kafka_delete_acls_request_filter){
        SECURITY_ACL_TOPIC,
        slice_text(rule->name),
        (int8_t)rule->pattern,
        slice_text(rule->principal),
        slice_text(rule->host ? rule->host : user_host),
        (int8_t)rule->operation,
        (int8_t)rule->permission};
}

static void rule_toggle(unsigned index)
{
    struct kafka_delete_acls_request_filter filter = filter_of(&rules[index]);
    present ^= 1u << index;
    changing |= 1u << index;
    TRACE(&admin.caller.sim->clients, "%s asks for the rules %x", admin.caller.name, present);
    admin_acl_set(&admin, &filter, present & 1u << index);
}

/* A node may forward a request long after the operator has repeated it elsewhere. */
static void late_changes_note(struct sim *sim)
{
    for (unsigned i = 0; sim->hub_count > 1 && i < COUNT_OF(rules); i++) {
        struct kafka_delete_acls_request_filter filter = filter_of(&rules[i]);
        size_t count;
        (void)acls_find(&sim->site.controller, &filter, &user.arena, &count);
        if (count == (present >> i & 1))
            continue;
        present ^= 1u << i;
        changing |= 1u << i;
        admin_unsettle(&admin);
    }
}

static unsigned rules_for(enum security_acl_permission permission,
                          enum security_acl_operation operation)
{
    unsigned set = 0;
    for (unsigned i = 0; i < COUNT_OF(rules); i++)
        if (rules[i].applies && rules[i].permission == permission &&
            (rules[i].operation == operation || rules[i].operation == SECURITY_ACL_ALL))
            set |= 1u << i;
    return set;
}

static int16_t decision_check(enum security_acl_operation operation, int16_t code)
{
    if (code && code != KAFKA_TOPIC_AUTHORIZATION_FAILED)
        return code;
    late_changes_note(user.sim);
    unsigned grants = rules_for(SECURITY_ACL_ALLOW, operation);
    unsigned denials = rules_for(SECURITY_ACL_DENY, operation);
    unsigned certain = present & ~changing, possible = present | changing;
    bool may_allow = (possible & grants) && !(certain & denials);
    bool may_deny = !(certain & grants) || (possible & denials);
    SOMETIMES("acls: a denial overrides a grant", (certain & grants) && (certain & denials));
    REQUIRE(&user.sim->site.world, code ? may_deny : may_allow, "%s %s a %s under the ACLs %x",
            user.routes[route].address.host, code ? "refuses" : "allows", user.codec.name, present);
    served_at = sent_at;
    return KAFKA_NONE;
}

static int16_t produced(struct caller *caller, const void *message)
{
    const struct kafka_produce_response *response = message;
    int16_t code = response->responses->partition_responses->error_code;
    is_refused[sent_count] = code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return decision_check(SECURITY_ACL_WRITE, code);
}

static int16_t fetched(struct caller *caller, const void *message)
{
    const struct kafka_fetch_response_partition *result =
        ((const struct kafka_fetch_response *)message)->responses->partitions;
    struct slice bytes = result->records.bytes, records;
    struct batch_header header;
    struct record record;
    while (batches_next(caller->sim, &bytes, &header, &records)) {
        CHECK(record_next(&records, &record) == ERR_OK);
        REQUIRE(&caller->sim->site.world,
                !result->error_code && !is_refused[be32_get(record.value.data)], "%s",
                "a request that the ACLs have refused takes effect");
        offset = batch_last_offset(&header) + 1;
    }
    return decision_check(SECURITY_ACL_READ, result->error_code);
}

static void produce(struct caller *caller)
{
    struct build build;
    uint8_t value[sizeof(sent_count)];
    struct build_record record = {.timestamp_ms = core_wall_ms(caller->sim->clients.core),
                                  .value = slice_make(value, sizeof(value))};
    be32_put(value, ++sent_count);
    build_init(&build, BATCH_SIZE_MAX);
    CHECK(sent_count < ENTRIES_MAX && build_add(&build, &record) == ERR_OK);
    batches_finish(caller->sim, &build, &batch);
    caller_call(caller, caller_produce_call(caller, route, &batch, produced));
}

static void user_act(struct caller *caller)
{
    if (caller->sim->is_ending || caller_looks_up(caller, route))
        return;
    late_changes_note(caller->sim);
    if (admin_is_settled(&admin))
        changing = 0;
    sent_at = ++caller->sim->ledger.clock;
    caller->rests = true;
    if (sim_dice(caller->sim, 2))
        produce(caller);
    else
        caller_call(caller, caller_fetch_call(caller, route, offset, fetched));
}

static void configure(struct sim *sim)
{
    callers_properties_add(
        sim, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
             "allow.everyone.if.no.acl.found=true\n");
}

static void start(struct sim *sim)
{
    (void)format_into(user_host, "10.0.0.%u", sim->clients.address);
    route = callers_route_add(TOPIC, 0);
    admin_start(&admin, sim, "warden");
    admin_topic_create(&admin, TOPIC, 1, "");
    for (unsigned i = 0; i < COUNT_OF(rules); i++) {
        admin_await(&admin);
        if (i == 0 || sim_dice(sim, 3) == 0)
            rule_toggle(i);
    }
    admin_await_settled(&admin);
    user = (struct caller){sim, "visitor", .act = user_act};
    caller_start(&user);
}

/* A rule changes again only when no request for it can be on its way to a single server. */
static void step(struct sim *sim)
{
    unsigned index = 1 + (unsigned)sim_dice(sim, COUNT_OF(rules) - 1);
    if (!admin.is_busy && !(changing & 1u << index))
        rule_toggle(index);
}

static const char *lack(struct sim *sim, uint64_t since)
{
    if (admin.is_busy)
        return "a change of the ACLs never succeeds";
    return served_at > since ? NULL : "the topic with ACLs neither serves nor refuses its client";
}

const struct workload acls_workload = {"acls", 20, configure, start, step, .lack = lack};

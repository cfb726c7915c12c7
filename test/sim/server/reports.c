// Checks that a server keeps within its memory, and logs no trouble for which it has no cause.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/sim.h"

#define LOSSES   (1u << FAULT_FLIP | 1u << FAULT_WIPE)
#define FAILURES (1u << FAULT_DISK_ERROR | 1u << FAULT_TRAP | 1u << FAULT_POWER_CUT)

static const struct report {
    const char *words;
    unsigned causes; /* one of these faults must have struck the server */
} reports[] = {
    {"damaged log=", LOSSES},
    /* A replica that cannot be read is reported and repaired like a damaged one. */
    {"damaged or missing on disk", LOSSES | FAILURES | 1u << FAULT_READ_ERROR},
    {"the disk is full", 1u << FAULT_FULL_DISK | 1u << FAULT_TRAP},
    {"the disk cannot read", FAILURES | 1u << FAULT_READ_ERROR},
    {"cannot move a partition", LOSSES | FAILURES | 1u << FAULT_FULL_DISK | 1u << FAULT_READ_ERROR},
    {"cannot store the subscriptions of core", 0}, /* the budget must not refuse them */
};

static struct sim *sim;

static void line_check(struct logger *logger, struct slice line)
{
    const struct member *member = CONTAINER_OF(logger, struct member, host.logger);
    const char *text = FORMAT("%.*s", (int)line.size - 1, (const char *)line.data);
    if (sim->site.world.is_logged)
        host_line(logger, line);
    sim->may_lose_ids |= strstr(text, "before their ids are stored") != NULL;
    for (const struct report *report = reports; report < reports + COUNT_OF(reports); report++)
        REQUIRE(&sim->site.world,
                (member->faults_had & report->causes) || !strstr(text, report->words),
                "%s logs without a cause: %s", member->host.name, strchr(text, ' ') + 1);
}

static void configure(struct sim *configured)
{
    sim = configured;
    for (int32_t id = 1; id <= sim->site.count; id++) {
        struct host *host = &sim->site.members[id].host;
        host->is_watched = true;
        host->logger.write = line_check;
        host->logger.level = sim->site.world.is_logged ? LOG_DEBUG : LOG_WARN;
    }
}

void reports_check_memory(struct sim *checked)
{
    for (int32_t id = 1; id <= checked->site.count; id++) {
        const struct member *member = &checked->site.members[id];
        const struct budget *budget = member->server ? &member->server->budget : NULL;
        REQUIRE(&checked->site.world, !budget || budget_used(budget) <= budget->size_max,
                "%s uses %zu bytes, and its limit is %zu", member->host.name, budget_used(budget),
                budget->size_max);
    }
}

const struct workload reports_workload = {"reports", 100, configure, .step = reports_check_memory};

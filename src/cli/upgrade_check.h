// leat upgrade check: selects the upgrade steps for a running server of the previous release.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/http.h"

enum cli_exit cli_upgrade_check(struct cli *cli);

/* A row of the newest upgrade steps in CHANGELOG.md. */
struct cli_upgrade_step {
    const char *condition;
    const char *action;
};

/* tools/generate/upgrade_steps.py generates these. The last has no condition. */
extern const char cli_upgrade_release[]; /* from which the steps lead, such as "0.6" */
extern const struct cli_upgrade_step cli_upgrade_steps[];

enum cli_upgrade_feature {
#define CLI_FEATURE(name, ...) CLI_UPGRADE_##name,
#define CLI_STEP(...)
#include "cli/upgrade_check.def"
#undef CLI_FEATURE
#undef CLI_STEP
    CLI_UPGRADE_FEATURE_COUNT,
};

/* The combined reports of the nodes. It begins zeroed. */
struct cli_upgrade_survey {
    struct cli_upgrade_finding {
        /* Of several reports, the highest counts. */
        enum { CLI_UPGRADE_ABSENT, CLI_UPGRADE_UNKNOWN, CLI_UPGRADE_PRESENT } state;
        const char *names[3]; /* the first that were found */
        size_t name_count;    /* one more than fit means that there are others */
    } findings[CLI_UPGRADE_FEATURE_COUNT];
    const char *version;  /* the oldest, such as "0.6.0" */
    int64_t node_count;   /* of the cluster; 0 if it is not known */
    bool lacks_login;     /* a node has asked for one, and none was given */
    bool may_miss_topics; /* the user is not known to see all of its account */
};

/* Adds what the server reports, with requests that change nothing. Returns its id in out_id. */
enum cli_exit cli_upgrade_survey_add(struct cli_upgrade_survey *survey, struct cli_http *http,
                                     struct slice *out_id);

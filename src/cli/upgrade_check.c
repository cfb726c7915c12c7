// Asks each given node, and prints the upgrade steps that apply or that cannot be checked.
// SPDX-License-Identifier: Apache-2.0
#include "cli/upgrade_check.h"

#include <inttypes.h>
#include <string.h>

#include "cli/term/doc.h"
#include "cli/term/escape.h"

#define HAS(feature) (UINT64_C(1) << CLI_UPGRADE_##feature)
#define COLUMNS      100

_Static_assert(CLI_UPGRADE_FEATURE_COUNT <= 64, "a rule has one bit for each feature");

static const char *const feature_words[] = {
#define CLI_FEATURE(name, words, ...) words,
#define CLI_STEP(...)
#include "cli/upgrade_check.def"
#undef CLI_FEATURE
#undef CLI_STEP
};

static const struct rule {
    const char *beginning;
    enum verdict { OMITTED, MAY, APPLIES } verdict;
    uint64_t features;
} rules[] = {
#define CLI_FEATURE(...)
#define CLI_STEP(...) {__VA_ARGS__},
#include "cli/upgrade_check.def"
#undef CLI_FEATURE
#undef CLI_STEP
};

struct check {
    struct cli *cli;
    struct cli_http first; /* of the addresses */
    struct cli_upgrade_survey survey;
    size_t asked_count; /* of different nodes */
    struct cli_doc *list;
    struct text text; /* the same for people */
    size_t counts[APPLIES + 1];
};

/* --- output ----------------------------------------------------------------------------------- */

/* Adds a paragraph whose further lines are indented like the end of the label. */
static void add_wrapped(struct text *out, const char *label, const char *words)
{
    size_t indent = strlen(label), column = indent;
    text_add_text(out, label);
    for (size_t size; (size = strcspn(words += strspn(words, " "), " ")) > 0; words += size) {
        if (column > indent && column + 1 + size > COLUMNS) {
            text_add_format(out, "\n%*s", (int)indent, "");
            column = indent;
        }
        text_add_text(out, column > indent ? " " : "");
        column += (column > indent) + size;
        cli_escape_add(out, slice_make(words, size), CLI_ESCAPE_WORD);
    }
    text_add_text(out, "\n");
}

/* found may be NULL. */
static void add_step(struct check *c, enum verdict verdict, const struct cli_upgrade_step *step,
                     const char *found)
{
    struct cli *cli = c->cli;
    struct cli_doc *row = cli_doc_row(cli, c->list);
    cli_doc_add_text(cli, row, "result", slice_text(verdict == APPLIES ? "applies" : "unchecked"));
    cli_doc_add_text(cli, row, "from", slice_text(cli_upgrade_release));
    cli_doc_add_text(cli, row, "condition", slice_text(step->condition));
    cli_doc_add_text(cli, row, "found", slice_text(found));
    cli_doc_add_text(cli, row, "action", slice_text(step->action));
    if (c->counts[verdict]++ == 0)
        text_add_text(&c->text, verdict == APPLIES ? "\nThese steps apply:\n"
                                                   : "\nThese steps could not be checked:\n");
    text_add_text(&c->text, "\n");
    add_wrapped(
        &c->text, "- ",
        cli_words(cli, "%s %s:", verdict == APPLIES ? "You have" : "If you have", step->condition));
    add_wrapped(&c->text, "  ", step->action);
    if (found)
        add_wrapped(&c->text, "  ", cli_words(cli, "Found: %s.", found));
}

static const char *describe(const struct check *c, enum cli_upgrade_feature feature)
{
    const struct cli_upgrade_finding *finding = &c->survey.findings[feature];
    const char *names = NULL;
    for (size_t i = 0; i < finding->name_count; i++) {
        const char *name = i < COUNT_OF(finding->names) ? finding->names[i] : "...";
        names = names ? cli_words(c->cli, "%s, %s", names, name) : name;
    }
    return names ? cli_words(c->cli, "%s (%s)", feature_words[feature], names)
                 : feature_words[feature];
}

/* --- steps ------------------------------------------------------------------------------------ */

/* Sets *found to the features that the server has, if there are any. */
static enum verdict judge(const struct check *c, const struct cli_upgrade_step *step,
                          const char **found)
{
    const struct rule *rule = NULL;
    for (size_t i = 0; i < COUNT_OF(rules); i++)
        if (strncmp(rules[i].beginning, step->condition, strlen(rules[i].beginning)) == 0)
            rule = &rules[i];
    enum verdict verdict = rule ? rule->verdict : MAY;
    for (enum cli_upgrade_feature each = 0; rule && each < CLI_UPGRADE_FEATURE_COUNT; each++) {
        if (!(rule->features >> each & 1))
            continue;
        if (c->survey.findings[each].state == CLI_UPGRADE_ABSENT)
            return OMITTED;
        if (c->survey.findings[each].state == CLI_UPGRADE_UNKNOWN)
            verdict = MAY;
        else
            *found =
                *found ? cli_words(c->cli, "%s; %s", *found, describe(c, each)) : describe(c, each);
    }
    return verdict;
}

static void add_steps(struct check *c, enum verdict wanted)
{
    for (const struct cli_upgrade_step *step = cli_upgrade_steps; step->condition; step++) {
        const char *found = NULL;
        if (judge(c, step, &found) == wanted)
            add_step(c, wanted, step, found);
    }
}

/* Reports the parts of the installation that this run has not seen, where more steps may apply. */
static void add_unseen(struct check *c)
{
    const struct cli_upgrade_survey *survey = &c->survey;
    struct cli_upgrade_step step = {0};
    if (survey->may_miss_topics) {
        step.condition = "topics, groups or queries that this user may not describe";
        step.action = "Run this check again as a super user.";
        add_step(c, MAY, &step, NULL);
    }
    if (survey->findings[CLI_UPGRADE_ACCOUNTS].state != CLI_UPGRADE_ABSENT) {
        step.condition = "topics, queries, masks or stored users in several accounts";
        step.action = "Run this check as a user of each account, because it sees only its own.";
        add_step(c, MAY, &step,
                 survey->findings[CLI_UPGRADE_ACCOUNTS].name_count > 0
                     ? describe(c, CLI_UPGRADE_ACCOUNTS)
                     : NULL);
    }
    if (survey->findings[CLI_UPGRADE_CLUSTER].state != CLI_UPGRADE_ABSENT &&
        (survey->node_count == 0 || (int64_t)c->asked_count < survey->node_count)) {
        step.condition = "further nodes, with their own versions, settings and streams";
        step.action = "Give --http the addresses of all nodes, separated by commas.";
        add_step(c, MAY, &step,
                 survey->node_count == 0
                     ? NULL
                     : cli_words(c->cli, "%" PRId64 " nodes, of which this check has asked %zu",
                                 survey->node_count, c->asked_count));
    }
}

/* --- the command ------------------------------------------------------------------------------ */

/* Other commands use the first address that responds. Here each must respond. */
static enum cli_exit ask_nodes(struct check *c)
{
    struct cli_http list;
    enum cli_exit result = cli_http_init(c->cli, &list);
    if (result)
        return result;
    c->first = list;
    /* Each further address has at least one byte. */
    struct slice *ids = cli_alloc(c->cli, list.others.size + 1, sizeof(*ids));
    while (!result) {
        struct cli_http node = list;
        size_t at = 0;
        node.others = SLICE_NULL;
        result = cli_upgrade_survey_add(&c->survey, &node, &ids[c->asked_count]);
        while (at < c->asked_count && !slice_equal(ids[at], ids[c->asked_count]))
            at++;
        c->asked_count += at == c->asked_count;
        if (result || list.others.size == 0)
            break;
        result = cli_http_next_address(&list);
    }
    return result;
}

enum cli_exit cli_upgrade_check(struct cli *cli)
{
    struct check c = {.cli = cli, .list = cli_doc_list(cli)};
    enum cli_exit result = ask_nodes(&c);
    if (result)
        return result;
    if (strverscmp(c.survey.version, cli_upgrade_release) < 0)
        return cli_fail(cli, CLI_FAILED,
                        "upgrade release by release, or do the steps of each later release in "
                        "CHANGELOG.md and stop all nodes for the upgrade",
                        "this check and an upgrade node by node need a server of %s, not of %s",
                        cli_upgrade_release, c.survey.version);
    /* A patch release has the steps of its minor release. */
    bool has_steps =
        strverscmp(c.survey.version, cli_words(cli, "%s.999999", cli_upgrade_release)) <= 0;
    const char *subject = c.asked_count > 1 ? "The oldest node" : "The server";
    add_wrapped(&c.text, "",
                cli_words(cli, "%s runs Leat %s, and this is leat %s.", subject, c.survey.version,
                          LEAT_VERSION));
    if (has_steps)
        add_steps(&c, APPLIES);
    if (has_steps && !c.survey.lacks_login) {
        add_unseen(&c);
        add_steps(&c, MAY);
    }
    /* Users with only NKeys or JWTs cannot log in here, but the open pages show some steps. */
    if (has_steps && c.survey.lacks_login)
        text_add_text(&c.text, "\nThe other steps of CHANGELOG.md could not be checked.\n");
    else if (has_steps)
        text_add_format(&c.text,
                        "\n%zu step%s, and %zu could not be checked. Nothing was changed.\n"
                        "Continue with the procedure in docs/versions.md.\n",
                        c.counts[APPLIES], c.counts[APPLIES] == 1 ? " applies" : "s apply",
                        c.counts[MAY]);
    else
        text_add_text(&c.text, "There are no upgrade steps for that release.\n");
    if (c.text.failed)
        cli_out_of_memory();
    if (cli->format == CLI_FORMAT_TEXT || cli->format == CLI_FORMAT_WIDE)
        (void)cli_write(text_slice(&c.text));
    else
        result = cli_doc_print(cli, c.list);
    text_deinit(&c.text);
    return result || !c.survey.lacks_login ? result : cli_http_fail_login(&c.first);
}

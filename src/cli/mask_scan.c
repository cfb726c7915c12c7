// Searches the newest records of topics for personal data, and suggests rules that hide it.
// SPDX-License-Identifier: Apache-2.0
#include <ctype.h>
#include <inttypes.h>

#include "cli/mask.h"
#include "cli/mask_detect.h"
#include "cli/sql.h"
#include "cli/term/doc.h"
#include "lib/base/hex.h"
#include "lib/base/map.h"
#include "schema/mask/rules.h"
#include "schema/schemas/json.h"

/* A rule that shows more characters than this does not count as hiding its field. */
#define LAST_COUNT_MAX 8

enum place { IN_VALUE, IN_NAMES, IN_KEY, IN_SUBJECT, IN_HEADER, IN_HEADER_NAMES };

struct finding {
    struct slice path; /* as a rule spells it */
    enum place place;
    unsigned kinds;
    int64_t record_count;
    int64_t last_record;
    bool *is_shown; /* for each mask, whether its users see a hit */
    struct finding *next;
};

struct mask {
    struct slice name;
    const struct mask_rules *rules;
};

/* The path to a value, innermost step first. */
struct step {
    const struct step *parent;
    struct slice name; /* null for an element of an array */
    bool is_data;      /* the name is never printed */
};

/* The scan of one topic. */
struct scan {
    struct cli *cli;
    const char *topic;
    bool has_hash_key;
    struct mask *masks;
    size_t mask_count;
    struct arena row;    /* reset for each record */
    struct text name;    /* scratch memory for the place and the path of a finding */
    struct map findings; /* by that name */
    struct finding head; /* precedes the first finding */
    struct finding *last;
    int64_t record_count;
    int64_t compressed_count; /* values that the producer has compressed itself */
};

/* --- findings --------------------------------------------------------------------------------- */

static void path_write(struct text *out, const struct step *step)
{
    if (step->parent)
        path_write(out, step->parent);
    if (!step->name.data) {
        text_add_text(out, "[]");
        return;
    }
    if (step->parent || (!step->is_data && slice_equal_text(step->name, "key")))
        text_add_text(out, step->parent ? "." : "$.");
    if (step->is_data)
        text_add_text(out, "*");
    else
        mask_rules_name_write(out, step->name);
}

static const struct mask_node *node_find(const struct mask_node *root, const struct step *step)
{
    const struct mask_node *parent = step->parent ? node_find(root, step->parent) : root;
    if (step->name.data ? parent->other : parent->element)
        return step->name.data ? mask_rules_member(parent, step->name) : parent->element;
    return mask_rules_keeps_other_shapes(parent) ? &mask_rules_keep : &mask_rules_null;
}

static bool is_shown(const struct mask_rules *rules, enum place place, const struct step *step)
{
    const struct mask_node *node = rules->key;
    if (place == IN_HEADER || place == IN_HEADER_NAMES)
        node = mask_rules_header(rules, step->name);
    else if (place == IN_VALUE || place == IN_NAMES)
        node = step ? node_find(rules->value, step) : rules->value;
    if (!node || place == IN_SUBJECT || place == IN_HEADER_NAMES)
        return node != NULL;
    if (place == IN_NAMES) /* a method for the whole value keeps the names if there is a schema */
        return node->method == MASK_KEEP || node->other || (!step && node->method != MASK_NULL);
    return mask_rules_keeps_other_shapes(node) || node->last_count > LAST_COUNT_MAX;
}

/* `step` is NULL for a key and for a whole value. */
static void hit_add(struct scan *scan, enum place place, const struct step *step, unsigned kinds)
{
    static const char *const prefixes[] = {[IN_KEY] = "key",
                                           [IN_SUBJECT] = "key",
                                           [IN_HEADER] = "header:",
                                           [IN_HEADER_NAMES] = "header:*"};
    if (kinds == 0)
        return;
    text_clear(&scan->name);
    text_add_format(&scan->name, "%d%s", (int)place,
                    prefixes[place] ? prefixes[place]
                    : step          ? ""
                                    : "$");
    if (place == IN_HEADER)
        mask_rules_name_write(&scan->name, step->name);
    else if (step && place != IN_HEADER_NAMES)
        path_write(&scan->name, step);
    for (size_t i = 0; place == IN_HEADER && i < scan->name.size; i++)
        scan->name.data[i] = (char)tolower((unsigned char)scan->name.data[i]); /* as rules do */
    struct finding *finding = map_get(&scan->findings, text_slice(&scan->name));
    if (!finding) {
        const char *name = cli_string(scan->cli, text_slice(&scan->name));
        finding = scan->last = scan->last->next = cli_alloc(scan->cli, 1, sizeof(*finding));
        finding->path = slice_text(name + 1);
        finding->place = place;
        finding->is_shown = cli_alloc(scan->cli, scan->mask_count, sizeof(bool));
        if (scan->name.failed || !map_put(&scan->findings, slice_text(name), finding, NULL))
            cli_out_of_memory();
    }
    finding->kinds |= kinds;
    finding->record_count += finding->last_record != scan->record_count;
    finding->last_record = scan->record_count;
    for (size_t i = 0; i < scan->mask_count; i++)
        finding->is_shown[i] |= is_shown(scan->masks[i].rules, place, step);
}

/* --- records ---------------------------------------------------------------------------------- */

/* Returns the name that describes a value, which is `phones` for phones[].number. */
static struct slice telling_name(const struct step *step)
{
    while (step && (!step->name.data || slice_equal_text(step->name, "number") ||
                    slice_equal_text(step->name, "value")))
        step = step->parent;
    return step ? step->name : SLICE_NULL;
}

/* Searches a value for personal data. If one name of an object is a hit, all its names are taken to
 * be data. */
static void value_scan(struct scan *scan, const struct json_node *value, const struct step *step)
{
    struct slice name = telling_name(step);
    unsigned in_names = 0;
    for (const struct json_node *child = value->first; child; child = child->next)
        in_names |= cli_mask_detect(child->key, name);
    hit_add(scan, IN_NAMES, step, in_names);
    hit_add(scan, IN_VALUE, step, cli_mask_detect(value->text, name));
    for (const struct json_node *child = value->first; child; child = child->next)
        value_scan(scan, child, &(struct step){step, child->key, in_names != 0});
}

static struct slice unhex(struct scan *scan, struct slice digits)
{
    uint8_t *bytes = arena_alloc_array(&scan->row, digits.size / 2 + 1, 1);
    if (!bytes)
        cli_out_of_memory();
    return slice_make(bytes, hex_read(digits, HEX_ANY, bytes) ? digits.size / 2 : 0);
}

/* Parses JSON. Other bytes become a string. */
static const struct json_node *parse(struct scan *scan, struct slice bytes)
{
    struct json_node *root = arena_alloc(&scan->row, sizeof(*root));
    if (!root)
        cli_out_of_memory();
    *root = (struct json_node){.kind = JSON_STRING, .text = bytes};
    if (json_parse(bytes, JSON_TREE_VERBATIM, &scan->row, &root) == ERR_NO_MEMORY)
        cli_out_of_memory();
    return root;
}

/* Recognizes gzip, Zstandard, LZ4, Snappy and ZIP. */
static bool is_compressed(struct slice value)
{
    static const char *const magics[] = {"\x1f\x8b\x08", "\x28\xb5\x2f\xfd", "\x04\x22\x4d\x18",
                                         "\x82SNAPPY", "PK\x03\x04"};
    for (size_t i = 0; i < COUNT_OF(magics); i++)
        if (value.size > strlen(magics[i]) && memcmp(value.data, magics[i], strlen(magics[i])) == 0)
            return true;
    return false;
}

static void record_scan(struct scan *scan, const struct json_node *row)
{
    struct slice bytes = unhex(scan, json_get_string(row, "v"));
    scan->record_count++;
    scan->compressed_count += is_compressed(bytes);
    value_scan(scan, parse(scan, bytes), NULL);
    hit_add(scan, json_get_int(row, "s") > 0 ? IN_SUBJECT : IN_KEY, NULL,
            cli_mask_detect(unhex(scan, json_get_string(row, "k")), SLICE_NULL));
    const struct json_node *pair = parse(scan, unhex(scan, json_get_string(row, "h")))->first;
    for (; pair && pair->count == 2; pair = pair->next) {
        const struct step step = {.name = unhex(scan, pair->first->text)};
        const struct json_node *value = pair->first->next;
        unsigned in_name = cli_mask_detect(step.name, SLICE_NULL);
        unsigned in_value =
            value->kind == JSON_STRING ? cli_mask_detect(unhex(scan, value->text), step.name) : 0;
        if (slice_equal_text(step.name, "Leat-Subject"))
            hit_add(scan, IN_SUBJECT, NULL, in_value);
        else
            hit_add(scan, in_name ? IN_HEADER_NAMES : IN_HEADER, &step, in_name | in_value);
    }
}

/* Scans the complete lines of the response and removes them. The first `searched` bytes have no
 * line end. */
static enum cli_exit lines_scan(struct scan *scan, struct cli_http *http, struct text *lines,
                                size_t searched)
{
    size_t start = 0;
    for (const char *end; searched < lines->size &&
                          (end = memchr(lines->data + searched, '\n', lines->size - searched));) {
        struct slice line = slice_make(lines->data + start, (size_t)(end - lines->data) - start);
        arena_reset(&scan->row);
        const struct json_node *row = parse(scan, line);
        if (!json_get(row, "v"))
            return cli_mask_fail(http, line);
        record_scan(scan, row);
        start = searched = start + line.size + 1;
    }
    if (start > 0)
        memmove(lines->data, lines->data + start, lines->size - start);
    lines->size -= start;
    return CLI_OK;
}

/* SQL decodes Avro and Protobuf. The columns are in hexadecimal, so that any bytes arrive intact.
 */
static enum cli_exit records_scan(struct scan *scan, uint64_t count)
{
    struct cli_http http;
    struct text text = {0};
    text_add_text(&text, "SELECT hex(_value) AS v, hex(_key) AS k, hex(_raw_headers) AS h, "
                         "instr(_subject, _key) AS s FROM \"");
    for (const char *at = scan->topic; *at; at++)
        text_add_format(&text, *at == '"' ? "\"%c" : "%c", *at);
    text_add_format(&text, "\" ORDER BY _timestamp DESC LIMIT %" PRIu64, count);
    const char *statement = cli_string(scan->cli, text_slice(&text));
    text_clear(&text);
    text_add_text(&text, "{\"sql\":");
    json_quote(&text, slice_text(statement), JSON_PLAIN);
    text_add_text(&text, "}");
    enum cli_exit result = cli_http_init(scan->cli, &http);
    if (!result)
        result = cli_http_post(&http, "/api/v1/sql", text_slice(&text));
    text_clear(&text);
    for (bool is_eof = false; !result && !is_eof;) {
        size_t searched = text.size;
        result = cli_http_read(&http, &text, &is_eof);
        if (!result && http.status == 200)
            result = lines_scan(scan, &http, &text, searched);
    }
    if (!result && (http.status != 200 || text.size > 0))
        result = cli_mask_fail(&http, text_slice(&text));
    cli_http_close(&http);
    text_deinit(&text);
    return result;
}

/* --- the report ------------------------------------------------------------------------------- */

/* The rule of an enclosing field hides the finding, so a rule of its own would never match. */
static bool is_within_finding(const struct scan *scan, const struct finding *finding)
{
    const char *path = (const char *)finding->path.data;
    for (size_t size = 0; finding->place <= IN_NAMES && size < finding->path.size; size++) {
        if (size > 0 ? !strchr(".[", path[size]) : strcmp(path, "$") == 0)
            continue;
        for (int place = IN_VALUE; place <= IN_NAMES; place++) {
            const char *name = size > 0 ? cli_words(scan->cli, "%d%.*s", place, (int)size, path)
                                        : cli_words(scan->cli, "%d$", place);
            if (map_get(&scan->findings, slice_text(name)))
                return true;
        }
    }
    return false;
}

/* Returns NULL if the finding needs no rule of its own, or if none can hide it. */
static const char *rule_suggest(const struct scan *scan, const struct finding *finding)
{
    const char *method = "null";
    bool is_number = !(finding->kinds & (CLI_MASK_DETECT_EMAIL | CLI_MASK_DETECT_PHONE));
    if (finding->place == IN_SUBJECT || finding->place == IN_HEADER_NAMES)
        return NULL;
    if (finding->place == IN_KEY)
        method = scan->has_hash_key ? "hash" : "null";
    else if (finding->place != IN_NAMES && is_number)
        method = "last:4";
    /* A path has one rule, and only null hides names. */
    const char *names = cli_words(scan->cli, "%d%s", IN_NAMES, (const char *)finding->path.data);
    if ((finding->place == IN_VALUE && map_get(&scan->findings, slice_text(names))) ||
        is_within_finding(scan, finding))
        return NULL;
    return cli_words(scan->cli, "%s=%s", (const char *)finding->path.data, method);
}

static void shell_word_add(struct text *out, const char *word)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:=-";
    const char *quote = word[strspn(word, plain)] ? "'" : "";
    text_add_format(out, " %s", quote);
    for (; *word; word++)
        text_add_format(out, *word == '\'' ? "'\\'%c" : "%c", *word);
    text_add_text(out, quote);
}

/* Adds a row for the finding. Returns true if a mask covers it. */
static bool row_add(const struct scan *scan, const struct finding *finding, struct cli_doc *row)
{
    static const char *const places[] = {"value", "names", "key", "subject", "header", "names"};
    static const char *const kinds[] = {"email", "card", "iban", "phone"};
    struct cli *cli = scan->cli;
    cli_doc_add_text(cli, row, "topic", slice_text(scan->topic));
    cli_doc_add_text(cli, row, "path", finding->path);
    cli_doc_add_text(cli, row, "in", slice_text(places[finding->place]));
    struct cli_doc *list = cli_doc_add_list(cli, row, "kinds");
    for (size_t i = 0; i < COUNT_OF(kinds); i++)
        if (finding->kinds >> i & 1)
            cli_doc_push_text(cli, list, slice_text(kinds[i]));
    cli_doc_add(cli, row, "hits", CLI_DOC_NUMBER, finding->record_count);
    cli_doc_add(cli, row, "records", CLI_DOC_NUMBER, scan->record_count);
    struct cli_doc *hiding = cli_doc_add_list(cli, row, "hidden_by");
    struct cli_doc *showing = cli_doc_add_list(cli, row, "shown_by");
    for (size_t i = 0; i < scan->mask_count; i++)
        cli_doc_push_text(cli, finding->is_shown[i] ? showing : hiding, scan->masks[i].name);
    cli_doc_add_text(cli, row, "rule", slice_text(rule_suggest(scan, finding)));
    return hiding->first != NULL;
}

/* Adds the findings to the list. If a mask does not cover them all, returns a command that creates
 * one, and otherwise NULL. */
static const char *findings_report(const struct scan *scan, struct cli_doc *list)
{
    struct text rules = {0};
    bool is_covered = true, has_dash = false, has_subject = false;
    for (const struct finding *finding = scan->head.next; finding; finding = finding->next) {
        struct cli_doc *row = cli_doc_row(scan->cli, list);
        is_covered &= row_add(scan, finding, row);
        has_subject |= finding->place == IN_SUBJECT;
        if (!row->last->text.data)
            continue;
        shell_word_add(&rules, (const char *)row->last->text.data);
        has_dash |= finding->path.data[0] == '-';
    }
    struct text command = {0};
    text_add_text(&command, "leat mask create NAME");
    if (scan->record_count > CLI_MASK_RECORDS)
        text_add_format(&command, " --records %" PRId64,
                        MIN(scan->record_count, (int64_t)MASK_DEFINITION_RECORDS_MAX));
    text_add_text(&command, has_dash || scan->topic[0] == '-' ? " --" : "");
    shell_word_add(&command, scan->topic);
    text_add(&command, text_slice(&rules));
    const char *result = !has_subject
                             ? cli_string(scan->cli, text_slice(&command))
                             : "a subject cannot be masked; keep personal data out of subjects";
    text_deinit(&command);
    text_deinit(&rules);
    return is_covered ? NULL : result;
}

/* --- the command ------------------------------------------------------------------------------ */

/* Selects the masks that apply to the topic. An invalid mask covers nothing. */
static void masks_select(struct scan *scan, const struct json_node *masks)
{
    struct cli *cli = scan->cli;
    struct slice topic = slice_text(scan->topic);
    scan->masks = cli_alloc(cli, masks ? masks->count : 0, sizeof(*scan->masks));
    for (const struct json_node *mask = masks ? masks->first : NULL; mask; mask = mask->next) {
        const struct mask_definition *definition = mask->user;
        if (!definition || definition->topic.size > topic.size)
            continue;
        size_t size = definition->is_prefix ? definition->topic.size : topic.size;
        if (slice_equal(definition->topic, slice_make(topic.data, size)))
            scan->masks[scan->mask_count++] =
                (struct mask){json_get_string(mask, "name"), definition->rules};
    }
}

/* Stores each valid definition in the `user` of its mask. */
static void masks_compile(struct cli *cli, const struct json_node *masks)
{
    for (struct json_node *mask = masks ? masks->first : NULL; mask; mask = mask->next) {
        struct mask_definition *definition = cli_alloc(cli, 1, sizeof(*definition));
        struct text json = {0};
        if (json_get(mask, "definition"))
            schemas_json_write(JSON_WRITER(&json, JSON_PLAIN), NULL, json_get(mask, "definition"),
                               SCHEMAS_JSON_AS_DECIMAL);
        if (mask_definition_parse(text_slice(&json), &cli->arena, definition, NULL) == ERR_OK)
            mask->user = definition;
        text_deinit(&json);
    }
}

/* Returns the arguments, or else all topics that are not internal, as a list that ends with NULL.
 */
static enum cli_exit topics_list(struct cli *cli, const char ***out)
{
    const struct json_node *first = NULL;
    size_t count = cli->argument_count;
    enum cli_exit result = CLI_OK;
    if (count == 0)
        result = cli_sql_rows(cli, "SELECT name FROM sys.topics WHERE NOT internal ORDER BY name",
                              &first);
    for (const struct json_node *row = first; row; row = row->next)
        count++;
    *out = cli_alloc(cli, count + 1, sizeof(**out));
    for (size_t i = 0; i < count; i++) {
        (*out)[i] = first ? cli_string(cli, json_get_string(first, "name")) : cli->arguments[i];
        first = first ? first->next : NULL;
    }
    return result;
}

enum cli_exit cli_mask_scan(struct cli *cli)
{
    const struct json_node *server = NULL;
    const char **topics;
    uint64_t count;
    enum cli_exit result = cli_mask_records(cli, CLI_MASK_RECORDS, &count);
    if (!result)
        result = cli_mask_fetch(cli, &server);
    if (!result)
        result = topics_list(cli, &topics);
    if (result)
        return result;
    struct cli_doc *list = cli_doc_list(cli);
    struct cli_doc *advice = cli_doc_list(cli);
    list->no_rows = "Found no personal data in the sample.";
    masks_compile(cli, json_get(server, "masks"));
    for (; *topics; topics++) {
        struct scan scan = {.cli = cli, .topic = *topics, .last = &scan.head};
        scan.has_hash_key = json_is(json_get(server, "has_hash_key"), JSON_TRUE);
        map_init(&scan.findings, (uint64_t)cli_now_ms());
        masks_select(&scan, json_get(server, "masks"));
        enum cli_exit one = records_scan(&scan, count);
        if (!one && scan.compressed_count > 0)
            one = cli_fail(cli, CLI_FAILED, "no rule can hide a field inside such a value",
                           "topic %s has compressed values that were not searched (%" PRId64 ")",
                           *topics, scan.compressed_count);
        result = result ? result : one;
        const char *fix = findings_report(&scan, list);
        if (fix)
            cli_doc_add_text(cli, advice, *topics, slice_text(fix));
        map_deinit(&scan.findings);
        arena_deinit(&scan.row);
        text_deinit(&scan.name);
    }
    enum cli_exit printed = result && !list->first ? CLI_OK : cli_doc_print(cli, list);
    for (const struct cli_doc *one = advice->first; one; one = one->next)
        printed = cli_fail(cli, CLI_FAILED, (const char *)one->text.data,
                           "topic %s has personal data that no mask hides", one->name);
    return result ? result : printed;
}

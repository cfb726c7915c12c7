// leat cluster restore: checks a backup, and sends each node its files and the metadata.
// SPDX-License-Identifier: Apache-2.0
//
// No node gets its files in place until all have them on disk.
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "cli/agent.h"
#include "cli/cluster_backup.h"
#include "cli/term/doc.h"

struct restore {
    struct cli *cli;
    const char *path;
    int fd;
    const char *cluster;
    int64_t time_ms;
    size_t count;
    struct cli_agent *agents;
    struct cli_archive_record *record;
};

static enum cli_exit fail_read(const struct restore *restore, int error)
{
    return cli_fail(restore->cli, error == ENOENT ? CLI_NOT_FOUND : CLI_FAILED,
                    error == EISDIR ? "name a file that leat cluster backup has written" : NULL,
                    "cannot restore %s: %s", restore->path, cli_archive_error(error));
}

static int fields_read(const struct restore *restore, enum cli_archive_kind kind, size_t count,
                       const char *out[CLI_ARCHIVE_FIELDS_MAX])
{
    int error = cli_archive_read(restore->fd, restore->record);
    if (error)
        return error;
    return restore->record->kind == kind && cli_archive_split(restore->record, count, out)
               ? 0
               : EBADMSG;
}

static enum cli_exit head_read(struct restore *restore)
{
    struct cli *cli = restore->cli;
    const char *fields[CLI_ARCHIVE_FIELDS_MAX];
    uint64_t version, count;
    int error = fields_read(restore, CLI_ARCHIVE_BACKUP, 4, fields);
    if (error)
        return fail_read(restore, error);
    if (!text_parse_u64(slice_text(fields[0]), &version) || version != CLI_ARCHIVE_VERSION)
        return cli_fail(cli, CLI_FAILED, "upgrade leat", "a later release has written %s",
                        restore->path);
    if (!text_parse_i64(slice_text(fields[1]), &restore->time_ms) ||
        !text_parse_u64(slice_text(fields[2]), &count) || count == 0 ||
        count > CLI_CLUSTER_BACKUP_NODES_MAX)
        return fail_read(restore, EBADMSG);
    restore->cluster = cli_string(cli, slice_text(fields[3]));
    restore->count = (size_t)count;
    restore->agents = cli_alloc(cli, restore->count, sizeof(*restore->agents));
    for (size_t i = 0; i < restore->count; i++) {
        if ((error = fields_read(restore, CLI_ARCHIVE_PLACE, 3, fields)))
            return fail_read(restore, error);
        restore->agents[i] = (struct cli_agent){.name = cli_string(cli, slice_text(fields[0])),
                                                .host = cli_string(cli, slice_text(fields[1])),
                                                .data = cli_string(cli, slice_text(fields[2]))};
    }
    return CLI_OK;
}

/* Applies an argument NAME=NODE. */
static enum cli_exit place_change(struct restore *restore, const char *argument)
{
    struct cli *cli = restore->cli;
    const char *sign = strchr(argument, '='), *names = "";
    for (size_t i = 0; i < restore->count; i++) {
        struct cli_agent *agent = &restore->agents[i];
        if (sign && slice_equal_text(slice_make(argument, (size_t)(sign - argument)), agent->name))
            return cli_agent_place(cli, agent, sign + 1);
        names = cli_words(cli, "%s%s%s", names, i ? ", " : "", agent->name);
    }
    return cli_fail(cli, CLI_USAGE, cli_words(cli, "the names in the backup are %s", names),
                    "'%s' is not NAME=NODE", argument);
}

/* Reads the rest of the file. With `sends`, each section goes to the nodes that need it. */
static enum cli_exit sections_read(struct restore *restore, bool sends)
{
    struct cli_archive_record *record = restore->record;
    enum cli_exit result = CLI_OK;
    bool is_first = true;
    for (size_t section = 0; section <= restore->count && !result;) {
        bool is_metadata = section == restore->count;
        int error = cli_archive_read(restore->fd, record);
        if (!error && is_first &&
            record->kind != (is_metadata ? CLI_ARCHIVE_METADATA : CLI_ARCHIVE_OWNER))
            error = EBADMSG;
        if (error)
            return fail_read(restore, error);
        for (size_t i = 0; sends && i < restore->count && !result; i++)
            if (is_metadata || i == section)
                result = cli_agent_send(restore->cli, &restore->agents[i], record->kind,
                                        slice_make(record->payload, record->size));
        is_first = record->kind == CLI_ARCHIVE_END;
        section += is_first;
    }
    return result;
}

static enum cli_exit responses_await(struct restore *restore)
{
    enum cli_exit result = CLI_OK;
    for (size_t i = 0; i < restore->count && !result; i++)
        result = cli_agent_receive(restore->cli, &restore->agents[i], restore->record);
    return result;
}

static enum cli_exit nodes_fill(struct restore *restore)
{
    struct cli *cli = restore->cli;
    enum cli_exit result = CLI_OK;
    for (size_t i = 0; i < restore->count && !result; i++) {
        result = cli_agent_start(cli, &restore->agents[i], "restore");
        result = result ? result : cli_agent_receive(cli, &restore->agents[i], restore->record);
    }
    result = result ? result : sections_read(restore, true);
    result = result ? result : responses_await(restore);
    if (result) {
        cli_note(cli, "No node has been restored. All nodes must be stopped, and their data "
                      "directories empty or moved away.");
        return result;
    }
    for (size_t i = 0; i < restore->count && !result; i++)
        result = cli_agent_send(cli, &restore->agents[i], CLI_ARCHIVE_STEP, slice_text("commit"));
    result = result ? result : responses_await(restore);
    if (result)
        cli_note(cli,
                 "Only some nodes have been restored. Empty them all, and repeat the command.");
    return result;
}

static enum cli_exit result_print(const struct restore *restore)
{
    struct cli *cli = restore->cli;
    struct cli_doc *doc = cli_doc_record(cli);
    cli_doc_add_text(cli, doc, "cluster", slice_text(restore->cluster));
    cli_doc_add(cli, doc, "time", CLI_DOC_TIME, restore->time_ms);
    struct cli_doc *list = cli_doc_add_list(cli, doc, "nodes");
    for (size_t i = 0; i < restore->count; i++) {
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "name", slice_text(restore->agents[i].name));
        cli_doc_add_text(cli, row, "place", slice_text(cli_agent_where(cli, &restore->agents[i])));
    }
    return cli_doc_print(cli, doc);
}

/* The file names the hosts and the directories, so the user must see them before root writes. */
static bool places_confirm(const struct restore *restore)
{
    struct cli *cli = restore->cli;
    const char *places = "";
    for (size_t i = 0; i < restore->count; i++)
        places = cli_words(cli, "%s%s%s", places, i ? ", " : "",
                           cli_agent_where(cli, &restore->agents[i]));
    return cli_confirm(cli, cli_words(cli, "restore the nodes into %s", places));
}

static enum cli_exit file_restore(struct restore *restore)
{
    struct cli *cli = restore->cli;
    bool is_dry = cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN);
    enum cli_exit result = head_read(restore);
    for (size_t i = 1; i < cli->argument_count && !result; i++)
        result = place_change(restore, cli->arguments[i]);
    if (result)
        return result;
    if (!is_dry && !places_confirm(restore))
        return CLI_USAGE;
    result = is_dry ? sections_read(restore, false) : nodes_fill(restore);
    cli_agent_stop(restore->agents, restore->count);
    if (!result)
        cli_note(cli, is_dry ? "The backup is complete and undamaged. Nothing was restored."
                             : "Restored all nodes. Start them with their configuration files.");
    return result ? result : result_print(restore);
}

enum cli_exit cli_cluster_backup_restore(struct cli *cli)
{
    struct restore restore = {.cli = cli, .path = cli->arguments[0]};
    if (strcmp(restore.path, "-") == 0 && cli->argument_count == 1)
        return cli_cluster_backup_serve_restore(cli);
    restore.record = cli_alloc(cli, 1, sizeof(*restore.record));
    restore.fd = open(restore.path, O_RDONLY | O_CLOEXEC);
    if (restore.fd < 0)
        return fail_read(&restore, errno);
    enum cli_exit result = file_restore(&restore);
    close(restore.fd);
    return result;
}

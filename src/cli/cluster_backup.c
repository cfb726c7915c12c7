// leat cluster backup: copies all nodes and the metadata, as they are at one moment, into a file.
// SPDX-License-Identifier: Apache-2.0
//
// Each node makes nothing more durable from its step "hold" until its step "resume". While all are
// holding, the active controller's log is linked. The copy is thus what a power failure of the
// whole cluster would have left, and the cluster recovers from it in the same way: with every
// acknowledged record, without an unclean election, and without a hanging transaction.
//
// The active controller's log has all metadata that any node has acted on, provided that no node
// has seen another election. Every voter is restored from that log, because logs and votes of
// different moments could contradict each other.
#include "cli/cluster_backup.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/agent.h"
#include "cli/term/doc.h"

#define ATTEMPTS_MAX 3
#define RETRY_MS     1000

/* The fields of a node's description. */
enum field { FIELD_CLUSTER, FIELD_ID, FIELD_LEADER, FIELD_EPOCH, FIELD_NODES, FIELD_NAME, FIELDS };

struct description {
    const char *fields[FIELDS];
};

struct backup {
    struct cli *cli;
    const char *path;
    int fd;
    size_t count;
    struct cli_agent *agents;
    struct description *nodes;
    size_t leader; /* the node with the active controller */
    int64_t time_ms;
    struct cli_archive_record *record;
};

static enum cli_exit fail_write(const struct backup *backup, int error)
{
    return cli_fail(backup->cli, error == EACCES ? CLI_DENIED : CLI_FAILED, NULL,
                    "cannot write %s: %s", backup->path, strerror(error));
}

/* --- the nodes -------------------------------------------------------------------------------- */

static enum cli_exit description_receive(struct backup *backup, size_t index,
                                         struct description *out)
{
    struct cli *cli = backup->cli;
    const char *fields[CLI_ARCHIVE_FIELDS_MAX];
    enum cli_exit result = cli_agent_receive(cli, &backup->agents[index], backup->record);
    if (result)
        return result;
    if (!cli_archive_split(backup->record, FIELDS, fields))
        return cli_fail(cli, CLI_FAILED, "install the same release of leat on all nodes",
                        "%s sent an unexpected response",
                        cli_agent_where(cli, &backup->agents[index]));
    for (size_t i = 0; i < FIELDS; i++)
        out->fields[i] = cli_string(cli, slice_text(fields[i]));
    return CLI_OK;
}

/* Returns backup->count if no node has that value. */
static size_t node_find(const struct backup *backup, enum field field, struct slice value)
{
    size_t at = 0;
    while (at < backup->count && !slice_equal_text(value, backup->nodes[at].fields[field]))
        at++;
    return at;
}

static enum cli_exit nodes_check(const struct backup *backup, size_t index,
                                 const struct description *node)
{
    struct cli *cli = backup->cli;
    const char *where = cli_agent_where(cli, &backup->agents[index]);
    if (strcmp(node->fields[FIELD_CLUSTER], backup->nodes[0].fields[FIELD_CLUSTER]) != 0)
        return cli_fail(cli, CLI_USAGE, NULL, "%s and %s belong to different clusters",
                        cli_agent_where(cli, &backup->agents[0]), where);
    if (node_find(backup, FIELD_ID, slice_text(node->fields[FIELD_ID])) != index)
        return cli_fail(cli, CLI_USAGE, NULL, "the node %s is listed twice",
                        node->fields[FIELD_NAME]);
    for (const char *ids = node->fields[FIELD_NODES]; *ids; ids += *ids == ',') {
        struct slice id = slice_make(ids, strcspn(ids, ","));
        if (node_find(backup, FIELD_ID, id) == backup->count)
            return cli_fail(cli, CLI_USAGE,
                            "list every node of leat cluster status; remove one that is gone for "
                            "good with leat cluster leave and leat cluster unregister",
                            "the backup would lack node %.*s of the cluster", (int)id.size, ids);
        ids += id.size;
    }
    return CLI_OK;
}

static enum cli_exit nodes_open(struct backup *backup)
{
    enum cli_exit result = CLI_OK;
    for (size_t i = 0; i < backup->count && !result; i++) {
        result = cli_agent_start(backup->cli, &backup->agents[i], "backup");
        result = result ? result : description_receive(backup, i, &backup->nodes[i]);
        backup->agents[i].name = backup->nodes[i].fields[FIELD_NAME];
    }
    for (size_t i = 0; i < backup->count && !result; i++)
        result = nodes_check(backup, i, &backup->nodes[i]);
    return result;
}

/* --- the cut ---------------------------------------------------------------------------------- */

/* All nodes take the step at the same time. Each responds with its description. */
static enum cli_exit step_take(struct backup *backup, const char *step, struct description *out)
{
    enum cli_exit result = CLI_OK;
    for (size_t i = 0; i < backup->count && !result; i++)
        result =
            cli_agent_send(backup->cli, &backup->agents[i], CLI_ARCHIVE_STEP, slice_text(step));
    for (size_t i = 0; i < backup->count && !result; i++)
        result = description_receive(backup, i, &out[i]);
    return result;
}

static enum cli_exit cut_take(struct backup *backup)
{
    struct cli *cli = backup->cli;
    struct description *held = cli_alloc(cli, backup->count, sizeof(*held));
    struct description *marked = cli_alloc(cli, backup->count, sizeof(*marked));
    backup->time_ms = cli_now_ms();
    enum cli_exit result = step_take(backup, "hold", held);
    result = result ? result : step_take(backup, "mark", marked);
    result = result ? result : step_take(backup, "resume", backup->nodes);
    for (size_t i = 0; i < backup->count && !result; i++)
        result = nodes_check(backup, i, &marked[i]);
    if (result)
        return result;
    const char *leader = held[0].fields[FIELD_LEADER], *epoch = held[0].fields[FIELD_EPOCH];
    backup->leader = node_find(backup, FIELD_ID, slice_text(leader));
    bool is_stable = backup->leader < backup->count;
    for (size_t i = 0; i < 2 * backup->count; i++) {
        const struct description *node = &(i % 2 ? held : marked)[i / 2];
        is_stable &= strcmp(node->fields[FIELD_LEADER], leader) == 0 &&
                     strcmp(node->fields[FIELD_EPOCH], epoch) == 0;
    }
    return is_stable ? CLI_OK
                     : cli_fail(cli, CLI_FAILED, "check the controllers with leat doctor",
                                "the nodes do not agree on an active controller");
}

/* An election or a slow disk spoils only one attempt. */
static enum cli_exit cut_repeat(struct backup *backup)
{
    for (unsigned attempt = 1;; attempt++) {
        enum cli_exit result = nodes_open(backup);
        if (result || !(result = cut_take(backup)) || attempt == ATTEMPTS_MAX)
            return result;
        cli_agent_stop(backup->agents, backup->count);
        cli_note(backup->cli, "Trying again.");
        cli_pause(RETRY_MS);
    }
}

/* --- the file --------------------------------------------------------------------------------- */

static enum cli_exit section_copy(struct backup *backup, size_t index, const char *step)
{
    struct cli_archive_record *record = backup->record;
    const struct cli_agent *agent = &backup->agents[index];
    enum cli_exit result = cli_agent_send(backup->cli, agent, CLI_ARCHIVE_STEP, slice_text(step));
    while (!result && !(result = cli_agent_receive(backup->cli, agent, record))) {
        int error =
            cli_archive_write(backup->fd, record->kind, slice_make(record->payload, record->size));
        if (error || record->kind == CLI_ARCHIVE_END)
            return error ? fail_write(backup, error) : CLI_OK;
    }
    return result;
}

static enum cli_exit file_write(struct backup *backup)
{
    struct cli *cli = backup->cli;
    const char *head =
        cli_words(cli, "%d\n%lld\n%zu\n%s", CLI_ARCHIVE_VERSION, (long long)backup->time_ms,
                  backup->count, backup->nodes[0].fields[FIELD_CLUSTER]);
    int error = cli_archive_write(backup->fd, CLI_ARCHIVE_BACKUP, slice_text(head));
    for (size_t i = 0; i < backup->count && !error; i++) {
        const struct cli_agent *agent = &backup->agents[i];
        const char *place = cli_words(cli, "%s\n%s\n%s", agent->name, agent->host, agent->data);
        error = cli_archive_write(backup->fd, CLI_ARCHIVE_PLACE, slice_text(place));
    }
    enum cli_exit result = error ? fail_write(backup, error) : CLI_OK;
    for (size_t i = 0; i < backup->count && !result; i++) {
        cli_note(cli, "Copying node %s from %s.", backup->agents[i].name,
                 cli_agent_where(cli, &backup->agents[i]));
        result = section_copy(backup, i, "node");
    }
    return result ? result : section_copy(backup, backup->leader, "metadata");
}

/* Gives the complete file its name, unless that exists. Returns 0 or an errno value. */
static int file_publish(const struct backup *backup, const char *temporary)
{
    if (fsync(backup->fd) != 0)
        return errno;
    /* Network file systems lack the flag, and some others lack hard links. */
    if (renameat2(AT_FDCWD, temporary, AT_FDCWD, backup->path, RENAME_NOREPLACE) != 0 &&
        (errno == EEXIST || link(temporary, backup->path) != 0 || unlink(temporary) != 0))
        return errno;
    char *path = (char *)cli_words(backup->cli, "%s", backup->path);
    int parent = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = parent < 0 ? syncfs(backup->fd) : fsync(parent);
    error = error ? errno : 0;
    if (parent >= 0)
        close(parent);
    return error;
}

static enum cli_exit result_print(const struct backup *backup, int64_t began_ms)
{
    struct cli *cli = backup->cli;
    struct cli_doc *doc = cli_doc_record(cli);
    cli_doc_add_text(cli, doc, "backup", slice_text(backup->path));
    cli_doc_add_text(cli, doc, "cluster", slice_text(backup->nodes[0].fields[FIELD_CLUSTER]));
    cli_doc_add(cli, doc, "nodes", CLI_DOC_NUMBER, (int64_t)backup->count);
    cli_doc_add(cli, doc, "time", CLI_DOC_TIME, backup->time_ms);
    cli_doc_add(cli, doc, "size_bytes", CLI_DOC_BYTES, lseek(backup->fd, 0, SEEK_CUR));
    cli_doc_add(cli, doc, "took_ms", CLI_DOC_DURATION, cli_now_ms() - began_ms);
    cli_doc_add_text(
        cli, doc, "restore",
        slice_text(cli_words(cli, "leat cluster restore %s", cli_backup_quote(cli, backup->path))));
    return cli_doc_print(cli, doc);
}

enum cli_exit cli_cluster_backup_run(struct cli *cli)
{
    struct backup backup = {
        .cli = cli, .path = cli->arguments[0], .count = cli->argument_count - 1};
    int64_t began_ms = cli_now_ms();
    struct stat found;
    enum cli_exit result = CLI_OK;
    if (strcmp(backup.path, "-") == 0 && backup.count == 0)
        return cli_cluster_backup_serve(cli);
    if (backup.count == 0 || strcmp(backup.path, "-") == 0)
        return cli_fail(cli, CLI_USAGE, "for example: leat cluster backup monday.leat n1 n2 n3",
                        "name a file, and every node of the cluster");
    backup.agents = cli_alloc(cli, backup.count, sizeof(*backup.agents));
    backup.nodes = cli_alloc(cli, backup.count, sizeof(*backup.nodes));
    backup.record = cli_alloc(cli, 1, sizeof(*backup.record));
    for (size_t i = 0; i < backup.count && !result; i++)
        result = cli_agent_place(cli, &backup.agents[i], cli->arguments[i + 1]);
    if (result)
        return result;
    if (lstat(backup.path, &found) == 0)
        return cli_fail(cli, CLI_USAGE, "choose a new file", "%s exists", backup.path);
    const char *temporary = cli_words(cli, "%s.incomplete", backup.path);
    backup.fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (backup.fd < 0 && errno == EEXIST)
        return cli_fail(cli, CLI_USAGE, "remove it, or choose another file",
                        "%s is left from an interrupted backup", temporary);
    if (backup.fd < 0)
        return fail_write(&backup, errno);
    result = cut_repeat(&backup);
    result = result ? result : file_write(&backup);
    cli_agent_stop(backup.agents, backup.count);
    int error = result ? 0 : file_publish(&backup, temporary);
    result = error ? fail_write(&backup, error) : result;
    if (result)
        (void)unlink(temporary);
    else
        result = result_print(&backup, began_ms);
    close(backup.fd);
    return result;
}

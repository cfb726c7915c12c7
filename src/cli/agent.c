// Starts an agent as a child process, through the command of --via if its node is another machine.
// SPDX-License-Identifier: Apache-2.0
#include "cli/agent.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define DATA_DEFAULT "/var/lib/leat"
#define VIA_DEFAULT  "ssh {}"

enum cli_exit cli_agent_place(struct cli *cli, struct cli_agent *agent, const char *place)
{
    const char *slash = strchr(place, '/');
    bool is_local = slash && (slash == place || slash[-1] != ':');
    size_t host_size = is_local ? 0 : slash ? (size_t)(slash - 1 - place) : strlen(place);
    agent->host = cli_string(cli, slice_make(place, host_size));
    agent->data = is_local ? place
                  : slash  ? slash
                           : cli_flags_text(&cli->flags, CLI_FLAG_DATA, DATA_DEFAULT);
    if (is_local && place[0] != '/') {
        char *here = getcwd(NULL, 0);
        agent->data = cli_words(cli, "%s/%s", here ? here : ".", place);
        free(here);
    }
    if ((!is_local && host_size == 0) || strchr(agent->data, '\n'))
        return cli_fail(cli, CLI_USAGE, "use HOST, HOST:/DIRECTORY or a local path with a slash",
                        "'%s' is not the place of a node", place);
    return CLI_OK;
}

const char *cli_agent_where(struct cli *cli, const struct cli_agent *agent)
{
    return cli_words(cli, "%s%s%s", agent->host, *agent->host ? ":" : "", agent->data);
}

/* Returns NULL if the shell or the command would take the host for something else. */
static const char *command_of(struct cli *cli, const struct cli_agent *agent, const char *verb)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "._-@:";
    const char *via = cli_flags_text(&cli->flags, CLI_FLAG_VIA, VIA_DEFAULT);
    const char *mark = strstr(via, "{}");
    if (agent->host[0] == '-' || agent->host[strspn(agent->host, plain)])
        return NULL;
    if (!mark)
        return cli_words(cli, "%s %s leat cluster %s -", via, agent->host, verb);
    return cli_words(cli, "%.*s%s%s leat cluster %s -", (int)(mark - via), via, agent->host,
                     mark + 2, verb);
}

static _Noreturn void child_run(int input_fd, int output_fd, const char *command, const char *verb)
{
    if (dup2(input_fd, STDIN_FILENO) >= 0 && dup2(output_fd, STDOUT_FILENO) >= 0) {
        if (command)
            execl("/bin/sh", "sh", "-c", command, (char *)NULL);
        else
            execl("/proc/self/exe", "leat", "cluster", verb, "-", (char *)NULL);
    }
    _exit(CLI_FAILED);
}

enum cli_exit cli_agent_start(struct cli *cli, struct cli_agent *agent, const char *verb)
{
    const char *command = *agent->host ? command_of(cli, agent, verb) : NULL;
    int input[2] = {-1, -1}, output[2] = {-1, -1};
    if (*agent->host && !command)
        return cli_fail(cli, CLI_USAGE, NULL, "'%s' is not a host name", agent->host);
    (void)signal(SIGPIPE, SIG_IGN);
    pid_t pid = pipe2(input, O_CLOEXEC) == 0 && pipe2(output, O_CLOEXEC) == 0 ? fork() : -1;
    int error = errno;
    if (pid == 0)
        child_run(input[0], output[1], command, verb);
    const int unused[] = {input[0], output[1], pid < 0 ? input[1] : -1, pid < 0 ? output[0] : -1};
    for (size_t i = 0; i < COUNT_OF(unused); i++)
        if (unused[i] >= 0)
            close(unused[i]);
    if (pid < 0)
        return cli_fail(cli, CLI_FAILED, NULL, "cannot start a process: %s", strerror(error));
    agent->pid = pid;
    agent->input_fd = input[1];
    agent->output_fd = output[0];
    return cli_agent_send(cli, agent, CLI_ARCHIVE_STEP, slice_text(agent->data));
}

static enum cli_exit agent_fail(struct cli *cli, const struct cli_agent *agent, int error)
{
    const char *where = cli_agent_where(cli, agent);
    if (error == ENODATA || error == EPIPE)
        return cli_fail(cli, CLI_FAILED, NULL, "leat has failed at %s", where);
    return cli_fail(cli, CLI_FAILED, "check that the command of --via prints nothing itself",
                    "cannot exchange data with %s: %s", where, cli_archive_error(error));
}

enum cli_exit cli_agent_send(struct cli *cli, const struct cli_agent *agent,
                             enum cli_archive_kind kind, struct slice payload)
{
    int error = cli_archive_write(agent->input_fd, kind, payload);
    return error ? agent_fail(cli, agent, error) : CLI_OK;
}

enum cli_exit cli_agent_receive(struct cli *cli, const struct cli_agent *agent,
                                struct cli_archive_record *out)
{
    int error = cli_archive_read(agent->output_fd, out);
    return error ? agent_fail(cli, agent, error) : CLI_OK;
}

void cli_agent_stop(struct cli_agent *agents, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (agents[i].pid == 0)
            continue;
        close(agents[i].input_fd);
        close(agents[i].output_fd);
    }
    for (size_t i = 0; i < count; i++) {
        if (agents[i].pid != 0)
            (void)waitpid(agents[i].pid, NULL, 0);
        agents[i].pid = 0;
    }
}

enum cli_exit cli_agent_respond(const char *text)
{
    return cli_archive_write(STDOUT_FILENO, CLI_ARCHIVE_STEP, slice_text(text)) ? CLI_FAILED
                                                                                : CLI_OK;
}

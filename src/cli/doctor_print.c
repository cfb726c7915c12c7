// Prints the findings of leat doctor as text.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>

#include "cli/doctor.h"
#include "cli/term/doc.h"
#include "cli/term/escape.h"

/* Text from a server must not control the terminal. */
static const char *shown(struct cli *cli, struct slice words)
{
    struct text out;
    text_init(&out);
    if (cli->out_is_terminal)
        cli_escape_add(&out, words, CLI_ESCAPE_WORD);
    else
        text_add(&out, words);
    const char *copy = cli_string(cli, text_slice(&out));
    text_deinit(&out);
    return copy;
}

void cli_doctor_print(struct cli *cli, const struct cli_doc *list, size_t problems, size_t warnings)
{
    static const char *const colours[] = {"\033[32m", "\033[33m", "\033[31m"};
    for (const struct cli_doc *row = list->first; row; row = row->next) {
        const char *result = cli_string(cli, row->first->text);
        int level = strcmp(result, "ok") == 0 ? 0 : strcmp(result, "warning") == 0 ? 1 : 2;
        printf("%s%-8s%s %s.\n", cli->out_colour ? colours[level] : "", result,
               cli->out_colour ? "\033[0m" : "", shown(cli, row->first->next->text));
        if (row->first->next->next->text.data)
            printf("%-8s Next: %s.\n", "", shown(cli, row->first->next->next->text));
    }
    if (problems == 0 && warnings == 0)
        puts("\nNo problems found.");
    else
        printf("\n%zu problem%s, %zu warning%s.\n", problems, problems == 1 ? "" : "s", warnings,
               warnings == 1 ? "" : "s");
}

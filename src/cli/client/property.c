// Reads librdkafka settings from the environment and the command line.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/property.h"

#include "cli/client/profiles.h"

const char *cli_property_next(struct cli *cli, struct cli_property_iter *walk)
{
    size_t index = 0;
    for (const struct json_node *at = cli->profile ? cli->profile->first : NULL; at;
         at = at->next) {
        if (index++ < walk->member || cli_profiles_is_address(at->key) ||
            (cli->withholds_credentials && cli_profiles_is_credential(at->key)))
            continue;
        walk->member = index;
        return cli_words(cli, "%s=%s", cli_string(cli, at->key), cli_string(cli, at->text));
    }
    const char *rest = cli->properties ? cli->properties + walk->used : "";
    size_t blanks = strspn(rest, " \t\n");
    size_t size = strcspn(rest + blanks, " \t\n");
    walk->used += blanks + size;
    if (size > 0)
        return cli_string(cli, slice_make(rest + blanks, size));
    return cli_flags_next(&cli->flags, CLI_FLAG_PROPERTY, &walk->flag);
}

const char *cli_property_get(struct cli *cli, const char *name, const char *otherwise)
{
    struct cli_property_iter walk = {0};
    size_t size = strlen(name);
    const char *text;
    while ((text = cli_property_next(cli, &walk)) != NULL)
        if (strncmp(text, name, size) == 0 && text[size] == '=')
            otherwise = text + size + 1;
    return otherwise;
}

// Looks up Protobuf's built-in options.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/protobuf_options.h"

static const struct schemas_protobuf_known KNOWN[] = {
#define OPTION(of, name, number, type)                                                             \
    {SCHEMAS_PROTOBUF_OF_##of, name, number, SCHEMAS_PROTOBUF_OPTION_##type},
#define VALUE(option, name, number)
#include "schema/schemas/protobuf_options.def"
#undef OPTION
#undef VALUE
};

static const struct {
    const char *option;
    const char *name;
    uint64_t number;
} VALUES[] = {
#define OPTION(of, name, number, type)
#define VALUE(option, name, number) {option, name, number},
#include "schema/schemas/protobuf_options.def"
#undef OPTION
#undef VALUE
};

const struct schemas_protobuf_known *schemas_protobuf_options_number(enum schemas_protobuf_of of,
                                                                     uint64_t number)
{
    for (size_t i = 0; i < COUNT_OF(KNOWN); i++)
        if (KNOWN[i].of == of && KNOWN[i].number == number)
            return &KNOWN[i];
    return NULL;
}

const struct schemas_protobuf_known *schemas_protobuf_options_name(enum schemas_protobuf_of of,
                                                                   struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(KNOWN); i++)
        if (KNOWN[i].of == of && slice_equal_text(name, KNOWN[i].name))
            return &KNOWN[i];
    return NULL;
}

const char *schemas_protobuf_options_value(const char *option, uint64_t number)
{
    const char *first = "";
    for (size_t i = 0; i < COUNT_OF(VALUES); i++) {
        if (strcmp(VALUES[i].option, option) != 0)
            continue;
        if (VALUES[i].number == number)
            return VALUES[i].name;
        first = first[0] ? first : VALUES[i].name;
    }
    return first;
}

uint64_t schemas_protobuf_options_word(const char *option, struct slice word)
{
    for (size_t i = 0; i < COUNT_OF(VALUES); i++)
        if (strcmp(VALUES[i].option, option) == 0 && slice_equal_text(word, VALUES[i].name))
            return VALUES[i].number;
    return 0;
}

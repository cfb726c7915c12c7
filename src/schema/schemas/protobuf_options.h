// Protobuf's built-in options, with their field numbers in descriptors.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

enum schemas_protobuf_of {
    SCHEMAS_PROTOBUF_OF_FILE,
    SCHEMAS_PROTOBUF_OF_MESSAGE,
    SCHEMAS_PROTOBUF_OF_FIELD,
    SCHEMAS_PROTOBUF_OF_ENUM,
    SCHEMAS_PROTOBUF_OF_VALUE,
    SCHEMAS_PROTOBUF_OF_SERVICE,
    SCHEMAS_PROTOBUF_OF_METHOD,
};

enum schemas_protobuf_option_type {
    SCHEMAS_PROTOBUF_OPTION_BOOL,
    SCHEMAS_PROTOBUF_OPTION_STRING,
    SCHEMAS_PROTOBUF_OPTION_ENUM,
};

struct schemas_protobuf_known {
    enum schemas_protobuf_of of;
    const char *name;
    uint64_t number;
    enum schemas_protobuf_option_type type;
};

/* Return NULL if the option is not built in. */
const struct schemas_protobuf_known *schemas_protobuf_options_number(enum schemas_protobuf_of of,
                                                                     uint64_t number);
const struct schemas_protobuf_known *schemas_protobuf_options_name(enum schemas_protobuf_of of,
                                                                   struct slice name);
/* These functions convert between the number and the name of an enum option's value. An unknown
 * name gives 0, and an unknown number gives the option's first name. */
const char *schemas_protobuf_options_value(const char *option, uint64_t number);
uint64_t schemas_protobuf_options_word(const char *option, struct slice word);

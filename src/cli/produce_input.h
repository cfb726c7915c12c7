// The records of leat produce: read from arguments, a file or stdin, and encoded with schemas.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/registry.h"
#include "cli/term/csv.h"

struct cli_produce_input {
    struct cli *cli;
    FILE *file; /* NULL: the values are arguments */
    int64_t count;
    struct arena arena; /* holds the current record */
    struct cli_template format;
    struct cli_template_input stream;
    bool is_csv;
    struct text whole; /* the input as UTF-8, if it is CSV or has a named encoding */
    struct cli_csv csv;
    size_t key_column; /* SIZE_MAX: none */
    struct text row;
    struct {
        struct schemas_parsed *parsed; /* NULL: the bytes are written as they are */
        int32_t id;
        struct text bytes;
    } schemas[2]; /* of the value and the key */
};

/* Opens the input and fetches the schemas. A CSV file is checked completely. Call _close() even
 * after a failure. */
enum cli_exit cli_produce_input_open(struct cli *cli, struct cli_produce_input *out);
void cli_produce_input_close(struct cli_produce_input *input);
/* Sets the fields that the input has; they are valid until the next call. At the end of the input,
 * sets *out_is_over instead. */
enum cli_exit cli_produce_input_next(struct cli_produce_input *input, struct cli_record *record,
                                     bool *out_is_over);

// Splits any text into statements. Splitting a statement again must not change it.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/script.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_make(data, size);
    struct cli_script_statement statement;
    struct cli_script_statement again;
    while (cli_script_next(&rest, &statement)) {
        struct slice text = statement.text;
        CHECK(cli_script_next(&text, &again) && slice_equal(again.text, statement.text));
    }
    return 0;
}

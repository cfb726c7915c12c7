// Reads any bytes as a CSV file. Each row of an accepted file must become valid JSON.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/csv.h"
#include "cli/term/file.h"
#include "lib/json/json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct text text = {0};
    struct text json = {0};
    struct arena arena;
    struct diag diag = {""};
    arena_init(&arena, 0);
    text_add(&text, slice_make(data, size));
    bool is_text = cli_file_check(text_slice(&text), &diag);
    struct cli_csv csv = {.text = text_slice(&text)};
    CHECK(!is_text || text_is_utf8(csv.text));
    bool is_open = is_text && cli_csv_open(&csv, &arena, &diag);
    CHECK(is_open || diag.text[0]);
    while (is_open && cli_csv_next(&csv)) {
        text_clear(&json);
        cli_csv_write_json(&csv, size % 3, &json);
        CHECK(json_is_object(text_slice(&json)));
    }
    cli_csv_close(&csv);
    text_deinit(&json);
    text_deinit(&text);
    arena_deinit(&arena);
    return 0;
}

// Parses arbitrary Avro schemas, writes them, and compares them with themselves.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/parsed_fixture.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    schemas_parsed_fixture_check(SCHEMAS_AVRO,
                                 slice_make(size > 0 ? data : (const uint8_t *)"", size));
    return 0;
}

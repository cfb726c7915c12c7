// Fuzzes the reader of saved plans; an accepted plan must survive a round trip.
// SPDX-License-Identifier: Apache-2.0
#include "sql/frozen/frozen.h"
#include "sql/operator/operator_fixture.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct operator_plan *one = NULL, *two = NULL;
    struct syntax_error error;
    struct fixture f;
    fixture_init(&f);
    if (operator_plan_load(slice_make(data, size), frozen_plan, &f.meter, &one, &error) == ERR_OK) {
        CHECK(operator_plan_load(operator_plan_saved(one), frozen_plan, &f.meter, &two, &error) ==
              ERR_OK);
        CHECK(slice_equal(operator_plan_summary(one)->signature,
                          operator_plan_summary(two)->signature));
    }
    operator_plan_free(one);
    operator_plan_free(two);
    return 0;
}

// Passes calls to core 0, and their replies back to the query thread.
// SPDX-License-Identifier: Apache-2.0
#include "query/errand.h"

#include <stdlib.h>

enum err query_errand_open(struct query_desk *desk, struct core *core)
{
    *desk = (struct query_desk){.core = core, .answers = os_queue_new(core_os(core))};
    return desk->answers ? ERR_OK : ERR_NO_MEMORY;
}

void query_errand_stop(struct query_desk *desk)
{
    os_queue_push(desk->answers, &desk->over);
}

bool query_errand_close(struct query_desk *desk)
{
    if (desk->out_count > 0)
        return false;
    if (!desk->is_over)
        (void)os_queue_pop(desk->answers);
    os_queue_free(desk->answers);
    return true;
}

static void errand_arrives(struct core *core, struct core_message *message)
{
    struct query_errand *errand = CONTAINER_OF(message, struct query_errand, message);
    if (errand->desk->is_abandoned)
        return;
    errand->desk->running_count++;
    errand->run(core, errand);
}

void query_errand_send(struct query_desk *desk, struct query_errand *errand)
{
    errand->desk = desk;
    errand->message = (struct core_message){.run = errand_arrives};
    errand->is_out = true;
    desk->out_count++;
    core_send_from_outside(desk->core, &errand->message);
}

bool query_errand_wait(struct query_errand *errand)
{
    struct query_desk *desk = errand->desk;
    while (errand->is_out && !desk->is_over) {
        struct os_work *answer = os_queue_pop(desk->answers);
        if (answer == &desk->over) {
            desk->is_over = true;
            break;
        }
        CONTAINER_OF(answer, struct query_errand, answer)->is_out = false;
        desk->out_count--;
    }
    return !errand->is_out;
}

void query_errand_end(struct query_errand *errand)
{
    errand->desk->running_count--;
    os_queue_push(errand->desk->answers, &errand->answer);
}

// Opens and closes the masking service, and lists its HTTP endpoints.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/mask.h"

#include <stdlib.h>

#include "schema/mask/state.h"

/* A definition may be sent with more white space than its stored form has. */
#define BODY_SIZE_MAX (8 * MASK_DEFINITION_SIZE_MAX)

static void pages_init(struct masks *masks)
{
    static const struct {
        const char *path;
        admin_fn fn;
        const char *operation;
        enum audit_action action;
    } all[MASK_PAGE_COUNT] = {
        {"/api/v1/masks", mask_report_list, "describe", AUDIT_EXEMPT_READ},
        {"/api/v1/masks/why", mask_report_why, "describe", AUDIT_EXEMPT_READ},
        {"/api/v1/masks/test", mask_trial_start, "test", AUDIT_EXEMPT_READ},
        {"/api/v1/masks/create", mask_change_create, "create", AUDIT_EXEMPT_HANDLER},
        {"/api/v1/masks/allow", mask_change_allow, "allow", AUDIT_EXEMPT_HANDLER},
        {"/api/v1/masks/revoke", mask_change_revoke, "revoke", AUDIT_EXEMPT_HANDLER},
        {"/api/v1/masks/delete", mask_change_delete, "delete", AUDIT_EXEMPT_HANDLER},
        {"/api/v1/masks/release", mask_copies_release, "release", AUDIT_EXEMPT_HANDLER},
    };
    for (size_t i = 0; i < COUNT_OF(all); i++)
        masks->pages[i] = (struct admin_page){
            .path = all[i].path,
            .content_type = "application/json",
            .fn = all[i].fn,
            .arg = masks,
            .methods = {.on_get = all[i].fn == mask_report_list ? AUDIT_EXEMPT_READ : AUDIT_UNSET,
                        .on_post = all[i].action},
            .rules = ADMIN_KNOWN | ADMIN_LOCAL,
            .body_size_max = BODY_SIZE_MAX,
            /* The HTTP server audits only the refusals; change.c writes more detailed events. */
            .act = {.operation = all[i].operation, .resource = "mask"},
        };
    masks->set = (struct admin_pages){.pages = masks->pages, .count = COUNT_OF(all)};
}

enum err mask_open(const struct mask_options *options, struct masks **out)
{
    struct masks *masks = calloc(1, sizeof(*masks));
    if (!masks)
        return ERR_NO_MEMORY;
    masks->options = *options;
    masks->core = reactor_core(options->reactor, 0);
    list_init(&masks->changes);
    core_task_init(&masks->change_task, mask_change_run);
    mask_read_init(masks);
    pages_init(masks);
    mask_copies_init(masks);
    masks->masker.unmask = mask_unmask_serve;
    broker_mask_serve(options->broker, &masks->masker);
    *out = masks;
    return ERR_OK;
}

struct admin_pages *mask_pages(struct masks *masks)
{
    return &masks->set;
}

void mask_stop(struct masks *masks)
{
    if (!masks)
        return;
    masks->is_stopping = true;
    core_timer_cancel(masks->core, &masks->copies.timer);
}

void mask_close(struct masks *masks)
{
    if (!masks)
        return;
    broker_mask_serve(masks->options.broker, NULL);
    core_task_cancel(&masks->change_task);
    mask_copies_deinit(masks);
    mask_read_deinit(masks);
    free(masks);
}

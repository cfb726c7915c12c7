// Disconnects a client: /api/v1/connections/disconnect?id=ID, with an id from sys.connections.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "http/console/state.h"

static void on_disconnected(void *arg, bool is_found)
{
    struct admin_call *call = arg;
    if (is_found)
        admin_answer(call, 200, SLICE_LITERAL("{}\n"));
    else
        admin_refuse(call, 404, "The connection does not exist.");
}

void console_disconnect(void *arg, struct slice query, struct admin_call *call)
{
    const struct console *console = arg;
    const struct console_options *options = &console->options;
    struct broker_caller caller;
    uint8_t *memory;
    struct slice id;
    enum err err = console_parameter(query, "id", &memory, &id);
    console_caller(call, &caller);
    if (err)
        console_fail(call, err, "");
    else if (admin_principal(call)->permissions ||
             !broker_tenant_allows_server(reactor_core(options->reactor, 0), &caller,
                                          SECURITY_ACL_ALTER))
        admin_refuse(call, 403, "Disconnecting clients requires ALTER on the cluster.");
    else
        options->disconnect(options->disconnect_arg, id, on_disconnected, call);
    free(memory);
}

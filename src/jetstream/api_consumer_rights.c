// Checks the user of a request against a consumer, and sends the reason of a refusal.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/api_consumer_rights.h"

#include "jetstream/stream/audit.h"
#include "jetstream/stream/mask.h"
#include "jetstream/stream/sharing.h"

#define OTHER_MASK "a masked user may use only the consumers that were created with the same mask"

void jetstream_api_consumer_rights_end_pull(struct jetstream_request *request, struct slice header)
{
    struct bus *bus = request->js->bus;
    const struct bus_outbound_message status = {.account = request->account->number,
                                                .to = request->reply,
                                                .asker = request->asker,
                                                .header = header,
                                                .is_last = true};
    if (request->reply.data)
        (void)bus->ops->publish(bus, &status);
    jetstream_api_drop(request);
}

/* Always returns false. */
static bool refuse(struct jetstream_request *request, const char *reason)
{
    struct jetstream_api_error api_error;
    struct diag header;
    jetstream_api_error_format(&api_error, JETSTREAM_ERROR_CONSUMER_CREATE, "%s", reason);
    diag_set(&header, "NATS/1.0 403 %s\r\n\r\n", reason);
    if (request->type[0])
        jetstream_api_refuse(request, &api_error);
    else
        jetstream_api_consumer_rights_end_pull(request, slice_text(header.text));
    return false;
}

/* The user lacks the operation on the stream's group. Always returns false. */
static bool refuse_shared(struct jetstream_request *request, const struct jetstream_stream *stream,
                          struct slice consumer, enum security_acl_operation operation)
{
    jetstream_audit_refuse(stream, consumer, request->run_as, operation);
    return refuse(request, operation == SECURITY_ACL_READ ? JETSTREAM_SHARING_CONSUME
                                                          : JETSTREAM_SHARING_CHANGE);
}

bool jetstream_api_consumer_rights_may_use(struct jetstream_request *request,
                                           const struct jetstream_dispatcher *dispatcher,
                                           enum jetstream_api_consumer_use use)
{
    const struct jetstream_stream *stream = dispatcher->stream;
    struct slice creator = jetstream_consumer_config_of(dispatcher->consumer)->run_as;
    if (!jetstream_mask_may_use(stream, dispatcher->consumer, request->run_as))
        return refuse(request, OTHER_MASK);
    if ((use & JETSTREAM_API_CONSUMER_CHANGES) &&
        !jetstream_sharing_may_change(stream, creator, request->run_as))
        return refuse_shared(request, stream, dispatcher->name, SECURITY_ACL_DELETE);
    return !(use & JETSTREAM_API_CONSUMER_CONSUMES) ||
           jetstream_sharing_may_consume(stream, creator, request->run_as) ||
           refuse_shared(request, stream, dispatcher->name, SECURITY_ACL_READ);
}

bool jetstream_api_consumer_rights_may_create(struct jetstream_request *request,
                                              const struct jetstream_stream *stream)
{
    return jetstream_sharing_may_consume(stream, request->run_as, request->run_as) ||
           refuse_shared(request, stream, SLICE_NULL, SECURITY_ACL_READ);
}

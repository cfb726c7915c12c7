// Sends the server's state to the service manager as one datagram.
// SPDX-License-Identifier: Apache-2.0
#include "server/notify.h"

#include <errno.h>
#include <stddef.h>
#include <sys/un.h>

static int notify_send(struct os *os, const char *path, const char *state)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct iovec part = {(void *)(uintptr_t)state, strlen(state)};
    size_t size = strlen(path);
    if (size >= sizeof(address.sun_path))
        return -ENAMETOOLONG;
    memcpy(address.sun_path, path, size);
    if (path[0] == '@') /* abstract socket namespace */
        address.sun_path[0] = 0;
    int fd = os->ops->socket(os, AF_UNIX, SOCK_DGRAM);
    if (fd < 0)
        return fd;
    socklen_t length = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size);
    int result = os->ops->connect(os, fd, (const struct sockaddr *)&address, length);
    if (result == 0)
        result = (int)MIN(os->ops->sendv(os, fd, &part, 1, false), 0);
    os->ops->close(os, fd);
    return result;
}

void server_notify(const struct server_options *options, const char *state)
{
    if (!options->notify_socket || !options->notify_socket[0])
        return;
    int result = notify_send(options->os, options->notify_socket, state);
    if (result < 0)
        log_error(options->logger, "server", "cannot notify the service manager at %s: %s",
                  options->notify_socket, err_text(err_from_errno(-result)));
}

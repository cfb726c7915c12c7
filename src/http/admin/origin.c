// Checks Origin and Host, so that pages of other sites cannot read or change anything.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/origin.h"

#include <arpa/inet.h>
#include <strings.h>

#include "http/admin/state.h"
#include "lib/base/slice_prefix.h"
#include "lib/security/jwt.h"

bool admin_origin_is_same(const struct admin_http_request *request)
{
    struct slice host = admin_http_field(request, "host");
    struct slice origin = admin_http_field(request, "origin");
    struct slice site = admin_http_field(request, "sec-fetch-site");
    if (site.data && !slice_equal_text(site, "same-origin") && !slice_equal_text(site, "none"))
        return false;
    if (!origin.data)
        return true;
    size_t scheme = slice_has_prefix_nocase(origin, "https://")  ? 8
                    : slice_has_prefix_nocase(origin, "http://") ? 7
                                                                 : 0;
    return scheme > 0 && origin.size - scheme == host.size && host.size > 0 &&
           strncasecmp((const char *)origin.data + scheme, (const char *)host.data, host.size) == 0;
}

/* Takes the first item from a list with commas. */
static struct slice take_item(struct slice *rest)
{
    const uint8_t *comma = memchr(rest->data, ',', rest->size);
    struct slice item = slice_make(rest->data, comma ? (size_t)(comma - rest->data) : rest->size);
    size_t skipped = item.size + (comma != NULL);
    *rest = slice_make(rest->data + skipped, rest->size - skipped);
    return item;
}

/* Access-Control-Allow-Credentials is never sent, so a foreign page cannot use the session, the
 * cached password or the certificate of the browser's user. */
struct slice admin_origin_share(const struct admin_call *call)
{
    struct admin *admin = call->admin;
    unsigned rule = call->page ? call->page->rules & (ADMIN_SHARED | ADMIN_EVENTS) : 0;
    if (!admin || !rule)
        return SLICE_NULL;
    bool has_events = rule & ADMIN_EVENTS;
    struct slice rest = has_events ? admin->options.event_origins : admin->options.allowed_origins;
    struct slice origin = admin_http_field(&call->request, "origin");
    while (rest.size > 0) {
        struct slice item = take_item(&rest);
        if (slice_equal_text(item, "*"))
            return item;
        if (origin.data && origin.size == item.size &&
            strncasecmp((const char *)item.data, (const char *)origin.data, item.size) == 0)
            return origin;
    }
    if (origin.data && !(admin->warned_rules & rule) && !admin_origin_is_same(&call->request)) {
        admin->warned_rules |= rule;
        log_warn(core_logger(reactor_core(admin->options.reactor, 0)), "http",
                 "a web page of another origin has requested %s, and the browser withholds the "
                 "response; if that page is yours, list it in %s",
                 call->page->path,
                 has_events ? "console { event_origins }" : "monitoring { allowed_origins }");
    }
    return SLICE_NULL;
}

/* Strips a port suffix such as ":8222". */
static struct slice without_port(struct slice host)
{
    size_t size = host.size;
    while (size > 0 && host.data[size - 1] >= '0' && host.data[size - 1] <= '9')
        size--;
    if (size > 0 && size < host.size && host.data[size - 1] == ':')
        host.size = size - 1;
    return host;
}

/* Host names other than localhost are refused to prevent DNS rebinding. */
static bool is_own_host(const struct admin_http_request *request, bool takes_any_address)
{
    struct slice host = without_port(admin_http_field(request, "host"));
    char text[INET6_ADDRSTRLEN];
    struct in6_addr v6;
    struct in_addr v4;
    if (host.size == 9 && slice_has_prefix_nocase(host, "localhost"))
        return true;
    bool is_v6 = host.size > 2 && host.data[0] == '[' && host.data[host.size - 1] == ']';
    if (is_v6)
        host = slice_make(host.data + 1, host.size - 2);
    if (host.size == 0 || host.size >= sizeof(text))
        return false;
    memcpy(text, host.data, host.size);
    text[host.size] = 0;
    if (is_v6)
        return inet_pton(AF_INET6, text, &v6) == 1 &&
               (takes_any_address || IN6_IS_ADDR_LOOPBACK(&v6));
    return inet_pton(AF_INET, text, &v4) == 1 &&
           (takes_any_address || ntohl(v4.s_addr) >> 24 == 127);
}

bool admin_origin_has_own_host(const struct admin_http_request *request, struct slice hosts)
{
    struct slice host = without_port(admin_http_field(request, "host"));
    if (host.size == 0 || !memchr(host.data, '.', host.size) || is_own_host(request, true))
        return true;
    while (hosts.size > 0) {
        struct slice item = take_item(&hosts);
        if (host.size >= item.size && (host.size == item.size || item.data[0] == '.') &&
            strncasecmp((const char *)host.data + host.size - item.size, (const char *)item.data,
                        item.size) == 0)
            return true;
    }
    return false;
}

static bool is_within(const struct sockaddr_storage *peer, struct slice networks)
{
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)peer)->sin6_addr;
    char address[INET6_ADDRSTRLEN] = "";
    if (peer->ss_family == AF_INET)
        (void)inet_ntop(AF_INET, &((const struct sockaddr_in *)peer)->sin_addr, address,
                        sizeof(address));
    else if (peer->ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(v6))
        (void)inet_ntop(AF_INET, &v6->s6_addr[12], address, sizeof(address));
    else if (peer->ss_family == AF_INET6)
        (void)inet_ntop(AF_INET6, v6, address, sizeof(address));
    return networks.size > 0 && security_jwt_networks_contain(networks, address);
}

bool admin_origin_is_local(const struct sockaddr_storage *peer, struct slice networks)
{
    return is_within(peer, networks) || is_within(peer, SLICE_LITERAL("127.0.0.0/8,::1/128"));
}

bool admin_origin_is_trusted(const struct admin_http_request *request,
                             const struct sockaddr_storage *peer, struct slice networks)
{
    return admin_origin_is_local(peer, networks) && is_own_host(request, is_within(peer, networks));
}

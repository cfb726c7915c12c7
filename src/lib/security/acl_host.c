// Parses the host of an ACL, and compares it with the address of a client.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/acl_host.h"

#include <arpa/inet.h>

static const uint8_t MAPPED[12] = {[10] = 0xff, [11] = 0xff};

static bool is_ipv4(const uint8_t *address)
{
    return memcmp(address, MAPPED, sizeof(MAPPED)) == 0;
}

static struct slice slice_after(struct slice text, size_t size)
{
    return slice_make(text.data + size, text.size - size);
}

/* Takes one to three digits off *rest. Leading zeros do not make a number octal, as in Kafka. */
static bool number_take(struct slice *rest, unsigned max, uint8_t *out)
{
    unsigned number = 0;
    size_t size = 0;
    for (; size < MIN(rest->size, (size_t)3); size++) {
        if (rest->data[size] < '0' || rest->data[size] > '9')
            break;
        number = 10 * number + (unsigned)(rest->data[size] - '0');
    }
    *rest = slice_after(*rest, size);
    *out = (uint8_t)number;
    return size > 0 && number <= max;
}

static bool ipv4_network_parse(struct slice rest, struct security_acl_host *host)
{
    memcpy(host->address, MAPPED, sizeof(MAPPED));
    for (size_t i = 0; i < 4; i++) {
        if (!number_take(&rest, UINT8_MAX, &host->address[sizeof(MAPPED) + i]) || rest.size == 0 ||
            rest.data[0] != (i < 3 ? '.' : '/'))
            return false;
        rest = slice_after(rest, 1);
    }
    if (!number_take(&rest, 32, &host->bit_count) || rest.size > 0)
        return false;
    host->bit_count += 8 * sizeof(MAPPED);
    return true;
}

static bool ipv6_network_parse(struct slice text, size_t slash, struct security_acl_host *host)
{
    struct slice rest = slice_after(text, slash + 1);
    return security_acl_address(slice_make(text.data, slash), host->address) &&
           !is_ipv4(host->address) && number_take(&rest, 128, &host->bit_count) && rest.size == 0;
}

struct security_acl_host security_acl_host_parse(struct slice text)
{
    struct security_acl_host host = {.kind = SECURITY_ACL_HOST_NAME};
    const uint8_t *slash = text.size > 0 ? memchr(text.data, '/', text.size) : NULL;
    if (slash)
        host.kind = ipv4_network_parse(text, &host) ||
                            ipv6_network_parse(text, (size_t)(slash - text.data), &host)
                        ? SECURITY_ACL_HOST_NETWORK
                        : SECURITY_ACL_HOST_MALFORMED;
    else if (slice_equal_text(text, "*"))
        host.kind = SECURITY_ACL_HOST_ANY;
    else if (security_acl_address(text, host.address))
        host.kind = SECURITY_ACL_HOST_ADDRESS;
    return host;
}

static bool network_contains(const struct security_acl_host *host, const uint8_t *address)
{
    static const uint8_t unknown[SECURITY_ACL_ADDRESS_SIZE];
    size_t size = host->bit_count / 8;
    unsigned rest = host->bit_count % 8;
    return memcmp(host->address, address, size) == 0 &&
           (rest == 0 || (host->address[size] ^ address[size]) >> (8 - rest) == 0) &&
           is_ipv4(host->address) == is_ipv4(address) &&
           memcmp(address, unknown, sizeof(unknown)) != 0;
}

bool security_acl_host_matches(const struct security_acl_host *host,
                               enum security_acl_permission permission, const uint8_t *address)
{
    switch (host->kind) {
    case SECURITY_ACL_HOST_ADDRESS:
        return address && memcmp(host->address, address, sizeof(host->address)) == 0;
    case SECURITY_ACL_HOST_NETWORK:
        return address && network_contains(host, address);
    case SECURITY_ACL_HOST_MALFORMED:
        return permission == SECURITY_ACL_DENY;
    default:
        return host->kind == SECURITY_ACL_HOST_ANY;
    }
}

const char *security_acl_host_text(const uint8_t address[SECURITY_ACL_ADDRESS_SIZE],
                                   char memory[SECURITY_ACL_HOST_TEXT_SIZE])
{
    struct in6_addr v6;
    memcpy(&v6, address, sizeof(v6));
    return IN6_IS_ADDR_V4MAPPED(&v6)
               ? inet_ntop(AF_INET, address + 12, memory, SECURITY_ACL_HOST_TEXT_SIZE)
               : inet_ntop(AF_INET6, address, memory, SECURITY_ACL_HOST_TEXT_SIZE);
}

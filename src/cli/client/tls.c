// Creates an OpenSSL context from librdkafka's TLS settings.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/tls.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <strings.h>

#include "cli/client/property.h"

static int password_callback(char *out, int size, int is_writing, void *arg)
{
    const char *password = arg;
    size_t length = password ? strlen(password) : 0;
    if (length == 0 || length > (size_t)size)
        return -1;
    memcpy(out, password, length);
    return (int)length;
}

static enum cli_exit fail(struct cli *cli, const char *name, const char *file)
{
    unsigned long error = ERR_peek_error();
    const char *why = error ? ERR_reason_error_string(error) : NULL;
    return cli_fail(cli, CLI_USAGE, "specify a file in PEM format", "%s=%s: %s", name, file,
                    why ? why : "the file cannot be read");
}

static enum cli_exit load_trust(struct cli *cli, SSL_CTX *context)
{
    const char *file = cli_property_get(cli, "ssl.ca.location", "");
    const char *checks = cli_property_get(cli, "enable.ssl.certificate.verification", "true");
    ERR_clear_error();
    SSL_CTX_set_verify(context,
                       strcasecmp(checks, "false") == 0 ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    if (*file && strcmp(file, "probe") != 0)
        return SSL_CTX_load_verify_file(context, file) ? CLI_OK
                                                       : fail(cli, "ssl.ca.location", file);
    (void)SSL_CTX_set_default_verify_paths(context);
    return CLI_OK;
}

static enum cli_exit load_certificate(struct cli *cli, SSL_CTX *context)
{
    const char *certificate = cli_property_get(cli, "ssl.certificate.location", "");
    const char *key = cli_property_get(cli, "ssl.key.location", "");
    const char *password = cli_property_get(cli, "ssl.key.password", NULL);
    ERR_clear_error();
    SSL_CTX_set_default_passwd_cb(context, password_callback);
    SSL_CTX_set_default_passwd_cb_userdata(context, (void *)(uintptr_t)password);
    if (*certificate && !SSL_CTX_use_certificate_chain_file(context, certificate))
        return fail(cli, "ssl.certificate.location", certificate);
    if (*key && !SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM))
        return fail(cli, "ssl.key.location", key);
    return CLI_OK;
}

enum cli_exit cli_tls_open(struct cli *cli, struct cli_tls **out)
{
    const char *protocol = cli_property_get(cli, "security.protocol", "plaintext");
    *out = NULL;
    if (strcasecmp(protocol, "plaintext") == 0 || strcasecmp(protocol, "sasl_plaintext") == 0)
        return CLI_OK;
    if (strcasecmp(protocol, "ssl") != 0 && strcasecmp(protocol, "sasl_ssl") != 0)
        return cli_fail(cli, CLI_USAGE, "use one of plaintext, ssl, sasl_plaintext, sasl_ssl",
                        "unknown security.protocol '%s'", protocol);
    struct cli_tls *tls = cli_alloc(cli, 1, sizeof(*tls));
    const char *names = cli_property_get(cli, "ssl.endpoint.identification.algorithm", "https");
    tls->verifies_host = strcasecmp(names, "https") == 0;
    tls->context = SSL_CTX_new(TLS_client_method());
    if (!tls->context)
        cli_out_of_memory();
    enum cli_exit result = load_trust(cli, tls->context);
    if (!result)
        result = load_certificate(cli, tls->context);
    if (result)
        cli_tls_close(tls);
    else
        *out = tls;
    return result;
}

void cli_tls_close(struct cli_tls *tls)
{
    if (tls)
        SSL_CTX_free(tls->context);
}

SSL *cli_tls_start(const struct cli_tls *tls, int fd, const char *host)
{
    uint8_t address[sizeof(struct in6_addr)];
    bool is_address =
        inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1;
    SSL *ssl = SSL_new(tls->context);
    if (!ssl || !SSL_set_fd(ssl, fd) || (!is_address && !SSL_set_tlsext_host_name(ssl, host)) ||
        (tls->verifies_host &&
         !(is_address ? X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host)
                      : SSL_set1_host(ssl, host)))) {
        SSL_free(ssl);
        return NULL;
    }
    SSL_set_connect_state(ssl);
    return ssl;
}

const char *cli_tls_error(const SSL *ssl)
{
    long result = SSL_get_verify_result(ssl);
    unsigned long error = ERR_peek_error();
    if (result == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
        result == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN ||
        result == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT)
        return "the server's certificate is signed by an unknown authority: specify the CA "
               "certificate with -X ssl.ca.location=FILE";
    if (result != X509_V_OK)
        return X509_verify_cert_error_string(result);
    const char *why = error ? ERR_reason_error_string(error) : NULL;
    bool is_end = ERR_GET_REASON(error) == SSL_R_UNEXPECTED_EOF_WHILE_READING;
    return why && !is_end ? why
                          : "the server closed the connection; it may not use TLS on this port";
}

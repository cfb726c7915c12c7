// Logs in with nats.c, using an NKey or a JWT, and prints "in" or the library's error.
// SPDX-License-Identifier: Apache-2.0
//
// Arguments: URL nkey KEY SEEDFILE, or URL creds FILE.
#include <nats/nats.h>
#include <stdio.h>
#include <string.h>

int main(int argc, char **argv)
{
    natsOptions *options = NULL;
    natsConnection *nc = NULL;
    natsStatus status = natsOptions_Create(&options);
    if (status == NATS_OK)
        status = natsOptions_SetURL(options, argv[1]);
    if (status == NATS_OK && argc == 5 && strcmp(argv[2], "nkey") == 0)
        status = natsOptions_SetNKeyFromSeed(options, argv[3], argv[4]);
    if (status == NATS_OK && argc == 4 && strcmp(argv[2], "creds") == 0)
        status = natsOptions_SetUserCredentialsFromFiles(options, argv[3], NULL);
    if (status == NATS_OK)
        status = natsConnection_Connect(&nc, options);
    if (status == NATS_OK)
        status = natsConnection_FlushTimeout(nc, 30000);
    puts(status == NATS_OK ? "in" : nats_GetLastError(NULL));
    natsConnection_Destroy(nc);
    natsOptions_Destroy(options);
    nats_Close();
    return status != NATS_OK;
}

// Runs a fuzz target on each file of its corpus, in builds without libFuzzer.
// SPDX-License-Identifier: Apache-2.0
#include <dirent.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void die(const char *what, const char *path)
{
    fprintf(stderr, "replay: cannot %s %s\n", what, path);
    exit(1);
}

/* Allocates exactly the input's size, so that memory checkers detect out-of-bounds access. */
static void run_file(const char *path, size_t size)
{
    uint8_t *data = malloc(size > 0 ? size : 1);
    FILE *file = fopen(path, "rb");
    if (!data || !file || fread(data, 1, size, file) != size)
        die("read", path);
    fclose(file);
    (void)LLVMFuzzerTestOneInput(data, size);
    free(data);
}

int main(int argc, char **argv)
{
    unsigned count = 0;
    DIR *folder = argc == 2 ? opendir(argv[1]) : NULL;
    if (!folder)
        die("open", argc == 2 ? argv[1] : "the corpus, which the only argument names");
    for (const struct dirent *entry; (entry = readdir(folder));) {
        char path[4096];
        struct stat status;
        snprintf(path, sizeof(path), "%s/%s", argv[1], entry->d_name);
        if (stat(path, &status) != 0)
            die("find", path);
        if (!S_ISREG(status.st_mode))
            continue;
        run_file(path, (size_t)status.st_size);
        count++;
    }
    closedir(folder);
    if (count == 0)
        die("find a file in", argv[1]);
    printf("%u inputs\n", count);
    return 0;
}

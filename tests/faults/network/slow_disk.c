// Preloaded into a server, delays each sync below $SLOW_DIRECTORY while the file $SLOW_DIRECTORY.slow exists.
#define _GNU_SOURCE
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { DELAY_MICROS = 300000 };

static void delay(int descriptor) {
    const char *directory = getenv("SLOW_DIRECTORY");
    char flag[PATH_MAX], link[64], path[PATH_MAX] = "";
    if (directory == NULL) {
        return;
    }
    snprintf(flag, sizeof flag, "%s.slow", directory);
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    if (access(flag, F_OK) != 0 || readlink(link, path, sizeof path - 1) < 0) {
        return;
    }
    if (strncmp(path, directory, strlen(directory)) == 0) {
        usleep(DELAY_MICROS);
    }
}

int fsync(int descriptor) {
    delay(descriptor);
    return syscall(SYS_fsync, descriptor);
}

int fdatasync(int descriptor) {
    delay(descriptor);
    return syscall(SYS_fdatasync, descriptor);
}

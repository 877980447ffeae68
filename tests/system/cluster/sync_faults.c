/* Preloaded into a node, it makes fdatasync wait while the file $SYNC_FAULTS/hang exists, take 400 ms while
   $SYNC_FAULTS/slow exists, and fail for paths that contain the content of $SYNC_FAULTS/fail. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool must_fail(int descriptor) {
    char name[PATH_MAX];
    char pattern[PATH_MAX] = {};
    char path[PATH_MAX] = {};
    snprintf(name, sizeof name, "%s/fail", getenv("SYNC_FAULTS"));
    int file = open(name, O_RDONLY);
    if (file < 0) return false;
    ssize_t length = read(file, pattern, sizeof pattern - 1);
    close(file);
    snprintf(name, sizeof name, "/proc/self/fd/%d", descriptor);
    return length > 0 && readlink(name, path, sizeof path - 1) > 0 && strstr(path, pattern);
}

int fdatasync(int descriptor) {
    char name[PATH_MAX];
    snprintf(name, sizeof name, "%s/hang", getenv("SYNC_FAULTS"));
    while (access(name, F_OK) == 0) usleep(20000);
    snprintf(name, sizeof name, "%s/slow", getenv("SYNC_FAULTS"));
    if (access(name, F_OK) == 0) usleep(400000);
    if (must_fail(descriptor)) {
        errno = EIO;
        return -1;
    }
    return syscall(SYS_fdatasync, descriptor);
}

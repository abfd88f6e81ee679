/* A preloaded library that fails one of the calls with which a program saves files below SHARE.

   Each write, sync, rename and removal, and each close of a file with unflushed writes, is logged to SHARE_LOG.
   Call number SHARE_FAULT fails with EDQUOT, or kills the process if SHARE_KILLS is set. A failed close or sync loses
   the file's content.
   With SHARE_MACHINE, the process is on another machine, which sees no locks of this one.
   Read number SHARE_REMOVES removes its file first. As on NFS, an open file that was removed fails with ESTALE.
   Before fstat number SHARE_REPLACES of a file, a shorter one takes its name. As on SSHFS, fstat describes that one. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { UNFLUSHED = 1, UNSYNCED = 2, FILE_LIMIT = 4096 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct { ino_t inode; int flags; } files[FILE_LIMIT];
static int call_count;

/* The file of a lease is rewritten on a timer, so its calls have no fixed numbers. */
static int is_watched(int fd) {
    char link[40], path[4096] = "";
    const char *top = getenv("SHARE");
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return top && readlink(link, path, sizeof path - 1) > 0
        && !strncmp(path, top, strlen(top)) && !strstr(path, ".owner");
}

/* Sets and clears flags of a file, and returns those that it had. */
static int mark(int fd, int set, int clear) {
    struct stat status;
    if (fstat(fd, &status) || !S_ISREG(status.st_mode)) return 0;
    pthread_mutex_lock(&lock);
    int index = 0;
    while (index < FILE_LIMIT - 1 && files[index].inode && files[index].inode != status.st_ino) index++;
    int before = files[index].flags;
    files[index].inode = status.st_ino;
    files[index].flags = (before | set) & ~clear;
    pthread_mutex_unlock(&lock);
    return before;
}

static int fails(const char *call) {
    pthread_mutex_lock(&lock);
    int unsynced_count = 0;
    for (int index = 0; index < FILE_LIMIT; index++) unsynced_count += (files[index].flags & UNSYNCED) != 0;
    int is_due = ++call_count == atoi(getenv("SHARE_FAULT"));
    int log = open(getenv("SHARE_LOG"), O_WRONLY | O_CREAT | O_APPEND, 0600);
    dprintf(log, "%s %d\n", call, unsynced_count);
    syscall(SYS_close, log);
    if (is_due && getenv("SHARE_KILLS")) kill(getpid(), SIGKILL);
    pthread_mutex_unlock(&lock);
    return is_due;
}

static int refuse(void) { errno = EDQUOT; return -1; }

static int lose(int fd) {
    syscall(SYS_ftruncate, fd, 0);
    return refuse();
}

static int refuses_write(int fd) {
    if (!is_watched(fd)) return 0;
    mark(fd, UNFLUSHED | UNSYNCED, 0);
    return fails("write");
}

ssize_t write(int fd, const void *bytes, size_t count) {
    return refuses_write(fd) ? refuse() : syscall(SYS_write, fd, bytes, count);
}

ssize_t pwrite(int fd, const void *bytes, size_t count, off_t offset) {
    return refuses_write(fd) ? refuse() : syscall(SYS_pwrite64, fd, bytes, count, offset);
}

static void find_path(int fd, char path[static 4096]) {
    char link[40];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, 4095) < 0) abort();
    char *mark = strstr(path, " (deleted)");
    if (mark) *mark = 0;
}

static int stat_by_path(int fd, struct stat *status) {
    static _Atomic int stat_count;
    char path[4096] = "", temporary[4096];
    find_path(fd, path);
    if (++stat_count == atoi(getenv("SHARE_REPLACES"))) {
        snprintf(temporary, sizeof temporary, "%s/replacement", getenv("SHARE"));
        int replacement = open(temporary, O_WRONLY | O_CREAT, 0644);
        syscall(SYS_write, replacement, "new", 3);
        syscall(SYS_close, replacement);
        rename(temporary, path);
    }
    return stat(path, status);
}

int fstat(int fd, struct stat *status) {
    if (syscall(SYS_fstat, fd, status)) return -1;
    if (getenv("SHARE_REPLACES") && S_ISREG(status->st_mode) && is_watched(fd)) return stat_by_path(fd, status);
    if (!getenv("SHARE_REMOVES") || status->st_nlink || !is_watched(fd)) return 0;
    errno = ESTALE;
    return -1;
}

ssize_t pread(int fd, void *bytes, size_t count, off_t offset) {
    static _Atomic int read_count;
    if (getenv("SHARE_REMOVES") && is_watched(fd)) {
        char path[4096] = "";
        struct stat status;
        find_path(fd, path);
        if (++read_count == atoi(getenv("SHARE_REMOVES"))) unlink(path);
        if (fstat(fd, &status)) return -1;
    }
    return syscall(SYS_pread64, fd, bytes, count, offset);
}

int close(int fd) {
    int is_lost = is_watched(fd) && (mark(fd, 0, UNFLUSHED) & UNFLUSHED) && fails("close") && lose(fd);
    int result = syscall(SYS_close, fd);
    return is_lost ? refuse() : result;
}

int fsync(int fd) {
    if (!is_watched(fd)) return syscall(SYS_fsync, fd);
    mark(fd, 0, UNSYNCED);
    return fails("sync") ? lose(fd) : 0;
}

int syncfs(int fd) {
    if (!is_watched(fd)) return syscall(SYS_syncfs, fd);
    pthread_mutex_lock(&lock);
    for (int index = 0; index < FILE_LIMIT; index++) files[index].flags &= ~UNSYNCED;
    pthread_mutex_unlock(&lock);
    return fails("sync") ? refuse() : 0;
}

int renameat(int from, const char *old, int to, const char *new) {
    if (strcmp(old, ".") && is_watched(to) && fails("rename")) return refuse();
    return syscall(SYS_renameat2, from, old, to, new, 0);
}

int unlinkat(int at, const char *name, int flags) {
    if (!strstr(name, ".owner") && is_watched(at) && fails("remove")) return refuse();
    return syscall(SYS_unlinkat, at, name, flags);
}

int flock(int fd, int how) { return getenv("SHARE_MACHINE") ? 0 : syscall(SYS_flock, fd, how); }

int gethostname(char *name, size_t size) {
    if (!getenv("SHARE_MACHINE")) return ((__typeof__(&gethostname))dlsym(RTLD_NEXT, "gethostname"))(name, size);
    snprintf(name, size, "%s", getenv("SHARE_MACHINE"));
    return 0;
}

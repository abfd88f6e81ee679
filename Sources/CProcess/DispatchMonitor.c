// Keeps libdispatch from ending the process when no file descriptor is free.
//
// While jobs are queued, _dispatch_workq_monitor_pools opens /proc/TID/stat of each worker thread once a second, and
// traps if open returns -1. It tolerates a read that fails. No setting disables the monitor, and a budget cannot rule
// the failure out, because other processes can exhaust the system's table. So the programs define open themselves.
// Libraries must not depend on this target.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stddef.h>

typedef int Open(const char *path, int flags, ...);

// Reading or closing it fails with EBADF.
enum { UNREADABLE_DESCRIPTOR = -2 };

// Found on first use, because the constructors of shared libraries run before those of the program.
static Open *next_open(void)
{
    static Open *_Atomic found;
    if (found == NULL) found = (Open *)dlsym(RTLD_NEXT, "open");
    return found;
}

static int is_from_monitor(const char *path, int flags)
{
    return flags == (O_RDONLY | O_NONBLOCK) && fnmatch("/proc/[0-9]*/stat", path, FNM_PATHNAME) == 0;
}

// The label avoids a conflict with the inline definition that _FORTIFY_SOURCE adds.
int cprocess_open(const char *path, int flags, ...) __asm__("open");

int cprocess_open(const char *path, int flags, ...)
{
    mode_t mode = 0;
    if ((flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE) {
        va_list rest;
        va_start(rest, flags);
        mode = va_arg(rest, mode_t);
        va_end(rest);
    }
    int number = next_open()(path, flags, mode);
    int is_exhausted = number == -1 && (errno == EMFILE || errno == ENFILE);
    return is_exhausted && is_from_monitor(path, flags) ? UNREADABLE_DESCRIPTOR : number;
}

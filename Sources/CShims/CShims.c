#define _GNU_SOURCE
#include "CShims.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <malloc.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/statfs.h>
#include <sys/uio.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <unistd.h>

// When a process exits, libcrypto frees what threads still use that end at the same moment, and the process dies of
// that. The system takes all of it back anyway. This has to be said before anything else is asked of libcrypto.
__attribute__((constructor)) static void keep_libcrypto(void)
{
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}

int cshims_o_direct(void) { return O_DIRECT; }

int cshims_o_tmpfile(void) { return O_TMPFILE; }

const void *cshims_memmem(
    const void *haystack, size_t haystack_count, const void *needle, size_t needle_count)
{
    // memmem is not vectorized. Comparing the needle's first and last byte is, and pays while that pair is rare.
    enum { STEP = 256 };
    const unsigned char *next = haystack, *end = next + haystack_count, *wanted = needle;
    if (needle_count < 2) return memmem(haystack, haystack_count, needle, needle_count);
    const size_t last = needle_count - 1;
    for (; (size_t)(end - next) >= STEP + last; next += STEP) {
        unsigned char has_pair = 0;
        for (size_t i = 0; i < STEP; i++) has_pair |= (next[i] == wanted[0]) & (next[i + last] == wanted[last]);
        const void *found = has_pair ? memmem(next, STEP + last, needle, needle_count) : NULL;
        if (found != NULL) return found;
    }
    return memmem(next, (size_t)(end - next), needle, needle_count);
}

int cshims_fallocate(int descriptor, off_t offset, off_t count)
{
    return fallocate(descriptor, 0, offset, count) == 0 ? 0 : errno;
}

int cshims_punch_hole(int descriptor, off_t offset, off_t count)
{
    int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    return fallocate(descriptor, mode, offset, count) == 0 ? 0 : errno;
}

int cshims_fresh_status(int directory, const char *path, struct stat *status, int flags)
{
    struct statx found;
    int fresh = flags | AT_STATX_FORCE_SYNC | AT_NO_AUTOMOUNT;
    if (statx(directory, path, fresh, STATX_BASIC_STATS, &found) != 0) {
        // Kernels before 4.11 lack the call, and some container runtimes forbid it.
        int is_unsupported = errno == ENOSYS || errno == EINVAL || errno == EPERM;
        return is_unsupported ? fstatat(directory, path, status, flags) : -1;
    }
    *status = (struct stat){
        .st_dev = makedev(found.stx_dev_major, found.stx_dev_minor),
        .st_ino = found.stx_ino,
        .st_mode = found.stx_mode,
        .st_nlink = found.stx_nlink,
        .st_uid = found.stx_uid,
        .st_gid = found.stx_gid,
        .st_size = (off_t)found.stx_size,
        .st_blocks = (blkcnt_t)found.stx_blocks,
        .st_mtim = {found.stx_mtime.tv_sec, found.stx_mtime.tv_nsec},
        .st_ctim = {found.stx_ctime.tv_sec, found.stx_ctime.tv_nsec},
    };
    return 0;
}

int cshims_birth_time(int directory, const char *path, int flags, struct timespec *time)
{
    struct statx found;
    if (statx(directory, path, flags | AT_NO_AUTOMOUNT, STATX_BTIME, &found) != 0) return -1;
    if (!(found.stx_mask & STATX_BTIME)) return -1;
    *time = (struct timespec){found.stx_btime.tv_sec, found.stx_btime.tv_nsec};
    return 0;
}

int cshims_page_cache_kind(int descriptor)
{
    struct statfs volume;
    if (fstatfs(descriptor, &volume) != 0) return -1;
    switch ((uint32_t)volume.f_type) {
    case TMPFS_MAGIC:
    case RAMFS_MAGIC:
    case HUGETLBFS_MAGIC: return CSHIMS_PAGES_IN_MEMORY;
    case OVERLAYFS_SUPER_MAGIC: return CSHIMS_PAGES_BELOW;
    default: return CSHIMS_PAGES_WRITTEN_BACK;
    }
}

int cshims_start_write_back(int descriptor)
{
    return sync_file_range(descriptor, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
}

int cshims_is_on_btrfs(int descriptor)
{
    struct statfs volume;
    return fstatfs(descriptor, &volume) == 0 && (uint32_t)volume.f_type == BTRFS_SUPER_MAGIC;
}

int cshims_sync_file_system(int descriptor)
{
    struct statfs volume;
    struct utsname kernel;
    if (fstatfs(descriptor, &volume) != 0 || uname(&kernel) != 0) return -1;
    int major = 0, minor = 0;
    sscanf(kernel.release, "%d.%d", &major, &minor);
    uint32_t type = (uint32_t)volume.f_type;
    int is_known = type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC;
    if (is_known && (major > 5 || (major == 5 && minor >= 8))) return syncfs(descriptor);
    errno = EOPNOTSUPP;
    return -1;
}

ssize_t cshims_read_cached(int descriptor, void *bytes, size_t count, off_t offset)
{
    struct iovec space = {.iov_base = bytes, .iov_len = count};
    return preadv2(descriptor, &space, 1, offset, RWF_NOWAIT);
}

int cshims_link_unnamed(int descriptor, const char *path)
{
    char source[32];
    snprintf(source, sizeof source, "/proc/self/fd/%d", descriptor);
    return linkat(AT_FDCWD, source, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0 ? 0 : errno;
}

void cshims_tune_malloc(size_t mmap_threshold, size_t trim_threshold, int arena_count)
{
    mallopt(M_MMAP_THRESHOLD, (int)mmap_threshold);
    mallopt(M_TRIM_THRESHOLD, (int)trim_threshold);
    if (arena_count > 0) mallopt(M_ARENA_MAX, arena_count);
}

void cshims_trim_malloc(void) { malloc_trim(0); }

size_t cshims_allocated_bytes(void)
{
    struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

void cshims_name_thread(const char *name) { pthread_setname_np(pthread_self(), name); }

int cshims_processor_count(void)
{
    cpu_set_t processors;
    if (sched_getaffinity(0, sizeof processors, &processors) != 0) return 1;
    int count = CPU_COUNT(&processors);
    return count > 0 ? count : 1;
}

int cshims_spawn(const char *path, char *const arguments[], int output)
{
    pid_t parent = getpid();
    pid_t child = fork();
    if (child != 0) return child > 0 ? child : -errno;
    // Only calls that are safe after fork() in a process with threads.
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(127);
    setpgid(0, 0);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGPIPE, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    signal(SIGINT, SIG_DFL);
    int input = open("/dev/null", O_RDONLY);
    dup2(input, 0);
    dup2(output, 1);
    dup2(output, 2);
    // Sockets of the parent would stay open with the child, and listening when the parent is gone.
    close_range(3, ~0U, 0);
    execv(path, arguments);
    _exit(127);
}

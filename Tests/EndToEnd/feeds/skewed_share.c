// A FUSE view of a directory, like a share whose server has another clock. As on SSHFS, the change time is the
// modification time, there are no leases, and inode numbers change: here ten times per second.
// Usage: skewed_share BACKING MOUNTPOINT SECONDS_AHEAD [full]
#define FUSE_USE_VERSION 31
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static int backing, is_full;
static long seconds_ahead;
static const char *relative(const char *path) { return path[1] ? path + 1 : "."; }
static int result(long value) { return value < 0 ? -errno : (int)value; }

static void *start(struct fuse_conn_info *connection, struct fuse_config *config) {
    config->use_ino = config->hard_remove = config->direct_io = 1;
    config->entry_timeout = config->attr_timeout = config->negative_timeout = 0;
    return NULL;
}

static int attributes(const char *path, struct stat *out, struct fuse_file_info *file) {
    if (file ? fstat(file->fh, out) : fstatat(backing, relative(path), out, AT_SYMLINK_NOFOLLOW)) return -errno;
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    out->st_ino += (ino_t)(now.tv_sec * 10 + now.tv_nsec / 100000000) << 32;
    out->st_mtim.tv_sec += seconds_ahead;
    out->st_ctim = out->st_mtim;
    return 0;
}

static int list(const char *path, void *out, fuse_fill_dir_t add, off_t offset, struct fuse_file_info *file,
                enum fuse_readdir_flags flags) {
    DIR *directory = fdopendir(openat(backing, relative(path), O_RDONLY | O_DIRECTORY));
    if (!directory) return -errno;
    for (struct dirent *entry = readdir(directory); entry; entry = readdir(directory)) {
        add(out, entry->d_name, NULL, 0, 0);
    }
    return closedir(directory);
}

static int create(const char *path, mode_t mode, struct fuse_file_info *file) {
    // That is how SSHFS reports a full disk.
    if (is_full && file->flags & O_CREAT) return -EPERM;
    int descriptor = openat(backing, relative(path), file->flags, mode);
    file->fh = descriptor;
    return descriptor < 0 ? -errno : 0;
}

static int open_file(const char *path, struct fuse_file_info *file) { return create(path, 0, file); }
static int release(const char *path, struct fuse_file_info *file) { return close(file->fh); }
static int make_directory(const char *path, mode_t mode) { return result(mkdirat(backing, relative(path), mode)); }
static int remove_file(const char *path) { return result(unlinkat(backing, relative(path), 0)); }
static int remove_directory(const char *path) { return result(unlinkat(backing, relative(path), AT_REMOVEDIR)); }

static int read_file(const char *path, char *out, size_t size, off_t at, struct fuse_file_info *file) {
    return result(pread(file->fh, out, size, at));
}

static int move(const char *from, const char *to, unsigned flags) {
    return result(renameat2(backing, relative(from), backing, relative(to), flags));
}

int main(int count, char **arguments) {
    if (count < 4) return 2;
    is_full = count > 4;
    backing = open(arguments[1], O_RDONLY | O_DIRECTORY);
    seconds_ahead = atol(arguments[3]);
    struct fuse_operations operations = {
        .init = start, .getattr = attributes, .readdir = list, .create = create, .open = open_file,
        .release = release, .read = read_file, .mkdir = make_directory, .unlink = remove_file,
        .rmdir = remove_directory, .rename = move};
    char *options[] = {arguments[0], "-f", arguments[2]};
    return fuse_main(3, options, &operations, NULL);
}

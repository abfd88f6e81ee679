// Attributes of Linux file systems that the Glibc module leaves out.
#pragma once
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

/// Requests for ioctl(2), whose macros Swift cannot import.
static inline unsigned long cfs_set_flags(void) { return FS_IOC_SETFLAGS; }
static inline unsigned long cfs_get_extended_flags(void) { return FS_IOC_FSGETXATTR; }

static inline int cfs_is_btrfs(const char *path)
{
    struct statfs volume;
    return statfs(path, &volume) == 0 && (unsigned)volume.f_type == BTRFS_SUPER_MAGIC;
}

/// Whether the file is on ext4 or XFS, where direct writes are as fast as those through the page cache.
static inline int cfs_suits_direct_writes(int descriptor)
{
    struct statfs volume;
    if (fstatfs(descriptor, &volume) != 0) return 0;
    return (unsigned)volume.f_type == EXT4_SUPER_MAGIC || (unsigned)volume.f_type == XFS_SUPER_MAGIC;
}

/// Whether a file is known to be on a file system of this machine, whose times come from this machine's clock.
static inline int cfs_is_local(int descriptor)
{
    // OpenZFS has no header.
    enum { zfs_magic = 0x2FC12FC1 };
    struct statfs volume;
    if (fstatfs(descriptor, &volume) != 0) return 0;
    switch ((unsigned)volume.f_type) {
    case EXT4_SUPER_MAGIC: case XFS_SUPER_MAGIC: case BTRFS_SUPER_MAGIC: case F2FS_SUPER_MAGIC: case TMPFS_MAGIC:
    case OVERLAYFS_SUPER_MAGIC: case MSDOS_SUPER_MAGIC: case EXFAT_SUPER_MAGIC: case zfs_magic:
        return 1;
    default:
        return 0;
    }
}

/// Whether a process has a file open or mapped for writing: 1 or 0, or -1 if a lease cannot tell. That is the case on
/// network file systems and OverlayFS, and for the file of another user. The descriptor must be open only for reading.
static inline int cfs_has_writers(int descriptor)
{
    // From <linux/fcntl.h>, which conflicts with <fcntl.h>.
    enum { set_signal = 10, set_lease = 1024 };
    if (!cfs_is_local(descriptor)) return -1;
    // A writer that arrives during the lease causes a signal. Unlike SIGIO, this one is ignored.
    if (fcntl(descriptor, set_signal, SIGURG) != 0) return -1;
    if (fcntl(descriptor, set_lease, F_RDLCK) != 0) return errno == EAGAIN ? 1 : -1;
    if (fcntl(descriptor, set_lease, F_UNLCK) != 0) return 1;
    // On OverlayFS, a mapping holds only the file of the upper layer, which the lease does not cover.
    struct statfs volume;
    return fstatfs(descriptor, &volume) == 0 && (unsigned)volume.f_type != OVERLAYFS_SUPER_MAGIC ? 0 : -1;
}

/// Renames an entry, unless the new name is taken. 0, or -1 with errno set.
static inline int cfs_rename_to_free_name(int source, const char *name, int target, const char *new_name)
{
    return (int)syscall(SYS_renameat2, source, name, target, new_name, RENAME_NOREPLACE);
}

// Attributes of Linux file systems that the Glibc module leaves out.
#pragma once
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/statfs.h>
#include <sys/xattr.h>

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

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

// Calls that glibc hides without _GNU_SOURCE, and constants Swift's importer leaves out.
#pragma once
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

/// Flags for open(2) that the Glibc module does not show.
int cshims_o_direct(void);
int cshims_o_tmpfile(void);

/// Like fstatat(2), but a network file system asks its server instead of its attribute cache.
int cshims_fresh_status(int directory, const char *path, struct stat *status, int flags);

/// When an entry was created. 0, or -1 if that is unknown. `flags` are those of fstatat(2).
int cshims_birth_time(int directory, const char *path, int flags, struct timespec *time);

/// The pages of a file are written back to its storage.
#define CSHIMS_PAGES_WRITTEN_BACK 0
/// They belong to the file of another file system, as in OverlayFS.
#define CSHIMS_PAGES_BELOW 1
/// They are never written back, as in tmpfs.
#define CSHIMS_PAGES_IN_MEMORY 2

/// One of the values above for the file system of a descriptor, or -1.
int cshims_page_cache_kind(int descriptor);

/// Starts to write all dirty pages of a file, and waits for neither them nor the journal. 0, or -1.
int cshims_start_write_back(int descriptor);

/// Whether a descriptor belongs to a Btrfs file system.
int cshims_is_on_btrfs(int descriptor);

/// memmem(3): first occurrence of `needle` in `haystack`, or NULL.
const void *cshims_memmem(
    const void *haystack, size_t haystack_count, const void *needle, size_t needle_count);

/// fallocate(2) with mode 0: reserves and zero-fills [offset, offset + count). 0, or an errno value.
int cshims_fallocate(int descriptor, off_t offset, off_t count);

/// Frees the space of [offset, offset + count), which then reads as zeros. 0, or an errno value.
int cshims_punch_hole(int descriptor, off_t offset, off_t count);

/// syncfs(2), where that is as reliable as an fsync of every file: on ext4, XFS and Btrfs, and from Linux 5.8 on, which
/// reports its errors. 0, or -1 with errno set, to EOPNOTSUPP elsewhere.
int cshims_sync_file_system(int descriptor);

/// preadv2(2) that does not wait for the disk: bytes read, or -1 where the first of them is not in memory or the
/// file system cannot tell.
ssize_t cshims_read_cached(int descriptor, void *bytes, size_t count, off_t offset);

/// linkat(2) of an unnamed file (O_TMPFILE) to `path`. 0, or an errno value.
int cshims_link_unnamed(int descriptor, const char *path);

/// Sets malloc's mmap, trim and arena thresholds so that large receive buffers are reused
/// instead of being mapped and unmapped at every read. An `arena_count` of 0 keeps the present limit.
void cshims_tune_malloc(size_t mmap_threshold, size_t trim_threshold, int arena_count);

/// Gives memory held by malloc back to the system.
void cshims_trim_malloc(void);

/// Bytes that malloc has given out and not got back.
size_t cshims_allocated_bytes(void);

/// Names the calling thread (at most 15 characters) for ps, perf and debuggers.
void cshims_name_thread(const char *name);

/// Processors this process may run on, at least 1.
int cshims_processor_count(void);

/// Starts a program that is killed when the calling thread ends, so that it cannot outlive this process.
/// It reads nothing, writes to `output`, and is no part of the terminal's group of processes. Its process
/// ID, or a negative errno value. Status 127 tells that the program could not be executed.
int cshims_spawn(const char *path, char *const arguments[], int output);

#ifndef CPROCESS_H
#define CPROCESS_H

#include <stddef.h>

/// Starts a program that is searched in PATH, with no blocked signals and the default action for SIGPIPE.
/// Unlike posix_spawnp, it can give the program a lower soft limit of open files.
///
/// `output` becomes the program's standard output, and it inherits none of `private_descriptors`.
/// Returns the process ID, or the negated errno if the program cannot be executed.
int cprocess_spawn(
    char *const arguments[], char *const environment[], int output, const int *private_descriptors,
    size_t private_count, unsigned long open_file_limit);

/// Makes this process the parent of each descendant whose own parent exits. Returns 0, or -1 and sets errno.
int cprocess_adopt_orphans(void);

#endif

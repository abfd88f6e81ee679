#define _GNU_SOURCE
#include "CProcess.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

// A handler must not run in the child, where it would act on the descriptors of the parent.
static void reset_signals(void)
{
    for (int number = 1; number < NSIG; number++) {
        struct sigaction action;
        if (sigaction(number, NULL, &action) != 0) continue;
        if (action.sa_handler != SIG_IGN || number == SIGPIPE) signal(number, SIG_DFL);
    }
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

static int set_open_file_limit(unsigned long soft_limit)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return -1;
    limit.rlim_cur = soft_limit < limit.rlim_max ? soft_limit : limit.rlim_max;
    return setrlimit(RLIMIT_NOFILE, &limit);
}

// The child sends its errno if it cannot execute the program. A successful exec closes the pipe.
static int await_exec(pid_t child, int report)
{
    int code = 0;
    while (read(report, &code, sizeof code) < 0 && errno == EINTR) {}
    if (code == 0) return child;
    while (waitpid(child, NULL, 0) < 0 && errno == EINTR) {}
    return -code;
}

int cprocess_spawn(
    char *const arguments[], char *const environment[], int output, const int *private_descriptors,
    size_t private_count, unsigned long open_file_limit)
{
    int report[2];
    if (pipe2(report, O_CLOEXEC) != 0) return -errno;
    sigset_t all, previous;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    pid_t child = fork();
    if (child == 0) {
        // Only calls that are safe after fork() in a process with threads.
        for (size_t index = 0; index < private_count; index++) fcntl(private_descriptors[index], F_SETFD, FD_CLOEXEC);
        reset_signals();
        if (dup2(output, STDOUT_FILENO) >= 0 && set_open_file_limit(open_file_limit) == 0) {
            execvpe(arguments[0], arguments, environment);
        }
        int code = errno;
        while (write(report[1], &code, sizeof code) < 0 && errno == EINTR) {}
        _exit(127);
    }
    int fork_error = errno;
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    close(report[1]);
    int result = child < 0 ? -fork_error : await_exec(child, report[0]);
    close(report[0]);
    return result;
}

int cprocess_adopt_orphans(void) { return prctl(PR_SET_CHILD_SUBREAPER, 1UL, 0UL, 0UL, 0UL); }

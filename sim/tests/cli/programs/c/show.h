// Shared by the programs that must print the same on Linux and in the storm.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <linux/futex.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/shm.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/times.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

// Prints an expression with its value, or with its error.
#define S(...) show(#__VA_ARGS__, (long)(__VA_ARGS__))
// The same for exactly this system call, whichever the C library would choose.
#define R(name, ...) show(#name "(" #__VA_ARGS__ ")", syscall(SYS_##name, ##__VA_ARGS__))
// Only whether it succeeds, because its value describes the machine.
#define OK(name, ...) show(#name "(" #__VA_ARGS__ ")", syscall(SYS_##name, ##__VA_ARGS__) < 0 ? -1 : 0)
#define MS(ms) (&(struct timespec){0, (ms) * 1000000L})
#define NONE 0L

static char text[1 << 16];

static long show(const char *what, long value) {
    value == -1 ? printf("%s: %s\n", what, strerror(errno)) : printf("%s = %ld\n", what, value);
    return value;
}

// Prints what the last call has read.
static void got(long len) {
    for (long at = 0; at < len; at++) putchar(text[at] ? text[at] : '.');
    puts("<");
}

// Waits for an event, and returns all that a descriptor is ready for.
static int ready(int fd, int awaited) {
    struct pollfd one = {fd, awaited};
    poll(&one, 1, awaited ? 10000 : 0);
    one.events = POLLIN | POLLOUT | POLLRDHUP;
    return poll(&one, 1, 0), one.revents;
}

static pthread_t start(void *(*work)(void *), long argument) {
    pthread_t thread;
    return pthread_create(&thread, 0, work, (void *)argument), thread;
}

// Closes inherited descriptors. The storm starts a program again after its end, and that start has nothing to show.
static void begin(void) {
    for (int fd = 3; fd < 64; fd++) close(fd);
    if (mkdir("once", 0700) || chdir("once")) exit(0);
}

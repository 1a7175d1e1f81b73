// Threads, futexes, signals, and the calls about the machine.
#include "show.h"

static pthread_mutex_t mutex;
static int sum, word, other, ends[2];
static volatile int handled, handler_thread;

static void *add(void *result) {
    for (int n = 0; n < 20; n++) {
        pthread_mutex_lock(&mutex);
        int before = sum;
        syscall(SYS_sched_yield), sum = before + 1, pthread_mutex_unlock(&mutex);
    }
    return result;
}

static void *wait_for_word(void *unused) { return (void *)syscall(SYS_futex, &word, FUTEX_WAIT, 0, NONE); }

static long join(pthread_t thread) {
    void *result;
    return pthread_join(thread, &result), (long)result;
}

static void futexes(void) {
    pthread_t one = start(add, 1), two = start(add, 2), waiter = start(wait_for_word, 0);
    S(join(one)), S(join(two)), S(sum), S(syscall(SYS_gettid) == syscall(SYS_getpid));
    R(futex, &other, FUTEX_WAIT, 1, NONE), R(futex, &other, FUTEX_WAIT_PRIVATE, 0, MS(2)), R(futex, text + 1, FUTEX_WAKE, 1);
    R(futex, &other, FUTEX_WAIT_BITSET, 0, MS(0), NONE, 1), R(futex, &other, FUTEX_WAKE_BITSET, 1, NONE, NONE, 0);
    R(futex, &word, FUTEX_CMP_REQUEUE, 0, 1L, &other, 5);
    while (!syscall(SYS_futex, &word, FUTEX_CMP_REQUEUE, 0, 1L, &other, 0)) usleep(1000);
    R(futex, &word, FUTEX_WAKE, 9), R(futex, &other, FUTEX_WAKE, 9), S(join(waiter));
}

static void count(int signal) { handled++, handler_thread = gettid(); }
static void feed(int signal) { write(ends[1], "x", 1); }
static void on(int signal, void (*handler)(int), int flags) { sigaction(signal, &(struct sigaction){.sa_handler = handler, .sa_flags = flags}, 0); }
static void every(long us) { syscall(SYS_setitimer, ITIMER_REAL, &(struct itimerval){{0, us}, {0, us}}, NONE); }

static void *await_handler(void *unused) {
    while (handler_thread != gettid()) usleep(1000);
    return 0;
}

static void signals(void) {
    long set = 1L << (SIGUSR1 - 1);
    on(SIGUSR1, count, 0), R(kill, getpid(), SIGUSR1), R(tkill, gettid(), SIGUSR1), R(tgkill, getpid(), gettid(), SIGWINCH), S(handled);
    S(kill(getpid(), 99)), S(kill(getpid(), 0));
    R(rt_sigprocmask, SIG_BLOCK, &set, NONE, 8L), raise(SIGUSR1), raise(SIGUSR1), S(handled);
    R(rt_sigpending, text, 8L), S(*(long *)text);
    R(rt_sigtimedwait, &set, NONE, NONE, 8L), R(rt_sigtimedwait, &set, NONE, MS(1), 8L), raise(SIGUSR1);
    syscall(SYS_rt_sigprocmask, SIG_UNBLOCK, &set, NONE, 8L), S(handled);
    pthread_t waiter = start(await_handler, 0);
    pthread_kill(waiter, SIGUSR1), S(join(waiter));
    pipe(ends), close(ends[0]), on(SIGPIPE, count, 0), S(write(ends[1], "x", 1)), S(handled);
    struct timespec left = {950, 0};
    pipe(ends), on(SIGALRM, count, 0), every(5000), S(read(ends[0], text, 1)), R(pause), S(nanosleep(&left, &left)), S(left.tv_sec / 100);
    on(SIGALRM, feed, SA_RESTART), S(read(ends[0], text, 1)), S(poll(0, 0, -1)), every(0);
    R(alarm, 950), R(getitimer, ITIMER_REAL, text), S(alarm(0) / 100);
}

static void machine(void) {
    R(getrandom, text, 9L, 0), R(uname, text), puts(text), R(sched_getaffinity, 0, 1L, text), R(wait4, -1, NONE, 0, NONE);
    R(prctl, PR_SET_NAME, "named"), prctl(PR_GET_NAME, text), puts(text), R(waitid, P_ALL, 0, text, WEXITED, NONE);
    OK(getppid), OK(getpgrp), OK(getpgid, 0), OK(getsid, 0), OK(getuid), OK(geteuid), OK(getgid), OK(getegid), OK(getgroups, 0, NONE);
    OK(getcpu, text, NONE, NONE), OK(sched_getparam, 0, text), OK(sched_getscheduler, 0), OK(getpriority, 0, 0), OK(setpriority, 0, 0, 19);
    R(sched_get_priority_min, 0), R(sched_get_priority_max, 0), OK(getrusage, 0, text), OK(times, text), OK(sysinfo, text);
    R(munlock, text, 1L), R(munlockall);
    struct rlimit limit = {9, 8};
    R(setrlimit, RLIMIT_NOFILE, &limit), R(prlimit64, 0, RLIMIT_NOFILE, &(struct rlimit){8, 9}, NONE), R(getrlimit, RLIMIT_NOFILE, &limit);
    S(limit.rlim_max), S(dup(0)), S(pipe(ends)), S(dup(0)), S(dup(0)), S(dup2(0, 8));
}

int main(void) { begin(), futexes(), signals(), machine(); }

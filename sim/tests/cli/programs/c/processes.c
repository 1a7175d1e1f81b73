// Processes, and all that they share. Only one of them prints at a time.
#include "show.h"

// Starts a child that does this, and exits with its value.
#define CHILD(...) ((child = fork()) ? 0 : (_exit((__VA_ARGS__)), 0))
#define RANGE(kind) (&(struct flock){kind, SEEK_SET, 0, 1})

static pid_t child;

static int ended(int options) {
    int status;
    return waitpid(child, &status, options) == child ? status : -1;
}

static void forks(void) {
    int file = open("f", O_RDWR | O_CREAT, 0600), ends[2], own = getpid();
    siginfo_t info;
    S(wait(NULL)), CHILD(write(file, "abc", 3) + (getppid() == own));
    S(waitid(P_ALL, 0, &info, WEXITED | WNOWAIT)), S(info.si_status), S(kill(child, 0)), S(ended(0)), S(kill(child, 0));
    S(lseek(file, 0, SEEK_CUR)), S(fcntl(file, F_SETLK, RANGE(F_WRLCK))), S(flock(file, LOCK_EX));
    CHILD(S(fcntl(file, F_SETLK, RANGE(F_RDLCK))), S(flock(file, LOCK_EX)), S(flock(open("f", 0), LOCK_SH | LOCK_NB))), S(ended(0));
    CHILD(fcntl(file, F_SETLKW, RANGE(F_WRLCK))), close(open("f", O_RDONLY)), S(ended(0)), S(fcntl(file, F_SETLK, RANGE(F_WRLCK)));

    pipe(ends), CHILD(close(ends[1]), read(ends[0], text, 1)), S(waitpid(-1, NULL, WNOHANG)), close(ends[1]), S(ended(0));
    CHILD(({ for (;;) rename("f", "g"), rename("g", "f"); 0; })), usleep(5000), kill(child, SIGKILL), S(ended(0));
    S(unlink("f") + unlink("g") + 1), signal(SIGCHLD, SIG_IGN), CHILD(0), S(wait(NULL)), signal(SIGCHLD, SIG_DFL);
}

static void programs(char *own) {
    int script = creat("script", 0700), copy = creat("copy", 0700), plain = creat("plain", 0600);
    dprintf(script, "#!/bin/sh -e\necho \"$0 $1 $A\" | tr a-z A-Z; exit 3\n"), close(script);
    sendfile(copy, open(own, O_RDONLY), NULL, 1 << 20), close(copy), close(plain);
    S(execl("no", "no", NULL)), S(execl("plain", "plain", NULL)), chmod("plain", 0700), S(execl("plain", "plain", NULL));
    S(posix_spawn(&child, "no", NULL, NULL, (char *[]){"no", NULL}, NULL));
    posix_spawn(&child, "./script", NULL, NULL, (char *[]){"x", "one", NULL}, (char *[]){"A=b", NULL}), S(ended(0));
    dup3(0, 50, O_CLOEXEC), dup2(0, 51), signal(SIGHUP, SIG_IGN), CHILD(execl("copy", "copy", "again", NULL)), S(ended(0));
    S(system("cd /usr/bin && pwd && echo $(echo inner >/dev/stdout)")), got(fread(text, 1, 9, popen("printf ab", "r"))), wait(NULL);

    static volatile int shared;
    if (!(child = vfork())) shared = 7, _exit(0);
    S(shared), S(ended(0));
}

static void tell(int number, siginfo_t *info, void *context) { S(number), S(info->si_signo), S(info->si_code), S(info->si_int); }
static void *wait_for_ever(void *unused) { for (;;) pause(); }

static void signals(void) {
    int ends[2];
    pipe(ends), CHILD(pause()), sprintf(text, "/proc/%d/comm", child), got(read(open(text, O_RDONLY), text, 4));
    S(fcntl(ends[0], F_SETOWN, child)), S(ioctl(ends[0], FIOASYNC, &(int){1})), write(ends[1], "x", 1), S(ended(0));
    CHILD(signal(SIGXFSZ, SIG_IGN), setrlimit(RLIMIT_FSIZE, &(struct rlimit){2, 2}), write(creat("f", 0600), "abc", 3)), S(ended(0));
    CHILD(pause()), S(setpgid(child, 0)), S(getpgid(child) == child), S(kill(child, SIGSTOP)), S(ended(WUNTRACED));
    S(kill(child, SIGCONT)), S(ended(WCONTINUED)), S(kill(-child, SIGTERM)), S(ended(0));
    CHILD(S(setsid() == getpid()), S(setsid()), S(setpgid(0, getppid()))), S(ended(0));

    sigset_t all, none, after;
    struct sigaction action = {.sa_sigaction = tell, .sa_flags = SA_SIGINFO};
    struct signalfd_siginfo info;
    sigfillset(&all), sigemptyset(&none), sigprocmask(SIG_SETMASK, &all, NULL), sigaction(40, &action, NULL), sigaction(SIGUSR1, &action, NULL);
    int fd = signalfd(-1, &all, 0);
    CHILD(5), S(ready(fd, POLLIN)), S(read(fd, &info, sizeof info)), S(info.ssi_signo), S(info.ssi_status), S(ended(0));
    CHILD(kill(getppid(), SIGUSR1)), S(ppoll(NULL, 0, NULL, &none)), S(ended(0));
    for (int value = 1; value < 3; value++) sigqueue(getpid(), 40, (union sigval){value});
    S(sigsuspend(&none)), sigprocmask(SIG_SETMASK, &none, &after), S(sigismember(&after, 40)), S(sigismember(&after, SIGSTKFLT));

    pthread_t thread = start(wait_for_ever, 0);
    usleep(1000), S(pthread_cancel(thread)), S(pthread_join(thread, NULL));
}

static void memory(void) {
    pthread_mutex_t *mutex = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t kind = {};
    pthread_mutexattr_setpshared(&kind, 1), pthread_mutexattr_setrobust(&kind, 1), pthread_mutex_init(mutex, &kind);
    pthread_mutex_lock(mutex), CHILD(pthread_mutex_lock(mutex)), usleep(5000), pthread_mutex_unlock(mutex), S(ended(0));
    S(pthread_mutex_lock(mutex) == EOWNERDEAD);

    struct shmid_ds about;
    int id = shmget(IPC_PRIVATE, 100, 0600);
    char *segment = shmat(id, NULL, 0);
    S(shmctl(id, IPC_RMID, NULL)), CHILD(strcpy(shmat(id, NULL, 0), "shared"), shmctl(id, IPC_STAT, &about), about.shm_nattch);
    S(ended(0)), puts(segment), S(shmdt(segment)), S(shmctl(id, IPC_STAT, &about));
}

int main(int count, char **words) {
    setlinebuf(stdout);
    if (count > 1) return S(fcntl(50, F_GETFD)), S(fcntl(51, F_GETFD)), S(raise(SIGHUP));
    char *own = realpath(words[0], NULL);
    begin(), forks(), programs(own), signals(), memory();
}

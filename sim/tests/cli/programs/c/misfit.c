// Does one thing that ends a run, as its argument says.
#include "show.h"
#include <linux/filter.h>
#include <linux/seccomp.h>

#define IF(name) if (!strcmp(words[1], name))

// Runs a command as a container would that forbids tracing.
static int without_ptrace(char **command) {
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_ABS, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_ptrace, 0, 1),
        BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
    };
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){4, code});
    return execv(command[0], command);
}

static _Atomic int turns;

static void *take_turns(void *debug) {
    for (int n = 0; n < 40; n++, usleep(1000)) text[turns++] = 'a' + (gettid() == getpid()), debug && puts(debug);
    return NULL;
}

static void race(char *debug) {
    pthread_t other = start(take_turns, 0);
    take_turns(debug), pthread_join(other, NULL), printf("order=%s\n", text);
}

// It stands in for `std::random_device`, and would crash if the storm did not replace it.
unsigned _ZNSt13random_device9_M_getvalEv(void) { return puts("real"), puts("randomness"), raise(SIGILL); }

int main(int count, char **words) {
    IF("without-ptrace") return without_ptrace(words + 2);
    IF("race") race(words[2]);
    IF("random") _ZNSt13random_device9_M_getvalEv();
    IF("forks") while (fork()) {}
    IF("x32") syscall(0x40000000 | SYS_getpid);
    IF("option") if (getsockopt(socket(AF_INET, SOCK_STREAM, 0), IPPROTO_TCP, TCP_INFO, text, &(socklen_t){9}) && count > 2) abort();
    IF("io_uring") syscall(SYS_io_uring_setup, 1, text);
    IF("udp") puts("last words"), write(socket(AF_INET, SOCK_DGRAM, 0), "x", 1);
    IF("mapping") pwrite(creat("a", 0600), "x", 1, 300 << 20), mmap(0, 1, PROT_READ, MAP_SHARED, open("a", O_RDONLY), 0);
    IF("flag") open("a", O_ASYNC);
    IF("loop") for (;;) {}
    IF("output") for (;;) puts("again");
    IF("crash") *(volatile int *)8 = 0;
    IF("abort") abort();
    IF("print") for (int at = 2; at < count; at++) puts(words[at]);
    IF("say") return puts(words[2]), puts(words[3]), 0;
    IF("open") return open(words[2], O_RDONLY) < 0;
    IF("clock") for (long before = 0;; before = time(0), sleep(1)) if (time(0) < before) puts("squall: fail the time has gone back");
    return pause();
}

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

int main(int count, char **words) {
    IF("without-ptrace") return without_ptrace(words + 2);
    IF("fork") fork();
    IF("io_uring") syscall(SYS_io_uring_setup, 1, text);
    IF("udp") write(socket(AF_INET, SOCK_DGRAM, 0), "x", 1);
    IF("mapping") mmap(0, 1, PROT_WRITE, MAP_SHARED, open("a", O_RDWR | O_CREAT, 0600), 0);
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

// Sets a mark for each fault that it notices. `witness HOST` is a client that sends a pattern, which the server checks.
#include "show.h"

#define MARK(name) puts("squall: mark " name)

static void stop(int signal) { write(1, "squall: mark signal\n", 20), _exit(3); }

static void *check(void *client) {
    static __thread unsigned char part[50000];
    long all = 0;
    for (long len; (len = read((long)client, part, sizeof part)) > 0; usleep(20000))
        for (long at = 0; at < len; at++)
            if (part[at] != all++ % 251) puts("squall: fail a wrong byte"), exit(1);
    return send((long)client, &all, 8, MSG_NOSIGNAL), close((long)client), NULL;
}

static void *fill(void *unused) {
    for (int file = creat("filled", 0600);; usleep(50000)) {
        long written = write(file, text, 1000);
        if (written < 1000) written > 0 ? MARK("short") : errno == ENOSPC ? MARK("full") : MARK("broken");
    }
}

static int pour(int server) {
    static unsigned char pattern[700000];
    long all;
    for (long at = 0; at < sizeof pattern; at++) pattern[at] = at % 251;
    if (write(server, pattern, sizeof pattern) < sizeof pattern || shutdown(server, SHUT_WR)) return 1;
    if (recv(server, &all, 8, MSG_WAITALL) != 8) return 1;
    return all == sizeof pattern ? MARK("whole") : puts("squall: fail lost bytes"), 0;
}

int main(int count, char **words) {
    struct addrinfo *address;
    int own = socket(AF_INET, SOCK_STREAM, 0);
    getaddrinfo(count > 1 ? words[1] : "0.0.0.0", "80", &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &address);
    if (count > 1) return connect(own, address->ai_addr, address->ai_addrlen) ? MARK("refused"), 1 : pour(own);
    signal(SIGTERM, stop), signal(SIGINT, stop), start(fill, 0);
    bind(own, address->ai_addr, address->ai_addrlen), listen(own, 9);
    for (;;) start(check, accept(own, NULL, NULL));
}

// A durable register and its client, with the mistakes of a set-up. `idle` and `exit CODE` print their further arguments.
#include "show.h"
#include <arpa/inet.h>
#include <signal.h>

#define HAS(name) (count > 2 && !strcmp(words[2], name))

static struct sockaddr_in address(const char *ip) {
    return (struct sockaddr_in){AF_INET, htons(7000), {inet_addr(ip)}};
}

static void stop(int signal) { abort(); }
static void crash(int signal) { *(volatile int *)8 = 0; }

static int serve(int count, char **words) {
    struct sockaddr_in own = address(HAS("localhost") ? "127.0.0.1" : "0.0.0.0");
    int file = open("value", O_RDWR | O_CREAT, 0600), listener = socket(AF_INET, SOCK_STREAM, 0), value;
    if (HAS("aborts") || HAS("crashes")) signal(SIGTERM, HAS("aborts") ? stop : crash);
    if (HAS("once") && read(file, &value, 4) > 0) pause();
    if (bind(listener, (void *)&own, sizeof own) || listen(listener, 8)) return 1;
    puts("serving");

    for (int peer; (peer = accept(listener, 0, 0)) >= 0; close(peer)) {
        if (read(peer, &value, 4) != 4) continue;
        if (value ? pwrite(file, &value, 4, 0) != 4 || fsync(file) : pread(file, &value, 4, 0) < 0) break;
        if (HAS("wrong")) value = -1;
        send(peer, &value, 4, MSG_NOSIGNAL);
    }
    if (HAS("aborts")) abort();
    return HAS("crashes") ? *(volatile int *)8 : 1;
}

static int ask(int count, char **words) {
    struct sockaddr_in server = address("127.1.0.1");
    const char *line = HAS("silent") ? "" : "INFO client: {\"type\":\"%s\",\"f\":\"%s\",\"value\":%d}\n";
    for (int turn = 1, peer;; turn++, close(peer), usleep(200000)) {
        if (connect(peer = socket(AF_INET, SOCK_STREAM, 0), (void *)&server, sizeof server)) {
            if (count > 3) return 0;
            continue;
        }
        int sent = turn % 2 || HAS("writes") ? turn : 0, value = 0;
        printf(line, "invoke", sent ? "write" : "read", sent);
        int is_ok = send(peer, &sent, 4, MSG_NOSIGNAL) == 4 && read(peer, &value, 4) == 4;
        printf(line, is_ok ? "ok" : "info", sent ? "write" : "read", sent ? sent : value);
    }
}

int main(int count, char **words) {
    if (!strcmp(words[1], "serve")) return serve(count, words);
    if (!strcmp(words[1], "ask")) return ask(count, words);
    int exits = !strcmp(words[1], "exit");
    for (int at = 2 + exits; at < count; at++) puts(words[at]);
    return exits ? atoi(words[2]) : pause();
}

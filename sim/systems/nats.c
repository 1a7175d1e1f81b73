// A client of JetStream for `--model counter`: `nats IP`. Each message adds 1, and its sequence number is the new sum.
#include "client.h"

static long inbox;

static char *ask(const char *subject, const char *text) {
    char reply[50];
    sprintf(reply, "in.%ld.%ld ", inbox, below(1000000000));
    dprintf(server, "PUB %s %s%zu\r\n%s\r\n", subject, reply, strlen(text), text);
    do {
        if (!strcmp(next_line(), "PING")) dprintf(server, "PONG\r\n");
        if (!strncmp(line, "MSG ", 4)) next_bytes(atoi(strrchr(line, ' ')) + 2);
    } while (!strstr(line, reply));
    if (strstr(body, "\"error\"")) quit(body);
    return body;
}

int main(int count, char **words) {
    dial(words[1], PORT);
    dprintf(server, "CONNECT {\"verbose\":false}\r\nSUB in.%ld.* 1\r\n", inbox = below(1000000000));
    if (access("created", F_OK)) {
        ask("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[\"k\"],\"storage\":\"file\",\"num_replicas\":3}");
        fopen("created", "w");
    }
    for (;; usleep(below(200000))) {
        puts("{\"type\":\"invoke\",\"f\":\"add\",\"value\":1}");
        printf("{\"type\":\"ok\",\"f\":\"add\",\"value\":%ld}\n", atol(strstr(ask("k", "x"), "\"seq\":") + 6));
    }
}

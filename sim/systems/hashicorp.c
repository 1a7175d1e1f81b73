// A client of hashicorp.go: `hashicorp ADDRESS...`. A follower closes the connection before its greeting.
#include "client.h"

static void put(int key, long value) {
    dprintf(server, "%d %ld\n", key, value);
    next_line();
}

static long get(int key) {
    put(key, 0);
    return atol(line);
}

int main(int count, char **words) {
    do dial(strtok(words[1 + below(count - 1)], ":"), PORT);
    while (getc(answers) == EOF && !fclose(answers));
    work(get, put);
}

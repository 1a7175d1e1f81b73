// A client of etcd's JSON gateway: `etcd IP`. Digits in groups of four are valid base64, so nothing is encoded.
#include "client.h"

static char json[100];

static char *post(const char *path) {
    dprintf(server, "POST /v3/kv/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %zu\r\n\r\n%s", path, strlen(json), json);
    if (!strstr(next_line(), " 200 ")) quit(line);
    int len = 0;
    while (*next_line()) sscanf(line, "Content-Length: %d", &len);
    if (!len) quit("no length");
    return next_bytes(len);
}

static long get(int key) {
    sprintf(json, "{\"key\":\"%04d\"}", key);
    char *field = strstr(post("range"), "\"value\":\"");
    return field ? atol(field + 9) : 0;
}

static void put(int key, long value) {
    sprintf(json, "{\"key\":\"%04d\",\"value\":\"%012ld\"}", key, value);
    post("put");
}

int main(int count, char **words) {
    dial(words[1], PORT);
    work(get, put);
}

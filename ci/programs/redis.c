// A client of Redis that counts, and prints its operations: `redis IP`.
#include <arpa/inet.h>
#include <stdio.h>
#include <unistd.h>

int main(int count, char **words) {
    struct sockaddr_in address = {AF_INET, htons(6379), {inet_addr(words[1])}};
    int server = socket(AF_INET, SOCK_STREAM, 0), sum;
    FILE *answers = fdopen(server, "r");
    if (connect(server, (struct sockaddr *)&address, sizeof address)) return 1;
    for (;; usleep(20000)) {
        alarm(1), puts("{\"type\":\"invoke\",\"f\":\"add\",\"value\":1}");
        if (dprintf(server, "INCR k\r\n") < 0 || fscanf(answers, " :%d", &sum) != 1 || getc(answers) != '\r') return 1;
        printf("{\"type\":\"ok\",\"f\":\"add\",\"value\":%d}\n", sum);
    }
}

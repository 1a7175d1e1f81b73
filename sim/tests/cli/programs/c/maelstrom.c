// A node of Maelstrom that keeps its values to itself, in memory. With an argument, its echo is wrong.
#include "show.h"

static long values[99];

static long after(const char *start) { return strstr(text, start) ? atol(strstr(text, start) + strlen(start)) : 0; }

int main(int count, char **words) {
    while (fgets(text, sizeof text, stdin)) {
        long *value = &values[after("key\":")];
        printf("{\"src\":\"n\",\"dest\":\"c%ld\",\"body\":{\"in_reply_to\":%ld,\"type\":", after("src\":\"c"), after("msg_id\":"));
        if (strstr(text, "init")) puts("\"init_ok\"}}");
        else if (strstr(text, "echo")) printf("\"echo_ok\",\"echo\":\"text %ld\"}}\n", after("text ") * count);
        else if (strstr(text, "write")) *value = after("value\":"), puts("\"write_ok\"}}");
        else if (!*value) puts("\"error\",\"code\":20}}");
        else if (strstr(text, "read")) printf("\"read_ok\",\"value\":%ld}}\n", *value);
        else if (*value == after("from\":")) *value = after("to\":"), puts("\"cas_ok\"}}");
        else puts("\"error\",\"code\":22}}");
    }
}

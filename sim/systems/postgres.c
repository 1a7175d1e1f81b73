// A client of PostgreSQL: `postgres IP`.
#include "client.h"
#include <postgresql/libpq-fe.h>

static PGconn *connection;

static long execute(const char *statement) {
    alarm(3);
    PGresult *result = PQexec(connection, statement);
    int status = PQresultStatus(result);
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) quit(PQerrorMessage(connection));
    return PQntuples(result) ? atol(PQgetvalue(result, 0, 0)) : 0;
}

static long get(int key) {
    sprintf(line, "select v from kv where k = %d", key);
    return execute(line);
}

static void put(int key, long value) {
    sprintf(line, "insert into kv values (%d, %ld) on conflict (k) do update set v = excluded.v", key, value);
    execute(line);
}

int main(int count, char **words) {
    sprintf(line, "host=%s port=%d dbname=postgres sslmode=disable gssencmode=disable", words[1], PORT);
    alarm(3);
    while (PQstatus(connection = PQconnectdb(line)) != CONNECTION_OK) PQfinish(connection), usleep(200000);
    execute("create table if not exists kv (k int primary key, v bigint)");
    work(get, put);
}

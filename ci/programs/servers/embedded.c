// One program on an embedded store, with synced writes. Build it with -Dsqlite3_store, or with the same for another library.
#include <client.h>

// Long values make the stores split pages and compact files.
static long record[1000];

#if defined sqlite3_store
#include <sqlite3.h>

static sqlite3 *db;

static int keep(void *unused, int count, char **values, char **names) {
    record[0] = atol(values[0]);
    return 0;
}

static long execute(const char *statement) {
    record[0] = 0;
    if (sqlite3_exec(db, statement, keep, NULL, NULL)) quit(sqlite3_errmsg(db));
    return record[0];
}

static void open_store(const char *unused) {
    sqlite3_open("db", &db);
    execute("pragma journal_mode = wal; pragma wal_autocheckpoint = 50; create table if not exists kv (k primary key, v, rest)");
}

static long get(int key) {
    sprintf(line, "select v from kv where k = %d", key);
    return execute(line);
}

static void put(int key, long value) {
    sprintf(line, "replace into kv values (%d, %ld, randomblob(%zu))", key, value, sizeof record);
    execute(line);
}

#elif defined lmdb_store
#include <lmdb.h>

static MDB_env *db;

static void must(int error) {
    if (error && error != MDB_NOTFOUND) quit(mdb_strerror(error));
}

// With an argument, it writes through its mapping.
static void open_store(const char *argument) {
    must(mdb_env_create(&db));
    must(mdb_env_open(db, ".", argument ? MDB_WRITEMAP : 0, 0600));
}

static long exchange(int key, long value) {
    MDB_txn *transaction;
    MDB_dbi table;
    MDB_val name = {sizeof key, &key}, data = {sizeof record, record};
    record[0] = value;
    must(mdb_txn_begin(db, NULL, 0, &transaction));
    must(mdb_dbi_open(transaction, NULL, 0, &table));
    must(value ? mdb_put(transaction, table, &name, &data, 0) : mdb_get(transaction, table, &name, &data));
    memcpy(&value, data.mv_data, sizeof value);
    must(mdb_txn_commit(transaction));
    return value;
}

static long get(int key) { return exchange(key, 0); }
static void put(int key, long value) { exchange(key, value); }

#else
#ifdef leveldb_store
#include <leveldb/c.h>
#define DB(name) leveldb_##name
#else
#include <rocksdb/c.h>
#define DB(name) rocksdb_##name
#endif

static DB(t) *db;
static char *error;

static void open_store(const char *unused) {
    DB(options_t) *options = DB(options_create)();
    DB(options_set_create_if_missing)(options, 1);
    DB(options_set_write_buffer_size)(options, 65536);
    db = DB(open)(options, ".", &error);
    if (error) quit(error);
}

static long get(int key) {
    char *found = DB(get)(db, DB(readoptions_create)(), (char *)&key, sizeof key, &(size_t){0}, &error);
    if (error) quit(error);
    return found ? *(long *)found : 0;
}

static void put(int key, long value) {
    DB(writeoptions_t) *options = DB(writeoptions_create)();
    DB(writeoptions_set_sync)(options, 1);
    record[0] = value;
    DB(put)(db, options, (char *)&key, sizeof key, (char *)record, sizeof record, &error);
    if (error) quit(error);
}
#endif

int main(int count, char **words) {
    open_store(words[1]);
    work(get, put);
}

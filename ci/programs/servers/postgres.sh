#!/bin/sh -e
# Starts PostgreSQL with these options. The folder gets its name only once it is whole.
PATH="$(printf '%s:' /usr/lib/postgresql/*/bin)$PATH"
if [ ! -d data ]; then
    rm -rf new
    initdb --pgdata new --auth trust --no-locale
    echo 'host all all all trust' >>new/pg_hba.conf
    sync new/pg_hba.conf && mv new data && sync .
fi
exec postgres -D data -h 0.0.0.0 -p 7000 -k /tmp "$@"

#!/bin/sh -e
# A client of counter.py: `curl.sh URL`.
while sleep 0.3; do
    echo '{"type":"invoke","f":"add","value":1}'
    sum=$(curl --silent --show-error --fail --max-time 2 --data '' "$1")
    echo "{\"type\":\"ok\",\"f\":\"add\",\"value\":${sum:?}}"
done

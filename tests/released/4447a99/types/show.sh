#!/bin/bash
# Prints everything that the recorded cluster holds:
#   show.sh RASPUTIN ENDPOINTS ETCD_ENDPOINT [restored]
# A restored backup has new versions and no history, so "restored" leaves those out.
set -euo pipefail
program=$1 endpoints=$2 etcd=$3 restored=${4:-}
r() { "$program" --endpoints "$endpoints" --timeout 60s "$@"; }
pick() { python3 -c 'import json,sys
for line in sys.stdin:
    row = json.loads(line)
    print(json.dumps({k: row[k] for k in sys.argv[1:] if k in row}, sort_keys=True))' "$@"; }
version=version; [ -z "$restored" ] || version=none
for collection in default accounts fast; do
  echo "kv $collection $(r kv export --collection $collection |
    pick key key_base64 value value_base64 $version | sha256sum)"
done
echo "log $(r log read orders --collection events --output json |
  pick partition offset time_ms key value | sort | sha256sum)"
r log describe orders --collection events | awk '$1 == "billing" {print "group", $1, $2, $3}'
for name in empty 'docs/read me.txt' large; do
  echo "object $name $(r object get "$name" --collection files | sha256sum)"
done
r object stat 'docs/read me.txt' --collection files |
  grep -E '^(size|crc32c|type|meta) ' | tr -s ' '
r metrics query rtt --from 2027-01-01T00:00:00Z --to 2027-02-01T00:00:00Z --by zone \
  --quantile 0.5,0.99 | awk '{print $1, $2, $3, $4, $5}'
for metric in seconds requests latency node_load relayed twins; do
  r metrics query $metric --from 2027-01-01T00:00:00Z --to 2027-02-01T00:00:00Z --quantile 0.5 \
    2>/dev/null | awk -v m=$metric 'NR == 2 {print m, $1, $2, $5, $6}'
done
echo "keyspace $(etcdctl --endpoints "$etcd" --user app:sample get --prefix /app/ -w fields |
  grep -E '^"(Key|Value|Version|CreateRevision|ModRevision)"' | sha256sum)"
[ -n "$restored" ] || echo "keyspace, old and leased" \
  "$(etcdctl --endpoints "$etcd" --user app:sample get /app/1 --rev 5 --print-value-only)" \
  "$(etcdctl --endpoints "$etcd" --user root:sample get /leased --print-value-only)"
[ -n "$restored" ] || echo "history" \
  "$(r kv scan --collection accounts --at "$(cat "$(dirname "$0")/snapshot.txt")" | sha256sum)"
[ -n "$restored" ] || echo "setting $(r cluster settings |
  awk '$1 == "store-dead-after-seconds" {print $2}')"

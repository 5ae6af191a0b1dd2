#!/bin/bash
# Usage: make.sh ETCD VERSION
#
# Runs the program ETCD on loopback, fills it with `etcdctl`, and stores its snapshot as
# VERSION.snapshot.gz and its own database as VERSION.db.gz. snapshot_reader_test.cc describes the
# contents. The files here come from etcd 3.4.23, 3.5.37, 3.6.18 and 3.7.4.
set -euo pipefail

data=$(mktemp -d)
"$1" --data-dir "$data/etcd" --bcrypt-cost 4 --logger zap --log-level error &
etcd=$!
trap 'kill $etcd 2>/dev/null || true; rm -r "$data"' EXIT
until etcdctl endpoint health; do sleep 0.2; done

kept=$(etcdctl lease grant 3600 | cut -d ' ' -f 2)
ended=$(etcdctl lease grant 600 | cut -d ' ' -f 2)
etcdctl put twice old
etcdctl put twice new
etcdctl put compacted value
etcdctl del compacted
etcdctl compact --physical 5
etcdctl put leased value --lease "$kept"
etcdctl put freed value --lease "$ended"
etcdctl put freed free
etcdctl put expired value --lease "$ended"
etcdctl lease revoke "$ended"
etcdctl put large "$(printf '%020000d' 0)"
{ echo; for i in $(seq 100 219); do echo "put many/$i value"; done; echo; echo; } | etcdctl txn
etcdctl del many/200 many/220
etcdctl put many/200 again
etcdctl del many/100
etcdctl role add reader
etcdctl role grant-permission reader read many/ --prefix
etcdctl user add root:secret
etcdctl user add guest --no-password
etcdctl user grant-role guest reader
etcdctl auth enable
etcdctl --user root:secret snapshot save "$data/snapshot"
kill $etcd
wait $etcd || true
gzip -9n <"$data/snapshot" >"$2.snapshot.gz"
gzip -9n <"$data/etcd/member/snap/db" >"$2.db.gz"

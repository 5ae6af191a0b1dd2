#!/bin/bash
# Measures every figure of docs/reference/performance.md. It needs root and an idle machine.
#
#   tests/bench/figures.sh [PART...]
#
# The parts are keys, secret, latency, transactions, etcd, growth, collections, series, backups,
# zones, overload, failover and partitions. Without one, all run. The script first builds Rasputin
# and the other systems, unless RASPUTIN_BIN names a folder like bazel-bin with Rasputin's programs.
# Each part leaves its tables in _rasputin_bench/figures/PART.md. It exits with 1 if a part failed.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
cd "$(dirname "$self")/../.."

all=(keys secret latency transactions etcd growth collections series backups zones overload
  failover partitions)
for part in "$@"; do
  [[ " ${all[*]} " != *" $part "* ]] || continue
  sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"
  [[ "$part" != -h && "$part" != --help ]] || exit 0
  exit 2
done
[[ $# -gt 0 ]] || set -- "${all[@]}"

source third_party/test_tools.sh
python=("$RASPUTIN_TEST_PYTHON" -B)
programs="$(realpath -m "${RASPUTIN_BIN:-bazel-bin}")"
folder="$PWD/_rasputin_bench/figures"

compare() {  # SECTIONS ROUNDS OPTION...
  tests/bench/compare_etcd.sh --programs "$programs" --folder "$folder" --seconds 10 \
    --sections "$1" --rounds "$2" "${@:3}"
}

measure() {  # PART
  case "$1" in
    keys)
      compare scale,crowds 3 --rows \
        crowd,crowd-32,crowd-ranges,small-sets,1000-ranges,large-sets,small-gets,large-gets,hot-key
      ;;
    secret) compare secret 3 ;;
    latency) compare targets 1 --rows set-latency,get-latency,set-p99,get-p99,pipelined-sets ;;
    transactions) compare transactions 1 ;;
    etcd)
      compare keyspace 1 --rows puts-gets,updates,watches,leader-kill || return
      "${python[@]}" tests/bench/single_calls.py "$programs" --folder "$folder"
      ;;
    growth) compare growth 3 --rows 12-nodes,2-stores --settle-seconds 190 ;;
    collections) compare collections 1 --rows appends,batches,log-reads,upload,objects ;;
    series) compare series 1 ;;
    backups)
      rm -rf "$folder/backups"
      "${python[@]}" tests/bench/backups.py --programs "$programs" --folder "$folder/backups" \
        --gb 0.5 || return
      for cost in appends uploads memory; do
        PYTHONPATH=. "${python[@]}" tests/bench/backup_costs.py "$cost" --programs "$programs" ||
          return
      done
      ;;
    zones) "${python[@]}" tests/bench/zones.py --programs "$programs" ;;
    overload) "${python[@]}" tests/bench/overload.py "$programs" ;;
    failover) "${python[@]}" tests/bench/failover.py --programs "$programs" ;;
    partitions)
      PATH="$etcd_folder:$PATH" "${python[@]}" tests/system/partition/partition.py \
        --bin "$programs" --folder "$folder/partitions" \
        --scenario={isolation,paused,stalled-disk,quorum-loss,constrained,leader-follower}
      ;;
  esac
}

if [[ -z "${RASPUTIN_BIN:-}" ]]; then
  third_party/toolchain.sh install
  install_test_tools test bench go
  third_party/bazel.sh build //server:rasputind //client:rasputin //tests/bench/generator \
    //tests/system/partition:partition_load //tests/system/partition:clock_shim.so
  third_party/bazel.sh shutdown  # The build server would take processor time and memory.
  programs="$(realpath bazel-bin)"
fi
etcd_folder="$(cd tests/bench && "${python[@]}" -c 'import builds; print(builds.etcd().parent)')"

mkdir -p "$folder"
SECONDS=0
failed=0
for part in "$@"; do
  began=$SECONDS outcome=measured
  measure "$part" </dev/null | tee "$folder/$part.md" || { outcome=failed; failed=$((failed + 1)); }
  echo "figures: $part $outcome in $((SECONDS - began)) s"
done
echo "figures: $# parts in $(((SECONDS + 59) / 60)) minutes, $failed failed"
((failed == 0))

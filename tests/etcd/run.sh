#!/bin/bash
# Runs the judges of etcd's API, each on a real etcd and on Rasputin (README.md).
#
#   tests/etcd/run.sh [--light | --only NAME [ARGUMENT...]] [--events FILE]
#
#   --light   runs only those of ./test.sh: aetcd, etcd3, etcd3gw and reports, on Rasputin alone
#   --only    runs one of these, or requests, etcdctl, programs, suites, production, alerts,
#             robustness, kubernetes or move, with the arguments
#   --events  writes a line for each judge that begins with passed, failed or skipped
#   --build   only builds etcd and the judges that are written in Go
#   --vet     only runs go vet
#
# Rasputin's programs come from $RASPUTIN_BIN, or else from bazel-bin. The exit code is that of the
# last judge that failed. Otherwise it is 77 if one was skipped, unless --events records that.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
here="$(dirname "$self")"
root="$(realpath "$here/../..")"
RASPUTIN_BIN="$(realpath -m "${RASPUTIN_BIN:-$root/bazel-bin}")"
export RASPUTIN_BIN PYTHONDONTWRITEBYTECODE=1
# shellcheck source=third_party/test_tools.sh
source "$root/third_party/test_tools.sh"
python="$RASPUTIN_TEST_PYTHON"

readonly skipped=77
light=(aetcd etcd3 etcd3gw reports)
all=(requests etcdctl reports programs suites production alerts robustness kubernetes move)

usage_error() { echo "run.sh: $* (see --help)" >&2; exit 2; }

# Prints why Go or its modules cannot be had, if so.
find_obstacle() {
  local output
  if ! command -v go >/dev/null; then
    echo "there is no Go compiler: run third_party/install.sh go"
  elif ! output="$(cd "$here" && go list -deps ./... 2>&1 >/dev/null)"; then
    echo "Go's modules cannot be had: $(tail -n 1 <<<"$output")"
  fi
}

# A Go that is new enough keeps its flags, and so shares compiled packages with the build of etcd.
choose_go() {
  command -v go >/dev/null || return 0
  # shellcheck source=client/go/toolchain.sh
  source "$root/client/go/toolchain.sh"
  if [[ $task == vet ]]; then
    use_go  # It does not optimise, and shares compiled packages with the tests of the Go library.
  elif ! (cd "$here" && go list -m >/dev/null 2>&1); then
    # The benchmarks take the same etcd from the cache, so it must be optimised.
    RASPUTIN_CLIENT_LONG=true use_go
  fi
}

build() {  # Sets `etcd`.
  (cd "$here" && go build -buildvcs=false -o bin/ ./...) &&
    etcd="$(cd "$root/tests/bench" && "$python" -c 'import builds; print(builds.etcd())')"
}

judge() {  # NAME ARGUMENT...
  [[ -z "$obstacle" ]] || { echo "SKIPPED: $obstacle"; return $skipped; }
  case "$1" in
    requests | etcdctl)
      build && "$here/bin/answers" --only="$1" --etcd="$etcd" --etcdctl="$here/bin/etcdctl" \
        --rasputind="$RASPUTIN_BIN/server/rasputind" \
        --error-table="$root/server/front/services/etcd/link/etcd_errors.cc" "${@:2}"
      ;;
    production)
      build && (cd "$here" && go build -buildvcs=false -o bin/etcdutl go.etcd.io/etcd/etcdutl/v3) &&
        "$here/bin/production" --etcd="$etcd" --etcdctl="$here/bin/etcdctl" \
          --etcdutl="$here/bin/etcdutl" --programs="$RASPUTIN_BIN" "${@:2}"
      ;;
    aetcd | etcd3 | etcd3gw) "$python" "$here/programs/run.py" --only "$@" ;;
    move) "$python" "$here/kubernetes/move.py" "${@:2}" ;;
    robustness) "$here/robustness/run.sh" "${@:2}" ;;
    *) "$python" "$here/$1/run.py" "${@:2}" ;;
  esac
}

judges=("${all[@]}")
only=""
task=judge
events=""
arguments=()
while [[ $# -gt 0 ]]; do
  case "$only$1" in  # Behind --only NAME, the arguments are the judge's, even another --only.
    --only=*) set -- --only "${1#*=}" "${@:2}"; continue ;;
    --only)
      [[ " ${light[*]} ${all[*]} " == *" ${2:-} "* ]] || usage_error "no judge is called '${2:-}'"
      only="$2" judges=("$2")
      shift
      ;;
    "$only--events")
      [[ $# -gt 1 ]] || usage_error "--events needs a file"
      events="$2"
      shift
      ;;
    --light) judges=("${light[@]}") arguments=(--without-etcd) ;;
    --build | --vet) task="${1#--}" ;;
    -h | --help) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"; exit 0 ;;
    *)
      [[ -n "$only" ]] || usage_error "give --only NAME before '$1'"
      arguments+=("$1")
      ;;
  esac
  shift
done

obstacle=""
if [[ $task != judge || " ${arguments[*]} " != *" --without-etcd "* ]]; then
  choose_go
  obstacle="$(find_obstacle)"
fi
[[ $task == judge || -z "$obstacle" ]] || { echo "SKIPPED: $obstacle"; exit $skipped; }
case $task in
  vet) cd "$here" && exec go vet ./... ;;
  build) build; exit ;;
esac

output="$(mktemp)"
trap 'rm -f "$output"' EXIT
trap 'exit 130' INT  # Otherwise bash would go on with the next judge.
[[ -z "$events" ]] || : >"$events"
status=0
for name in "${judges[@]}"; do
  code=0
  judge "$name" "${arguments[@]}" </dev/null | tee "$output" || code=$?
  case $code in
    0) line="passed etcd's judge $name" ;;
    "$skipped")
      line="skipped etcd's judge $name: $(sed -n '/^SKIPPED: /{s///p;q}' "$output")"
      [[ $status -ne 0 || -n "$events" ]] || status=$code
      ;;
    *) line="failed etcd's judge $name, with exit code $code" status=$code ;;
  esac
  echo "run.sh: $line"
  [[ -z "$events" ]] || echo "$line" >>"$events"
done
exit "$status"

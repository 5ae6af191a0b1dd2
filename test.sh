#!/bin/bash
# Installs what is missing, builds and runs one of three tiers of tests.
#
#   ./test.sh [--quick | --long [--ledger FILE]] [--asan | --tsan | --clang] [TARGET...]
#
#   --quick  the tests of size "small", tidy, and the linters on changed files
#   default  what CI runs: all tests without the tag "long_tier", the linters, the client libraries,
#            the light judges of etcd's API, the address sanitizer on the parsers, and clang's check
#            of the public client's includes
#   --long   everything, for hours: also the tests with the tag "long_tier", the long tier of the
#            client libraries, and tests/long, which appends its steps to FILE (default:
#            tests/long/ledger/ledger.jsonl) and never uses a sanitizer
#   --asan   builds everything with the address and undefined behaviour sanitizers
#   --tsan   builds the targets without gRPC with the thread sanitizer
#   --clang  builds each file alone with clang, which refuses missing and undeclared includes
#   TARGET   runs only these tests of Bazel, even those with the tag "long_tier"
#
# At the end it prints the time of each phase and what it left out. The last line is "N passed,
# N failed", counting test cases; a target that does not build, dies or has no case counts as one
# failed. ", N skipped" follows if cases could not run here, for want of rights for example; each is
# named above. Exit code 0 only if nothing failed. Needs no input and leaves nothing running.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
here="$PWD"
cd "$(dirname "$self")"

# These feed bytes from the network to the code that --config=parsers instruments (.bazelrc). The
# second Bazel cannot take //..., since it would follow the links to the outputs of the first.
parser_tests=(
  //client/console/http/... //consensus/wire/... //kv/format/... //server/loop/direct/...
  //server/net/rpc/... //server/net/transport/... //tests/system/fuzz/...
)
# Only these need the tools that are slow to install.
users_of_long_tools="//tests/system/stubs/... //tests/system/connections:h2spec_test"
public_client='attr(visibility, "//visibility:public", kind(cc_library, //client/...))'

usage_error() { echo "test.sh: $1 (see --help)" >&2; exit 2; }

tier=default
configs=()
long_options=()
targets=()
while [[ $# -gt 0 ]]; do
  case "$1" in
    --asan | --tsan | --clang) configs+=("--config=${1#--}") ;;
    --quick | --long)
      [[ "$tier" == default || "$tier" == "${1#--}" ]] || usage_error "give --quick or --long"
      tier="${1#--}"
      ;;
    --ledger)
      [[ $# -gt 1 ]] || usage_error "--ledger needs a file"
      long_options+=(--ledger "$(cd "$here" && realpath -m "$2")")
      shift
      ;;
    -h | --help) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"; exit 0 ;;
    -*) usage_error "unknown option $1" ;;
    *) targets+=("$1") ;;
  esac
  shift
done
whole=false  # No TARGET was given.
[[ ${#targets[@]} -gt 0 ]] || { targets=(//...); whole=true; }
full=false  # The client libraries, etcd's API, the parsers and the includes are checked too.
if $whole && [[ "$tier" != quick && ${#configs[@]} -eq 0 ]]; then full=true; fi

events="$(mktemp -d)"  # Holds what tests/tools/summary reads, and the outputs of background jobs.
second_base=""         # The output base of a second Bazel, which builds while the first one tests.
cleanup() {
  local job
  for job in $(jobs -p); do kill -- "-$job" 2>/dev/null || true; done
  rm -rf "$events"
  [[ -z "$second_base" ]] || second_bazel shutdown >/dev/null 2>&1 || true
  # The build server is of no use to anyone else; RASPUTIN_KEEP_BAZEL=1 keeps it for the next run.
  [[ -n "${RASPUTIN_KEEP_BAZEL:-}" ]] || first_bazel shutdown >/dev/null 2>&1 || true
}
trap cleanup EXIT
trap 'exit 130' INT  # Otherwise bash would go on with the next phase.

first_bazel() { third_party/bazel.sh "$@"; }
second_bazel() { RASPUTIN_OUTPUT_BASE="$second_base" third_party/bazel.sh "$@"; }
query() { first_bazel query --noshow_progress "$1" | sort; }
leave_out() { echo "LEFT OUT: $*" | fold -sw 100 | sed '2,$s/^/  /; s/ $//' >>"$events/left_out"; }
note_time() { printf 'TIME: %3d:%02d  %s\n' $(($1 / 60)) $(($1 % 60)) "$2" >>"$events/times"; }

fail_early() {
  echo "test.sh: $1" >&2
  echo "0 passed, 1 failed"
  exit 1
}

phase() {  # TITLE COMMAND...
  local began=$SECONDS status=0
  echo "test.sh: $1"
  "${@:2}" || status=$?
  note_time $((SECONDS - began)) "$1"
  return "$status"
}

# Starts a job in a process group of its own. Its output is shown when it has ended.
in_background() {  # NICENESS COMMAND...
  set -m
  { renice --priority "$1" --pid "$BASHPID" >/dev/null || true; "${@:2}"; } \
    </dev/null >"$events/$2.output" 2>&1 &
  set +m
  background+=("$!:$2")
}
background=()

await_background() {
  local job status=0
  for job in "${background[@]}"; do
    wait "${job%%:*}" || status=$?
    cat "$events/${job#*:}.output"
  done
  background=()
  return "$status"
}

# Runs Bazel, and keeps its events and its exit code for the summary.
record() {  # NAME BAZEL COMMAND ARGUMENT...
  local status=0
  "$2" "$3" --keep_going --build_event_json_file="$events/$1.json" "${@:4}" || status=$?
  [[ $status -ne 4 ]] || status=0  # Everything built, but there was no test to run.
  echo "$status" >"$events/$1.status"
}

# Runs a program that writes a line for each of its cases. If it fails, one line at least says so.
steps() {  # NAME COMMAND...
  "${@:2}" --events "$events/$1.steps" || grep -qs ^failed "$events/$1.steps" ||
    echo "failed $1 ended with an error" >>"$events/$1.steps"
}

one_step() {  # NAME COMMAND...
  local outcome=passed
  "${@:2}" || outcome=failed
  echo "$outcome $1" >"$events/$1.steps"
}

install_tools() {
  local groups=(test go)
  [[ "$tier" == quick ]] || groups+=(watch deploy proof)
  ! $whole || groups+=(lint)
  ! $full || groups+=(clients)
  if $full || [[ "${configs[*]}" == *clang* ]]; then groups+=(clang); fi
  ! $with_long_tools || groups+=(stubs)
  third_party/install.sh "${groups[@]}" || return
  # Without one of these, the test that needs it fails by itself and says so; the others still run.
  printf -- '--test_env=%s\n' "RASPUTIN_BUF=$(third_party/buf.sh)" \
    "RASPUTIN_AXE=$(third_party/axe.sh)" "RASPUTIN_KUSTOMIZE=$(third_party/kustomize.sh)" \
    "RASPUTIN_KUBERNETES_TYPES=$(third_party/kubernetes_types.sh)" >"$events/tools"
  if $with_long_tools; then
    printf -- '--test_env=%s\n' "RASPUTIN_H2SPEC=$(third_party/h2spec.sh)" \
      "RASPUTIN_STUB_TOOLS=$(tests/system/stubs/fetch.sh)"
  fi >"$events/long_tools"
}

installation() { phase "installing the tools of the tests" install_tools; }

linters() {
  if [[ "$tier" == quick ]]; then
    phase "tidy (in the background)" one_step tidy tests/tools/tidy/tidy.py
    phase "linters (in the background)" steps linters tests/tools/lint/lint.py --changed
  else
    phase "linters (in the background)" steps linters tests/tools/lint/lint.py
  fi
}

check_includes() {
  local libraries
  libraries="$(second_bazel query --noshow_progress "$public_client")" || return
  mapfile -t libraries <<<"$libraries"
  second_bazel build --keep_going --config=includes "${beside[@]}" -- "${libraries[@]}"
}

# Bazel starts each action in a session of its own, and between sessions Linux may ignore niceness.
# So only one action runs at a time.
other_checks() {
  RASPUTIN_JOBS=1 phase "clang on the public client (in the background)" \
    one_step includes check_includes
  # The run of these tests reports what does not build.
  RASPUTIN_JOBS=1 phase "compiling with the sanitizer (in the background)" \
    second_bazel build --keep_going --build_tests_only "${sanitized[@]}" || true
  phase "compiling etcd (in the background)" tests/etcd/run.sh --build || true
}

finish_background() {
  phase "waiting for the background" await_background ||
    echo "failed a job ended with an error" >"$events/background.steps"
}

name_what_is_left_out() {
  local all="tests(set(${targets[*]}))" long others
  all="($all except attr(tags, '\bmanual\b', $all))"
  long="attr(tags, '\blong_tier\b', $all)"
  if [[ "$tier" == quick ]]; then
    others="$(query "$all except $long except attr(size, small, $all)" | xargs -r)"
    [[ -z "$others" ]] || leave_out "(./test.sh runs them) tests that are not small: $others"
  fi
  if [[ "$tier" == quick ]] || { $whole && [[ "$tier" == default ]]; }; then
    long="$(query "$long" | xargs -r)"
    [[ -z "$long" ]] || leave_out "(./test.sh --long runs them) tests tagged long_tier: $long"
  fi
  [[ "${configs[*]}" != *tsan* ]] ||
    leave_out "(./test.sh runs them) tests with the tags grpc and no-tsan"
  $whole || leave_out "(./test.sh runs them) all other tests, and the linters"
  if $whole && [[ "$tier" == quick ]]; then
    leave_out "(./test.sh runs them) the linters on unchanged files"
  fi
  $full || leave_out "(./test.sh runs them) the client libraries, the light judges of etcd's" \
    "API, the address sanitizer on the parsers, clang on the public client"
  [[ "$tier" == long ]] || leave_out "(./test.sh --long runs them) the long tier of the client" \
    "libraries, tests/long with the other judges of etcd's API, and the build of programs that" \
    "no test needs"
}

phase "installing the compiler" third_party/install.sh build ||
  fail_early "the packages could not be installed"
with_long_tools=false
if $whole; then
  [[ "$tier" != long ]] || with_long_tools=true
elif [[ -n "$(query "tests(set(${targets[*]})) intersect set($users_of_long_tools)")" ]]; then
  with_long_tools=true
fi
if [[ $EUID -eq 0 ]]; then
  in_background 0 installation
else
  installation || fail_early "the packages could not be installed"  # sudo may ask for a password.
fi

tags=""
[[ "${configs[*]}" != *tsan* ]] || tags="-grpc,-no-tsan"
# The tag is not "long", because Bazel's filters would also match the timeout of large tests.
choice=(--build_tests_only "--test_tag_filters=$tags")
if $whole || [[ "$tier" == quick ]]; then choice[1]+="${tags:+,}-long_tier"; fi
[[ "$tier" != quick ]] || choice+=(--test_size_filters=small)
# Like `bazel test`, the builds leave the commit out of the programs.
building=(--keep_going --workspace_status_command=/bin/true "${configs[@]}")
progress=(--show_progress)
[[ -t 2 ]] || progress+=(--show_progress_rate_limit=60 --progress_report_interval=60)

# Compiling comes first, because a test that waits would keep one of Bazel's jobs idle. The run of
# the tests reports what does not build.
if $full; then
  phase "compiling the product" first_bazel build "${building[@]}" "${progress[@]}" \
    //server:rasputind //client:rasputin || true
fi
await_background || fail_early "the packages could not be installed"
# A change of a variable would run all tests again, so the long tools are named only where needed.
mapfile -t tools <"$events/tools"
mapfile -t long_tools <"$events/long_tools"
$whole || tools+=("${long_tools[@]}")
if $whole && ! $full; then in_background 19 linters; fi
phase "compiling the tests" first_bazel build "${building[@]}" "${progress[@]}" "${tools[@]}" \
  "${choice[@]}" -- "${targets[@]}" || true

# The system tests, the clients and the judges often wait, which leaves time for other work.
if $full; then
  second_base="$(first_bazel info output_base)/second"
  beside=(--workspace_status_command=/bin/true --experimental_convenience_symlinks=ignore)
  sanitized=(--config=parsers "${beside[@]}" --test_tag_filters=-long_tier -- "${parser_tests[@]}")
  in_background 19 other_checks
fi

phase "running the tests" record tests first_bazel test "${configs[@]}" "${tools[@]}" \
  "${choice[@]}" -- "${targets[@]}"

clients=(env RASPUTIN_BIN=bazel-bin client/test.sh)
if $whole && [[ "$tier" == long ]]; then
  phase "compiling all other programs" record programs first_bazel build "${building[@]}" \
    "${progress[@]}" //...
  phase "running the long tests" record long-tests first_bazel test "${configs[@]}" "${tools[@]}" \
    "${long_tools[@]}" --build_tests_only "--test_tag_filters=long_tier${tags:+,}$tags" //...
  clients+=(--long)
fi
if $full; then
  finish_background
  in_background 19 linters
  phase "client libraries" steps clients "${clients[@]}"
  phase "judges of etcd's API" steps etcd env RASPUTIN_BIN=bazel-bin tests/etcd/run.sh --light
  phase "running the parsers under the sanitizer" record sanitizer second_bazel test \
    "${sanitized[@]}"
  second_bazel shutdown >/dev/null 2>&1 || true
fi
finish_background
name_what_is_left_out || leave_out "Bazel could not list the tests"
if [[ "$tier" == long ]]; then
  phase "tests/long" steps long-suite tests/long/run.sh "${long_options[@]}"
fi

note_time "$SECONDS" "in all"
cat "$events/left_out" "$events/times" 2>/dev/null || true
python3 tests/tools/summary/summarize.py "$events"

#!/bin/bash
# Installs what is missing, builds and runs one of three tiers of tests.
#
#   ./test.sh [--quick | --long [--ledger FILE]] [--asan | --tsan | --clang]
#             [--toolchain system|locked] [TARGET...]
#
#   --quick  the tests of size "small", and tidy and the linters on changed files
#   default  what CI runs: all tests without the tag "long_tier", the linters, the client libraries,
#            and the light judges of etcd's API
#   --long   everything, for hours: also the tests with the tag "long_tier", the linters on
#            unchanged files, clang's check of the public client's includes, the address sanitizer
#            on the parsers, the engine's tests on the locked RocksDB, the long tier of the client
#            libraries, and tests/long, which adds its runs to the totals in FILE (default:
#            tests/long/ledger/ledger.jsonl) and never uses a sanitizer
#   --asan   builds everything with the address and undefined behaviour sanitizers
#   --tsan   builds the targets without gRPC with the thread sanitizer
#   --clang  builds each file alone with clang, which refuses missing and undeclared includes
#   TARGET   runs only these tests of Bazel, even those with the tag "long_tier"
#
#   --toolchain      builds with the system's packages, or with the locked environments of
#                    conda-forge; tests/README.md says where the tools of the tests come from
#   --locked-engine  runs only the step that tests the engine on the locked RocksDB
#
# At the end it prints what it left out, the slowest tests, and the time of each phase. The
# processor time of a phase in the background is its own without Bazel's, and otherwise that of the
# whole machine.
#
# The last line is "N passed, N failed", counting test cases; a target that does not build, dies or
# has no case counts as one failed. ", N skipped" follows if cases could not run here, for want of
# rights for example; each is named above. Exit code 0 only if nothing failed. Needs no input and
# leaves nothing running.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
here="$PWD"
export HOME="${HOME:-$(getent passwd "$(id -u)" | cut -d: -f6)}"
cd "$(dirname "$self")"

# These feed bytes from the network to the code that --config=parsers instruments (.bazelrc). The
# second Bazel cannot take //..., since it would follow the links to the outputs of the first.
parser_tests=(
  //api/console/http/... //consensus/wire/... //kv/format/... //server/loop/direct/...
  //server/net/rpc/... //server/net/transport/... //tests/system/fuzz/...
)
# Only these need the tools that are slow to install.
users_of_long_tools="//tests/system/stubs/... //tests/system/connections:h2spec_test"
public='attr(visibility, "//visibility:public", //client/...)'
public_client="kind(cc_library, $public + deps(kind(alias, $public), 1))"
# These compile with the toolchain alone, so they can do so while the other tools are installed.
tests_without_tools=(//kv/... //range/... //server/front/...)
# A long run on the system's toolchain repeats these on the locked RocksDB.
engine_tests=(//kv/engine:all)
# The tests with the tag "grpc" mostly wait for servers, so more of them run than there are cores.
further_waiting_tests=5
clients=(env RASPUTIN_BIN=bazel-bin "RASPUTIN_CLIENT_BUILT=$PWD/bazel-bin" client/test.sh)

usage_error() { echo "test.sh: $1 (see --help)" >&2; exit 2; }

tier=default
configs=()
long_options=()
targets=()
only_engine=false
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
    --toolchain=*) set -- --toolchain "${1#*=}" "${@:2}"; continue ;;
    --toolchain)
      [[ "${2:-}" =~ ^(system|locked)$ ]] || usage_error "--toolchain needs system or locked"
      export RASPUTIN_TOOLCHAIN="$2"
      shift
      ;;
    --locked-engine) only_engine=true ;;
    -h | --help) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"; exit 0 ;;
    -*) usage_error "unknown option $1" ;;
    *) targets+=("$1") ;;
  esac
  shift
done
whole=false  # No TARGET was given.
[[ ${#targets[@]} -gt 0 ]] || { targets=(//...); whole=true; }
full=false  # The client libraries and etcd's API are checked too.
if $whole && [[ "$tier" != quick && ${#configs[@]} -eq 0 ]]; then full=true; fi
! $only_engine || $full || usage_error "--locked-engine takes no TARGET, --quick or sanitizer"

events="$(mktemp -d)"  # Holds what tests/tools/summary reads, and the outputs of background jobs.
base=""                # The output base of the first Bazel, once others may run beside it.
cleanup() {
  local job
  for job in $(jobs -p); do kill -- "-$job" 2>/dev/null || true; done
  rm -rf "$events"
  stop_other_bazels
  # The build server is of no use to anyone else; RASPUTIN_KEEP_BAZEL=1 keeps it for the next run.
  [[ -n "${RASPUTIN_KEEP_BAZEL:-}" ]] || first_bazel shutdown >/dev/null 2>&1 || true
}
trap cleanup EXIT
trap 'exit 130' INT  # Otherwise bash would go on with the next phase.

first_bazel() { third_party/bazel.sh "$@"; }
other_bazel() {  # TOOLCHAIN COMMAND ARGUMENT...
  RASPUTIN_TOOLCHAIN="$1" RASPUTIN_OUTPUT_BASE="$base/beside-$1" third_party/bazel.sh "${@:2}"
}
second_bazel() { other_bazel "$RASPUTIN_TOOLCHAIN" "$@"; }
locked_bazel() { other_bazel locked "$@"; }
stop_other_bazels() {
  local toolchain
  for toolchain in system locked; do
    [[ ! -d "$base/beside-$toolchain" ]] ||
      other_bazel "$toolchain" shutdown >/dev/null 2>&1 || true
  done
}
skip() { echo "skipped ${*:2}" >>"$events/$1.steps"; }  # NAME REASON...
query() { first_bazel query --noshow_progress "$1" | sort; }
leave_out() { echo "LEFT OUT: $*" | fold -sw 100 | sed '2,$s/^/  /; s/ $//' >>"$events/left_out"; }

processor_seconds() {  # PROCESS: what its ended children have used, or for this script the machine
  local ticks
  if [[ "$1" == "$$" ]]; then
    read -ra ticks </proc/stat
    echo $(((ticks[1] + ticks[2] + ticks[3] + ticks[6] + ticks[7]) / 100))
  else
    read -ra ticks <"/proc/$1/stat"
    echo $(((ticks[15] + ticks[16]) / 100))
  fi
}
used_before="$(processor_seconds $$)"

note_time() {  # SECONDS PROCESSOR_SECONDS TITLE
  printf 'TIME: %3d:%02d, processor %3d:%02d  %s\n' $(($1 / 60)) $(($1 % 60)) $(($2 / 60)) \
    $(($2 % 60)) "$3" >>"$events/times"
}

fail_early() {
  echo "test.sh: $1" >&2
  echo "0 passed, 1 failed"
  exit 1
}

phase() {  # TITLE COMMAND...
  local began=$SECONDS status=0 process=$BASHPID used
  used="$(processor_seconds "$process")"
  echo "test.sh: $1"
  "${@:2}" || status=$?
  note_time $((SECONDS - began)) $(($(processor_seconds "$process") - used)) "$1"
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
  local groups=(test go lint)
  [[ "$tier" == quick ]] || groups+=(watch deploy proof)
  ! $full || groups+=(clients)
  if [[ "$tier" == long || "${configs[*]}" == *clang* ]]; then groups+=(clang); fi
  ! $with_long_tools || groups+=(stubs)
  install_test_tools "${groups[@]}" || return
  local linters
  linters="$(third_party/linters.sh)" || return
  # Without one of these, the test that needs it fails by itself and says so; the others still run.
  printf -- '--test_env=%s\n' "PATH=$RASPUTIN_TEST_PATH" "RASPUTIN_LINTERS=$linters" \
    "RASPUTIN_TEST_TOOLS=$RASPUTIN_TEST_TOOLS" "RASPUTIN_TEST_PYTHON=$RASPUTIN_TEST_PYTHON" \
    "RASPUTIN_BUF=$(third_party/buf.sh)" "RASPUTIN_SEAWEEDFS=$(third_party/conda.sh --lock s3)" \
    "RASPUTIN_AXE=$(third_party/axe.sh)" "RASPUTIN_KUSTOMIZE=$(third_party/kustomize.sh)" \
    "RASPUTIN_GRPCURL=$(third_party/conda.sh --lock grpcurl)" \
    "RASPUTIN_KUBERNETES_TYPES=$(third_party/kubernetes_types.sh)" >"$events/tools"
  if $with_long_tools; then
    printf -- '--test_env=%s\n' "RASPUTIN_H2SPEC=$(third_party/h2spec.sh)" \
      "XDG_CACHE_HOME=${XDG_CACHE_HOME:-$HOME/.cache}" \
      "RASPUTIN_STUB_TOOLS=$(tests/system/stubs/fetch.sh)"
  fi >"$events/long_tools"
}

installation() { phase "installing the tools of the tests" install_tools; }

linters() {
  local lint=(tests/tools/lint/lint.py)
  if [[ "$tier" == quick ]]; then
    phase "tidy (in the background)" one_step tidy "$python" tests/tools/tidy/tidy.py --changed
    lint+=(--changed)
  fi
  [[ "$tier" != long ]] || lint+=(--all)
  phase "linters (in the background)" steps linters "$python" "${lint[@]}"
}

# Debian's clang needs Debian's libraries, whichever toolchain builds the rest.
check_includes() {
  local libraries
  libraries="$(other_bazel system query --noshow_progress "$public_client")" || return
  mapfile -t libraries <<<"$libraries"
  other_bazel system build --keep_going --config=includes "${beside[@]}" -- "${libraries[@]}"
}

# Bazel starts each action in a session of its own, and between sessions Linux may ignore niceness.
# So only one action runs at a time.
other_checks() {
  linters
  [[ "$tier" == long ]] || return 0
  if [[ "$RASPUTIN_TEST_TOOLS" == system ]]; then
    RASPUTIN_JOBS=1 phase "clang on the public client (in the background)" \
      one_step includes check_includes
  else
    skip includes "clang on the public client: it needs the packages of Debian 12 or 13"
  fi
  RASPUTIN_JOBS=1 phase "the parsers under the sanitizer (in the background)" sanitized_parsers
  ! $with_engine || phase "the engine on the locked RocksDB (in the background)" locked_engine
}

sanitized_parsers() {
  record sanitizer second_bazel test --config=parsers "${beside[@]}" "${tools[@]}" \
    --build_tests_only --test_tag_filters=-long_tier -- "${parser_tests[@]}"
}

# For so few files, optimising and precompiling would take longer than they save.
locked_engine() {
  local status=0
  RASPUTIN_TOOLCHAIN=locked third_party/toolchain.sh install || status=$?
  if [[ $status -eq 0 ]]; then
    record locked-engine locked_bazel test "${beside[@]}" --build_tests_only \
      --copt=-O0 --copt=-U_FORTIFY_SOURCE --define=precompiled=false -- "${engine_tests[@]}"
  elif [[ "$(uname -m)" == x86_64 ]] && command -v micromamba >/dev/null; then
    echo "failed the locked toolchain could not be installed" >"$events/locked-engine.steps"
  else
    skip locked-engine "the engine on the locked RocksDB: it needs micromamba on x86-64"
  fi
}

client_libraries() { phase "client libraries (in the background)" steps clients "${clients[@]}"; }

judges_of_etcd() {
  phase "judges of etcd's API (in the background)" \
    steps etcd env RASPUTIN_BIN=bazel-bin tests/etcd/run.sh --light
}

# Linux may give each of Bazel's actions as much processor time as all other work of this script
# together. So beside the libraries' many processes, the judges' nodes would starve.
libraries_and_judges() {
  [[ "$tier" == long ]] || client_libraries
  judges_of_etcd
}

# Without Coq the checker of traces cannot even be built, so its tests cannot skip themselves.
exclude_users_of_coq() {
  local all="set(${targets[*]})" users label
  users="$(query "$all intersect rdeps($all, //consensus/proof:spec)")" || return
  for label in $users; do excluded+=("-$label"); done
  for label in $(query "tests(set($(xargs <<<"$users")))"); do
    skip proof "$label: it needs Coq 8.16 or later, which the locked tools lack; install that" \
      "from your system's packages"
  done
}

summarize() {
  note_time "$SECONDS" $(($(processor_seconds $$) - used_before)) "in all"
  cat "$events/left_out" 2>/dev/null || true
  "$python" -B tests/tools/summary/costs.py "$events" bazel-testlogs/costs.tsv || true
  cat "$events/times"
  "$python" tests/tools/summary/summarize.py "$events"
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
    leave_out "(./test.sh runs them) tidy and the linters on unchanged files"
  fi
  $full || leave_out "(./test.sh runs them) the client libraries, the light judges of etcd's API"
  $with_engine || [[ "$RASPUTIN_TOOLCHAIN" == locked ]] ||
    leave_out "(./test.sh --locked-engine runs them) the engine's tests on the locked RocksDB"
  [[ "$tier" == long ]] || leave_out "(./test.sh --long runs them) the long tier of the client" \
    "libraries with their installations from a clone, tests/long with the judges that need a real" \
    "etcd, clang-tidy and go vet on files that have passed before, the address sanitizer on the" \
    "parsers, clang on the public client, and the build of programs that no test needs"
}

RASPUTIN_TOOLCHAIN="$(third_party/toolchain.sh which)" || fail_early "there is no toolchain"
export RASPUTIN_TOOLCHAIN
[[ "${configs[*]}" != *clang* || "$RASPUTIN_TOOLCHAIN" == system ]] ||
  usage_error "--clang needs --toolchain system, on Debian 12 or 13"
phase "installing the $RASPUTIN_TOOLCHAIN toolchain" third_party/toolchain.sh install ||
  fail_early "the toolchain could not be installed"
source third_party/test_tools.sh || fail_early "the tools of the tests could not be installed"
python="$RASPUTIN_TEST_PYTHON"
echo "test.sh: the tests use the $RASPUTIN_TEST_TOOLS tools"

beside=(--workspace_status_command=/bin/true --experimental_convenience_symlinks=ignore)
if $full; then base="$(first_bazel info output_base)" || fail_early "Bazel does not start"; fi
if $only_engine; then
  phase "the engine on the locked RocksDB" locked_engine
  summarize
  exit
fi
with_engine=false
if $full && [[ "$tier" == long && "$RASPUTIN_TOOLCHAIN" == system ]]; then with_engine=true; fi
excluded=()
if [[ "$RASPUTIN_TEST_TOOLS" == locked && "$tier" != quick ]] &&
  ! PATH="$RASPUTIN_TEST_PATH" command -v coqc >/dev/null; then
  exclude_users_of_coq || fail_early "Bazel could not list the tests"
fi
with_long_tools=false
if $whole; then
  [[ "$tier" != long ]] || with_long_tools=true
elif [[ -n "$(query "tests(set(${targets[*]})) intersect set($users_of_long_tools)")" ]]; then
  with_long_tools=true
fi
if [[ $EUID -eq 0 || "$RASPUTIN_TEST_TOOLS" == locked ]]; then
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
measured=(--run_under=//tests/tools/summary:with_cost)
[[ "${configs[*]}" != *tsan* ]] || measured=()  # That configuration has a wrapper of its own.
# Like `bazel test`, the builds leave the commit out of the programs.
building=(--keep_going --workspace_status_command=/bin/true "${configs[@]}" "${measured[@]}")
progress=(--show_progress)
[[ -t 2 ]] || progress+=(--show_progress_rate_limit=60 --progress_report_interval=60)

run_tests() {  # NAME FURTHER_TAGS
  record "$1" first_bazel test "${configs[@]}" "${measured[@]}" "${tools[@]}" "${choice[@]}" \
    ${2:+"${choice[1]},$2"} -- "${targets[@]}" "${excluded[@]}"
}

# The run of the tests reports what does not build.
if $full; then
  phase "compiling the product and the libraries' drivers" record drivers first_bazel build \
    "${building[@]}" "${progress[@]}" //server:rasputind //client:rasputin //tests/clients:programs
  phase "compiling the first tests" first_bazel build "${building[@]}" "${progress[@]}" \
    "${choice[@]}" -- "${tests_without_tools[@]}" || true
fi
await_background || fail_early "the packages could not be installed"
# A change of a variable would run all tests again, so the long tools are named only where needed.
mapfile -t tools <"$events/tools"
mapfile -t long_tools <"$events/long_tools"
$whole || tools+=("${long_tools[@]}")

if $full; then
  # These often wait, and need neither Bazel nor the tests' programs.
  in_background 0 libraries_and_judges
  # With the many jobs of the tests that wait, compilers would take all memory.
  phase "compiling the tests" first_bazel build "${building[@]}" "${progress[@]}" "${tools[@]}" \
    "${choice[@]}" -- "${targets[@]}" "${excluded[@]}" || true
  cores="${RASPUTIN_JOBS:-$(nproc)}"
  RASPUTIN_JOBS=$((cores + 1)) phase "running the tests that compute" run_tests tests -grpc
  in_background 19 other_checks
  RASPUTIN_JOBS=$((cores + further_waiting_tests)) phase "running the tests that wait" \
    run_tests waiting-tests grpc
else
  if $whole; then in_background 19 linters; fi
  phase "compiling the tests" first_bazel build "${building[@]}" "${progress[@]}" "${tools[@]}" \
    "${choice[@]}" -- "${targets[@]}" "${excluded[@]}" || true
  phase "running the tests" run_tests tests
fi

if $whole && [[ "$tier" == long ]]; then
  phase "compiling all other programs" record programs first_bazel build "${building[@]}" \
    "${progress[@]}" -- //... "${excluded[@]}"
  phase "running the long tests" record long-tests first_bazel test "${configs[@]}" \
    "${measured[@]}" "${tools[@]}" "${long_tools[@]}" --build_tests_only \
    "--test_tag_filters=long_tier${tags:+,}$tags" -- //... "${excluded[@]}"
  if $full; then phase "client libraries" steps clients "${clients[@]}" --long; fi
fi
finish_background
stop_other_bazels
name_what_is_left_out || leave_out "Bazel could not list the tests"
if [[ "$tier" == long ]]; then
  phase "tests/long" steps long-suite tests/long/run.sh "${long_options[@]}"
fi
summarize

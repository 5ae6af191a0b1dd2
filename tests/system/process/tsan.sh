#!/bin/bash
# Runs the process tests against a rasputind that is built with the thread sanitizer.
#
#   tests/system/process/tsan.sh [//TARGET or option of Bazel...]   (default: all of this folder)
#
# The tests themselves are the ordinary programs, because the gRPC library of their clients is not
# instrumented. The script fails if a test fails or if any node has reported anything.
set -euo pipefail
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../.."
[[ " $*" == *" //"* ]] || set -- "$@" //tests/system/process:all

folder="$(mktemp -d)"
trap 'rm -rf "$folder"' EXIT
third_party/bazel.sh build --config=tsan --workspace_status_command=/bin/true //server:rasputind
cp bazel-bin/server/rasputind "$folder"

# A node ends without joining its threads, and a test sends it the signals of a crash.
options="report_thread_leaks=0:handle_segv=0:handle_sigbus=0:handle_sigfpe=0"
options+=":log_path=$folder/report:suppressions=$PWD/tests/system/process/tsan.txt"
status=0
third_party/bazel.sh test --build_tests_only --keep_going --local_test_jobs=1 \
  --test_timeout=600,1800,3600,7200 --test_env=RASPUTIN_SERVER="$folder/rasputind" \
  --test_env=TSAN_OPTIONS="$options" "$@" || status=$?
if compgen -G "$folder/report.*" >/dev/null; then
  cat "$folder"/report.* >&2
  echo "tsan.sh: the thread sanitizer has reported the above" >&2
  exit 1
fi
exit "$status"

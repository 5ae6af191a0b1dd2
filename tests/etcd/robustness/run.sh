#!/bin/bash
# Builds etcd's robustness checks, and runs rounds.py with the given arguments, such as --kills 15.
#
# The exit code is 77 if Go or its modules cannot be had, and otherwise that of rounds.py.
set -euo pipefail
here="$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")" && pwd)"
root="$(cd "$here/../../.." && pwd)"
# shellcheck source=third_party/test_tools.sh
source "$root/third_party/test_tools.sh"

skip() {
  echo "SKIPPED: $*"
  exit 77
}

pushd "$here" >/dev/null
command -v go >/dev/null || skip "there is no Go compiler: run third_party/install.sh go"
if [[ "${1:-}" == --vet ]] || ! go list -m >/dev/null 2>&1; then
  # shellcheck source=client/go/toolchain.sh
  source "$root/client/go/toolchain.sh"
  use_go
fi
if ! output="$(go list -deps . 2>&1 >/dev/null)"; then
  skip "Go's module proxy ($(go env GOPROXY)) does not answer: $(tail -n 1 <<<"$output")"
fi
[[ "${1:-}" == --vet ]] && exec go vet .

go build -buildvcs=false -o bin/ .
popd >/dev/null
export RASPUTIN_BIN="${RASPUTIN_BIN:-$root/bazel-bin}"
exec "$RASPUTIN_TEST_PYTHON" -B "$here/rounds.py" "$@"

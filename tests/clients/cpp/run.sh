#!/bin/bash
# Builds and runs the driver and the benchmark of the C++ client. See ../README.md for the verbs.
#
# The client is used through Bazel and has no package, so there are no verbs to install it.
set -euo pipefail
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../.."
cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/cpp}"

# A copy stays usable while Bazel builds something else.
build() {
  third_party/bazel.sh build "//tests/clients/cpp:$1" >&2
  mkdir -p "$cache"
  install "bazel-bin/tests/clients/cpp/$1" "$cache/$1"
}

case "${1:-} ${2:-}" in
  "prepare ")
    built="${RASPUTIN_CLIENT_BUILT:-}/tests/clients/cpp/driver"
    if [[ -n "${RASPUTIN_CLIENT_BUILT:-}" && -e "$built" ]]; then
      install -D "$built" "$cache/driver"
    else
      build driver
    fi
    printf '%s\n' "driver c++" "input $cache/driver"
    ;;
  "driver c++") exec "$cache/driver" ;;
  "bench prepare") build benchmark ;;
  "bench rasputin" | "bench etcd") exec "$cache/benchmark" "${@:2}" ;;
  *)
    echo "usage: $0 prepare | driver c++ | bench prepare | bench SYSTEM ..." >&2
    exit 2
    ;;
esac

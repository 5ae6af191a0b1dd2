#!/bin/bash
# Builds the optimized library and its unit tests in the cache, and prints the folder of the build.
#
# package.sh and the test suite share this build. RASPUTIN_JOBS limits the number of compilers.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/c}"
build="$cache/library"
mkdir -p "$cache"
exec 9>"$cache/library.lock"
flock 9

# CMake cannot use the build of another checkout.
grep -qsxF "CMAKE_HOME_DIRECTORY:INTERNAL=$here" "$build/CMakeCache.txt" || rm -rf "$build"
cmake -S "$here" -B "$build" --log-level=WARNING -DCMAKE_BUILD_TYPE=Release \
  -DCMAKE_CXX_FLAGS_RELEASE="-O2 -fstack-protector-strong -D_FORTIFY_SOURCE=2" \
  -DCMAKE_INSTALL_PREFIX=/usr >&2
cmake --build "$build" --parallel "${RASPUTIN_JOBS:-$(nproc)}" >&2
echo "$build"

#!/bin/bash
# Builds, checks and installs librasputin, and runs its driver. See ../README.md for the verbs.
#
# The long tier builds the library with CMake, as it is shipped. Otherwise the C interface is linked
# with the objects of the C++ client that Bazel has compiled already.
#
# The further verb `baseline` rewrites client/c/librasputin.abi, after the interface has grown.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
root="$(realpath "$here/../../..")"
library="$root/client/c"
caches="${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients"
cache="${RASPUTIN_CLIENT_CACHE:-$caches/c}"
warnings=(-Wall -Wextra -Wpedantic -Werror)
# own_protos_test is not among these, since only the shared library hides its messages.
unit_tests=({arguments,cpp_header,lifetime,process,vectors}_test)
long="${RASPUTIN_CLIENT_LONG:-false}"
# shellcheck source=third_party/test_tools.sh
source "$root/third_party/test_tools.sh"
# Bazel's objects need the compiler that made them. CMake takes Debian's libraries if it can.
if [[ "${1:-}" != driver ]] && { ! $long || [[ "$RASPUTIN_TEST_TOOLS" == locked ]]; }; then
  CMAKE_PREFIX_PATH="$("$root/third_party/toolchain.sh" prefix)"
  export CMAKE_PREFIX_PATH PATH="$CMAKE_PREFIX_PATH/bin:$PATH"
fi
if $long; then
  driver="$cache/programs/driver" shared="$cache/library/librasputin.so"
else
  driver="$cache/linked/driver" shared="$cache/linked/interface.so"
fi

# Copies stay usable while Bazel builds something else.
prepare_with_bazel() {
  local programs=(driver sample_host "${unit_tests[@]}")
  local built="${RASPUTIN_CLIENT_BUILT:-}/tests/clients/c"
  cd "$root"
  if [[ -z "${RASPUTIN_CLIENT_BUILT:-}" || ! -e "$built/driver" ]]; then
    third_party/bazel.sh build //tests/clients/c:programs
    built=bazel-bin/tests/clients/c
  fi
  install -D -t "$cache/linked" "${programs[@]/#/$built/}"
  # This object is only inspected, so the symbols of the C++ client may stay undefined.
  g++ -shared -o "$shared" -Wl,-soname,librasputin.so.0 \
    "-Wl,--version-script=$library/src/exports.map" \
    -Wl,--whole-archive "$built/libinterface.a" -Wl,--no-whole-archive
} >&2

prepare_with_cmake() {
  local build
  build="$("$library/build.sh")"
  # The programs find an installation through its CMake package, as a user's would.
  cmake --install "$build" --prefix "$cache/installed"
  grep -qsxF "CMAKE_HOME_DIRECTORY:INTERNAL=$here" "$cache/programs/CMakeCache.txt" ||
    rm -rf "$cache/programs"
  cmake -S "$here" -B "$cache/programs" "-DCMAKE_PREFIX_PATH=$cache/installed"
  cmake --build "$cache/programs"
} >&2

describe_interface() {
  abidw --headers-dir "$library/include" --drop-private-types --exported-interfaces-only \
    --drop-undefined-syms --no-architecture --no-comp-dir-path --no-corpus-path --no-elf-needed \
    --no-show-locs --short-locs --type-id-style hash "$shared"
}

lint() {
  local strict=("${warnings[@]}" -Wconversion -Wshadow -Wcast-qual -fsyntax-only)
  gcc -std=c99 "${strict[@]}" -Wstrict-prototypes -xc "$library/include/rasputin.h"
  g++ -std=c++17 "${strict[@]}" -Wold-style-cast -fno-exceptions -fno-rtti \
    -xc++ "$library/include/rasputin.hpp"
  g++ -std=c++20 "${strict[@]}" -xc++ "$library/include/rasputin.hpp"
  # tests/tools/tidy looks only at .h and .cc.
  find "$library" "$here" \( -name '*.c' -o -name '*.hpp' \) \
    -exec "$("$root/third_party/linters.sh")/clang-format" --dry-run --Werror {} +
  # The library exports what the headers declare, and nothing else.
  diff <(nm -D --defined-only "$shared" |
    sed '/ A /d; s/.* //; s/@.*//' | sort) \
    <(grep -hv -e '^ *//' -e '^static' -e '^  return' "$library"/include/rasputin/*.h |
      grep -oP '\brasputin_\w+(?=\()' | sort)
  require_tool "abidw (only for the check of the binary interface)" command -v abidw
  describe_interface >"$cache/librasputin.abi"
  if ! abidiff "$library/librasputin.abi" "$cache/librasputin.abi"; then
    echo "The interface has changed. If older programs keep working, run: $0 baseline" >&2
    exit 1
  fi
}

unit() {
  if $long; then exec ctest --test-dir "$cache/library" --output-on-failure --no-tests=error; fi
  local name printed
  cd "$root/client/spec/vectors"
  for name in "${unit_tests[@]}"; do
    # The tests print only what fails, so any output of the library fails them too.
    if ! printed="$(timeout 120 "$cache/linked/$name" 2>&1)" || [[ -n "$printed" ]]; then
      echo "$name failed: $printed" >&2
      exit 1
    fi
  done
}

install_file() {  # PROJECT PACKAGES
  local name
  lintian --fail-on error "$2"/librasputin*.deb
  for name in librasputin0 librasputin-dev; do dpkg-deb --extract "$2/$name.deb" "$1/root"; done
}

# With the build type None, nothing is optimized, which takes half the time.
install_line() {  # PROJECT LINE
  cd "$1"
  CMAKE_BUILD_TYPE=None MAKEFLAGS="-j${RASPUTIN_JOBS:-$(nproc)}" bash -ec "$2"
} >&2

# Nothing is optimized here either.
install_git() {  # PROJECT
  cat >"$1/CMakeLists.txt" <<EOF
cmake_minimum_required(VERSION 3.21)
project(sample C CXX)
include(FetchContent)
FetchContent_Declare(Rasputin GIT_REPOSITORY https://$(cat "$root/ADDRESS")
  GIT_TAG v$(cat "$root/VERSION") SOURCE_SUBDIR client/c)
FetchContent_MakeAvailable(Rasputin)
add_executable(sample \${SAMPLE})
set_target_properties(sample PROPERTIES CXX_STANDARD 17)
target_link_libraries(sample PRIVATE Rasputin::rasputin)
EOF
  echo 'int main(void) { return 0; }' >"$1/empty.c"
  build_with_cmake "$1" "$1/empty.c"
}

build_with_cmake() {  # PROJECT FILE
  cmake -S "$1" -B "$1/build" "-DSAMPLE=$2" -DFETCHCONTENT_UPDATES_DISCONNECTED=ON
  cmake --build "$1/build" --parallel "${RASPUTIN_JOBS:-$(nproc)}"
} >&2

sample() {  # PROJECT FILE
  if [[ -f "$1/CMakeLists.txt" ]]; then
    build_with_cmake "$1" "$2"
    exec "$1/build/sample"
  fi
  local compiler=(g++ -std=c++17) folder flags
  [[ "$2" != *.c ]] || compiler=(gcc -std=c99)
  folder="$1/root/usr/lib/$(gcc -print-multiarch)"
  [[ ! -d "$1/local" ]] || folder="$1/local/lib"
  read -ra flags < <(PKG_CONFIG_LIBDIR="$folder/pkgconfig" pkg-config --cflags --libs rasputin)
  "${compiler[@]}" "${warnings[@]}" "$2" "${flags[@]}" -o "$1/sample"
  LD_LIBRARY_PATH="$folder" exec "$1/sample"
}

try() {  # FILE
  local compiler=(g++ -std=c++17)
  [[ "$1" != *.c ]] || compiler=(gcc -std=c99)
  [[ -e "$1.so" ]] ||
    "${compiler[@]}" "${warnings[@]}" "-I$library/include" -shared -fPIC "$1" -o "$1.so"
  exec "$cache/linked/sample_host" "$(realpath "$1.so")"
}

# C has no client of etcd, so the stubs of the C++ benchmark stand in.
run_cpp() { RASPUTIN_CLIENT_CACHE="$(dirname "$cache")/cpp" "$here/../cpp/run.sh" "$@"; }

case "${1:-} ${2:-}" in
  "prepare ")
    if $long; then
      prepare_with_cmake
      printf 'input %s\n' "$driver" "$shared"
    else
      prepare_with_bazel
      printf 'input %s\n' "$cache"/linked/*
      echo "long the build of librasputin.so with CMake, and its own_protos_test"
    fi
    echo "driver c"
    ;;
  "driver c") exec "$driver" ;;
  "lint ") lint ;;
  "baseline ")
    shared="$cache/library/librasputin.so"
    prepare_with_cmake
    describe_interface >"$library/librasputin.abi"
    ;;
  "unit ") unit ;;
  "install file") install_file "${@:3}" ;;
  "install line") install_line "${@:3}" ;;
  "install git") install_git "${@:3}" ;;
  "sample "*) sample "${@:2}" ;;
  "try "*) try "$2" ;;
  "bench prepare")
    prepare_with_cmake
    run_cpp bench prepare
    ;;
  "bench rasputin") exec "$cache/programs/benchmark" "${@:3}" ;;
  "bench etcd") run_cpp "$@" ;;
  *)
    echo "usage: $0 VERB ...; tests/clients/README.md lists the verbs" >&2
    exit 2
    ;;
esac

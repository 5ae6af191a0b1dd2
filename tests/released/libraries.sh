#!/bin/bash
# Plays a release's own scenarios with its own drivers against today's server.
#
#   tests/released/libraries.sh COMMIT released|today [LANGUAGE...] [--only REGEX] [--driver REGEX]
#
#   released  the drivers use the libraries of that release
#   today     the drivers are built, unchanged, with today's libraries
#
# RASPUTIN_BIN names the folder with today's programs (default: bazel-bin). Without further
# arguments, all languages with a package play. That of C contains the C++ client.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
if [[ ! "${2:-}" =~ ^(released|today)$ ]]; then
  sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self" >&2
  exit 2
fi
commit="$1" libraries="$2"
shift 2
[[ $# -gt 0 ]] || set -- python go java node ruby c
root="$(realpath "$(dirname "$self")/../..")"
RASPUTIN_BIN="$(realpath "${RASPUTIN_BIN:-$root/bazel-bin}")"
cd "$root"
tests/released/buildable.sh
third_party/install.sh test go clients clients-long

# The tree keeps its path and the dates of its files, so that a second run compiles nothing again.
folder="${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-released/$commit"
tree="$folder/with-$libraries-libraries"
mkdir -p "$folder"
exec 9>"$folder/libraries.lock"
flock 9
rm -rf "$tree"
mkdir "$tree"
git archive "$commit" | tar -x -C "$tree"
# The suite of 0.3.0 asks git for the files of a library.
git init -q "$tree"
chosen=()
if [[ "$libraries" == today ]]; then
  rm -r "$tree"/{api,client}
  git ls-files -z --cached --others --exclude-standard api client VERSION |
    tar -c --null --files-from=- --ignore-failed-read | tar -x -C "$tree"
  git archive "$commit" client/test.sh | tar -x -C "$tree"
  # A run now checks its reads as it goes [L-31], so no commit follows a failed function.
  left_out='a_failed_function_writes_nothing|a_failed_function_hands_its_turn_on'
  echo "left out, because they await a commit after a failed function: ${left_out/|/ and }"
  left_out+='|each_call_and_field_is_reachable_or_excused'
  echo "left out, because old drivers cannot reach new fields: ${left_out##*|}"
  if [[ "$(git show "$commit:VERSION")" == 0.3.0 ]]; then
    breaks=appends_without_a_key_take_the_partitions_in_turn
    breaks+='|a_file_that_changes_meanwhile_is_not_published'
    echo "left out, because they demand what broke programs of 0.2.0: ${breaks/|/ and }"
    left_out+="|$breaks"
  fi
  chosen=(--only "^(?!$left_out)")
  if [[ "$(git show "$commit:VERSION")" != 0.2.0 ]]; then
    # Today's BUILD files need today's rules, so the C library is built with CMake, as it ships.
    sed -i 's/^long=.*/long=true/' "$tree/tests/clients/c/run.sh"
  fi
fi

# Both kinds of libraries then get the same flags of Go, and share a cache that is not today's.
export RASPUTIN_BIN RASPUTIN_CLIENT_LONG=true XDG_CACHE_HOME="$folder/cache"
"$tree/client/test.sh" --steps scenarios "${chosen[@]}" "$@" 9>&-

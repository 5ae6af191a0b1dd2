#!/bin/bash
# Builds the programs of a released version and prints the folder that holds them.
#
#   tests/released/programs.sh COMMIT
#
# They are built once, from git, into ${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-released/COMMIT;
# nothing in the tree is touched. Takes as long as any first build where bazel's cache is empty.
# The exit code is 77 if they are not there and this system cannot build them.
set -euo pipefail
[[ $# -eq 1 ]] || { sed -n '2,/^[^#]/s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2; exit 2; }

export HOME="${HOME:-$(getent passwd "$(id -u)" | cut -d: -f6)}"
repository="$(cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../.." && pwd)"
folder="${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-released/$1"
if [[ ! -x "$folder/rasputind" || ! -x "$folder/rasputin" ]]; then
  "$repository/tests/released/buildable.sh"
  mkdir -p "$folder"
  tree="$(mktemp -d "$folder/tree.XXXXXX")"
  trap 'rm -rf "$tree"' EXIT
  git -C "$repository" archive "$1" | tar -x -C "$tree"
  (
    cd "$tree"
    unset RASPUTIN_OUTPUT_BASE
    third_party/install.sh build  # A release may need packages that today's version does not.
    third_party/bazel.sh build //server:rasputind //client:rasputin
    # The one that is looked for first comes last: an interrupted build is done again.
    cp -fL bazel-bin/server/rasputind "$folder/rasputind"
    cp -fL bazel-bin/client/rasputin "$folder/rasputin"
    third_party/bazel.sh clean --expunge
  ) >&2
fi
echo "$folder"

# shellcheck shell=bash
# Functions for the scripts that pack rasputind and rasputin. They source this file.

# Unlike run.sh and test.sh, packages prefer the locked toolchain on Debian too.
toolchain_for_packages() {
  if [[ -z "${RASPUTIN_TOOLCHAIN:-}" && "$(uname -m)" == x86_64 ]] &&
    command -v micromamba >/dev/null; then
    echo locked
  else
    "$(dirname "${BASH_SOURCE[0]}")/../third_party/toolchain.sh" which
  fi
}

toolchain_of() {  # PROGRAM: prints the toolchain that built it.
  local path
  while read -r path; do
    if [[ -d "${path%/*}/../conda-meta" ]]; then echo locked; return; fi
  done < <(ldd "$1" | sed -n 's/.* => \(.*\) (0x.*/\1/p')
  echo system
}

build_programs() (  # FOLDER: an absolute path, which receives both programs.
  RASPUTIN_TOOLCHAIN="$(toolchain_for_packages)"
  export RASPUTIN_TOOLCHAIN
  cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
  third_party/build_programs.sh
  install -D -t "$1" bazel-bin/server/rasputind bazel-bin/client/rasputin
  [[ "$(toolchain_of "$1/rasputind")" == "$RASPUTIN_TOOLCHAIN" ]] ||
    { echo "Another build has changed bazel-bin meanwhile; try again after it." >&2; exit 1; }
)

# The server keeps the names of its functions, because it logs its stack when it crashes.
strip_program() {  # FILE
  local what=all
  [[ "$1" != */rasputind ]] || what=debug
  strip "--strip-$what" --remove-section=.comment "$1"
}

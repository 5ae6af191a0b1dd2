#!/bin/bash
# Extracts the specification and compiles the checker: build.sh OUTPUT SOURCE...
#
# Coq compiles only Extract.v and the definitions that it requires, so no proof is needed.
set -euo pipefail

for tool in coqc ocamlfind; do
  if ! command -v "$tool" >/dev/null; then
    echo "The checker of traces needs $tool. ./test.sh installs it with Debian's package coq." >&2
    exit 1
  fi
done
# OCaml needs the assembler and linker of its own system, not those of the locked toolchain.
PATH="$(dirname "$(command -v ocamlfind)"):$PATH"

output=$(realpath "$1")
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp "$@" "$work"
cd "$work"
export HOME=$work

for file in $(coqdep -R . Harpoon -sort Extract.v); do
  coqc -R . Harpoon "$file"
done
read -ra sources < <(ocamlfind ocamldep -sort ./*.mli ./*.ml)
ocamlfind ocamlopt -O3 -inline 100 "${sources[@]}" -o "$output"

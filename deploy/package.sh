#!/bin/bash
# Builds the packages of Rasputin. Without arguments it builds all four kinds.
#
#   deploy/package.sh [--programs FOLDER] [--output FOLDER] [deb] [tarball] [wheel] [image]
#
#   deb         rasputin.deb and rasputin-server.deb
#   tarball     rasputin-VERSION-linux-ARCH.tar.gz: both programs with their libraries
#   wheel       rasputin_server-VERSION-*.whl: the same for `pip install`
#   image       rasputin-image.tar, for `docker load` or `podman load`; building it needs root
#   --programs  takes rasputind and rasputin from this folder instead of building them
#   --output    writes the packages and SHA256SUMS there (default: dist/ in the repository)
#
# The programs are built with the locked toolchain, so all packages carry their libraries and need
# only glibc 2.28. Without micromamba, or with RASPUTIN_TOOLCHAIN=system, they are built with
# Debian's libraries and fit fewer systems. With --programs, the toolchain is that of the programs.
#
# Tarball and wheel can be built on any Linux, debs and image on Debian. The script installs the
# tools that are missing.
set -euo pipefail
# The file VERSION gives programs and packages their version. After changing it, use `git grep` to
# change it in deploy/base, docs/operate and the client libraries, which install without a build
# step of ours. Then run `tests/packaging/deploy/golden_test.py --update`, and client/tag.sh.
umask 022
self="$(realpath "${BASH_SOURCE[0]}")"
here="$(dirname "$self")"
root="$(dirname "$here")"
# shellcheck source=deploy/programs.sh
source "$here/programs.sh"

fail() { echo "package.sh: $1" >&2; exit "${2:-1}"; }

programs=""
output="$root/dist"
declare -A wanted=()
while [[ $# -gt 0 ]]; do
  case "$1" in
    --programs=* | --output=*) set -- "${1%%=*}" "${1#*=}" "${@:2}"; continue ;;
    --programs | --output)
      [[ -n "${2:-}" ]] || fail "give a folder after $1" 2
      printf -v "${1#--}" %s "$(realpath -m -- "$2")"
      shift
      ;;
    deb | tarball | wheel | image) wanted[$1]=yes ;;
    -h | --help) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"; exit 0 ;;
    *) fail "unexpected '$1'; see --help" 2 ;;
  esac
  shift
done
[[ ${#wanted[@]} -gt 0 ]] || wanted=([deb]=yes [tarball]=yes [wheel]=yes [image]=yes)
[[ -z "${wanted[deb]:-}${wanted[image]:-}" ]] || command -v apt-get >/dev/null ||
  fail "debs and image are built on Debian; leave them out with: deploy/package.sh tarball wheel"
[[ -z "${wanted[image]:-}" || "$(id -u)" -eq 0 ]] ||
  fail "the image needs root; use sudo, or leave it out with: deploy/package.sh deb tarball wheel"

version="$(cat "$root/VERSION")"
address="$(cat "$root/ADDRESS")"
# All files get this date, so that the same programs give the same packages.
: "${SOURCE_DATE_EPOCH:=$(git -C "$root" log -1 --format=%ct 2>/dev/null ||
  stat -c %Y "$root/VERSION")}"
export SOURCE_DATE_EPOCH
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT
staged="$scratch/staged"  # Holds what the kinds have in common, laid out like /usr.
finished="$scratch/finished"
glibc_promised=2.28  # libraries.py holds the programs of the locked toolchain to it.
glibc_needed=""      # The highest version that a file has needed so far.
python=/usr/bin/python3

highest() { printf '%s\n' "$@" | sort --version-sort | tail -n 1; }

build_date() { date --utc --date="@$SOURCE_DATE_EPOCH" "$1"; }

fill_in() {  # TEMPLATE: prints it with its @NAMES@ replaced.
  sed -e "s|@VERSION@|$version|g; s|@ADDRESS@|$address|g" \
    -e "s|@DATE@|$(build_date -R)|; s|@YEAR@|$(build_date +%Y)|" \
    -e "s|@MAINTAINER@|Rasputin maintainers <maintainers@${address%%/*}>|" "$1"
}

has_tools() {
  hash patchelf readelf strip && "$python" -c 'import sys; sys.exit(sys.version_info < (3, 9))'
} 2>/dev/null

install_tools() {
  local prefix
  if [[ "$toolchain" == system || -n "${wanted[deb]:-}${wanted[image]:-}" ]]; then
    "$root/third_party/install.sh" deploy
  elif ! has_tools; then
    prefix="$("$root/third_party/conda.sh" --lock packaging)"
    PATH="$prefix/bin:$PATH"
    python="$prefix/bin/python3"
  fi
}

check_programs() {
  local name
  for name in rasputin rasputind; do
    [[ -x "$programs/$name" ]] || fail "$programs/$name is missing; correct or leave out --programs"
    [[ "$("$programs/$name" --version)" == "$name $version "* ]] ||
      fail "$programs/$name is not version $version; build it again"
  done
  [[ "$(toolchain_of "$programs/rasputin")" == "$(toolchain_of "$programs/rasputind")" ]] ||
    fail "the programs in $programs come from different toolchains; build both with one"
}

explain_system_toolchain() {
  cat >&2 <<'END'
package.sh: these packages use this system's libraries, and not the locked ones. So the debs fit
  only this release of Debian, tarball and wheel need a glibc as new as this system's, and RocksDB
  is Debian's older one. For packages that need only glibc 2.28, put micromamba on the PATH (also
  that of sudo) on x86-64, unset RASPUTIN_TOOLCHAIN, and leave out --programs.
END
}

stage() {
  local name
  mkdir -p "$staged"/{bin,share/{bash-completion/completions,doc/rasputin,man/man1}}
  for name in rasputin rasputind; do
    install "$programs/$name" "$staged/bin"
    strip_program "$staged/bin/$name"
    "$python" "$here/manual_page.py" "$staged/bin/$name" "$(build_date +%F)" \
      >"$staged/share/man/man1/$name.1"
  done
  "$staged/bin/rasputin" completion bash >"$staged/share/bash-completion/completions/rasputin"
  mkdir -p "$staged"/share/{zsh/vendor-completions,fish/vendor_completions.d}
  "$staged/bin/rasputin" completion zsh >"$staged/share/zsh/vendor-completions/_rasputin"
  "$staged/bin/rasputin" completion fish >"$staged/share/fish/vendor_completions.d/rasputin.fish"
  "$python" "$here/copy_manual.py" "$staged/share/doc/rasputin"
}

add_libraries() {  # ARGUMENT...: those of libraries.py.
  local needed
  needed="$("$python" "$here/libraries.py" "$@")"
  glibc_needed="$(highest "$glibc_needed" "$needed")"
}

# Each deb has its own copy of the libraries, so that either can be installed or upgraded alone.
add_libraries_to_deb() {  # TREE PACKAGE PROGRAM
  local copy=()
  if [[ "$toolchain" == locked ]]; then
    copy=(--copy-to "$1/lib/$2" --installed-at "/usr/lib/$2")
    echo "lib/$2 usr/lib" >>"$1/debian/$2.install"
    cat "$here/debian/libraries.lintian-overrides" >>"$1/debian/$2.lintian-overrides"
  fi
  add_libraries "${copy[@]}" --notices "$1/notices/$2" "$1/bin/$3"
}

build_debs() {
  local tree="$scratch/deb" name
  local -x DEB_RULES_REQUIRES_ROOT=no ONLY_GLIBC=""
  [[ "$toolchain" == system ]] || ONLY_GLIBC="$glibc_promised"
  cp -r "$staged" "$tree"
  cp -r "$here/debian" "$tree"
  for name in changelog control copyright; do
    fill_in "$here/debian/$name" >"$tree/debian/$name"
  done
  add_libraries_to_deb "$tree" rasputin rasputin
  add_libraries_to_deb "$tree" rasputin-server rasputind
  if ! (cd "$tree" && debian/rules binary) >"$scratch/log" 2>&1; then
    cat "$scratch/log" >&2
    fail "debhelper failed; see above"
  fi
  for name in rasputin rasputin-server; do mv "$scratch/$name"_*.deb "$finished/$name.deb"; done
}

stage_with_libraries() {  # TREE FOLDER: the libraries go into that folder of the new tree.
  cp -r "$staged" "$1"
  fill_in "$here/debian/copyright" >"$1/share/doc/rasputin/copyright"
  add_libraries --copy-to "$1/$2" --notices "$1/share/doc/rasputin" "$1"/bin/*
}

build_tarball() {
  local name
  name="rasputin-$version-linux-$(dpkg --print-architecture 2>/dev/null ||
    uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')"
  stage_with_libraries "$scratch/$name" lib/rasputin
  tar -C "$scratch" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" \
    -c "$name" | gzip --no-name >"$finished/$name.tar.gz"
}

build_wheel() {
  # No other program looks for libraries there. `pip install --target` would drop a folder `lib`.
  stage_with_libraries "$scratch/wheel" libexec/rasputin
  "$python" "$here/pack_wheel.py" "$scratch/wheel" \
    "$(highest "$glibc_promised" "$glibc_needed")" "$finished"
}

build_image() {
  local tag="rasputin:$version"
  "$here/image/build.sh" --programs "$staged/bin" --tag "$tag"
  buildah push --quiet "localhost/$tag" "docker-archive:$finished/rasputin-image.tar:$tag"
}

mkdir -p "$output" "$finished" || fail "choose another folder with --output"
if [[ -z "$programs" ]]; then
  toolchain="$(toolchain_for_packages)"
else
  check_programs
  toolchain="$(toolchain_of "$programs/rasputind")"
fi
[[ "$toolchain" != system ]] || explain_system_toolchain
# The tools come before the long build, in case they cannot be had, but take no part in it.
path_of_build="$PATH"
install_tools
if [[ -z "$programs" ]]; then
  programs="$scratch/programs"
  PATH="$path_of_build" build_programs "$programs"
  check_programs
fi
stage
[[ -z "${wanted[deb]:-}" ]] || build_debs
[[ -z "${wanted[tarball]:-}" ]] || build_tarball
[[ -z "${wanted[wheel]:-}" ]] || build_wheel
[[ -z "${wanted[image]:-}" ]] || build_image
for file in "$finished"/*; do
  install -m 0644 "$file" "$output"
  echo "$output/${file##*/}: $(stat -c %s "$file" | numfmt --to=si --suffix=B)"
done
[[ -z "$glibc_needed" ]] || echo "The highest version of glibc that a file needs is $glibc_needed."
cd "$output"
shopt -s nullglob
sha256sum rasputin*.{deb,tar,tar.gz,whl} >SHA256SUMS

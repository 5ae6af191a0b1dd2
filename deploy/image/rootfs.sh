#!/bin/bash
# Puts what the given programs need to run into a folder: they, the dynamic libraries that they
# load, and nothing that starts anything (no shell, no package manager).
#
#   deploy/image/rootfs.sh DESTINATION USER_ID PROGRAM...
#
# The libraries of the locked toolchain go to /usr/lib/rasputin. All others, and so always glibc,
# come whole from Debian's packages, fetched from the package archive that this machine is set up
# with; documentation, translations and the like are left out, copyright files are kept. Those
# packages are recorded under /var/lib/dpkg/status.d, where image scanners look. Runs as root, so
# that files belong to it.
set -euo pipefail
umask 022
deploy="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
# shellcheck source=deploy/programs.sh
source "$deploy/programs.sh"

destination="$(readlink -f "$1")"
user="$2"
shift 2
programs=("$@")

fail() { echo "rootfs.sh: $*" >&2; exit 1; }

install_programs() {
  local copy=() program
  install -t "$destination/usr/bin" "${programs[@]}"
  for program in "$destination"/usr/bin/*; do strip_program "$program"; done
  [[ "$(toolchain_of "${programs[0]}")" == system ]] ||
    copy=(--copy-to "$destination/usr/lib/rasputin" --installed-at /usr/lib/rasputin)
  "$deploy/libraries.py" "${copy[@]}" --notices "$destination/usr/share/doc/rasputin" \
    "$destination"/usr/bin/* >/dev/null
}

libraries() {  # Absolute paths of what the programs load from the system, the loader included.
  local output program
  # The command line opens libcurl only when it needs it, so ldd would leave that out.
  output="$(for program in "$destination"/usr/bin/*; do
    LD_TRACE_LOADED_OBJECTS=1 LD_PRELOAD=libcurl.so.4 "$program"
  done | grep -vF "$destination/")" || fail "the loader failed: $output"
  if grep -q 'not found' <<<"$output"; then fail "libraries are missing: $output"; fi
  # "name => /path (address)" or, for the loader, "/path (address)".
  sed -n 's|^\s\(.* => \)\?\(/[^ ]*\) (0x.*|\2|p' <<<"$output" | sort -u
}

package_of() {  # LIBRARY: packages record a path with or without /usr.
  local path
  for path in "$1" "/usr$1" "${1#/usr}"; do
    dpkg-query -S "$path" 2>/dev/null | sed 's/: .*//; s/:.*//' | head -n 1 | grep . && return
  done
  fail "$1 is of no Debian package"
}

apt() { apt-get -q -o APT::Sandbox::User=root -o Acquire::Retries=3 "$@" </dev/null; }

fetch() {  # PACKAGE...: into the current folder.
  local log
  log="$(mktemp)"
  # Package lists may be absent or name files that are no longer there.
  if ! apt download "$@" >"$log" 2>&1 && ! { apt update && apt download "$@"; } >"$log" 2>&1; then
    tail -n 20 "$log" >&2
    rm -f "$log"
    fail "apt-get could not download $*"
  fi
  rm -f "$log"
}

lay_out() {  # Folders that the system is merged into, and those that a runtime mounts over.
  local name
  mkdir -p "$destination"/{dev,etc,proc,run,sys,usr/bin,usr/lib,usr/lib64,usr/sbin,var/lib}
  for name in bin lib lib64 sbin; do ln -s "usr/$name" "$destination/$name"; done
  mkdir -p "$destination/var/lib/dpkg/status.d"
}

unpack() {  # FILE.deb
  local name
  # Links of the merged /usr stay what they are.
  dpkg-deb --fsys-tarfile "$1" |
    tar -x -C "$destination" --keep-directory-symlink --no-same-owner --wildcards \
      --exclude='./usr/share/locale/*' --exclude='./usr/share/man/*' \
      --exclude='./usr/share/lintian/*' --exclude='./usr/share/info/*' \
      --exclude='./usr/share/doc/*/*[!t]' --exclude='./usr/share/doc/*/*.txt' \
      --exclude='*/engines-3/*' --exclude='*/ossl-modules/*' \
      --exclude='./usr/share/gdb/*' --exclude='./usr/share/gcc/*' --exclude='./etc/update-motd.d/*'
  name="$(dpkg-deb -f "$1" Package)"
  dpkg-deb -f "$1" >"$destination/var/lib/dpkg/status.d/$name"
}

# The command line trusts these unless it is given others. The package's own script needs a shell.
join_root_certificates() {
  local LC_ALL=C
  awk 1 "$destination"/usr/share/ca-certificates/mozilla/*.crt \
    >"$destination/etc/ssl/certs/ca-certificates.crt"
  rm -rf "$destination"/usr/{sbin/update-ca-certificates,share/ca-certificates}
}

prune() {
  rm -rf "$destination"/{boot,home,media,mnt,opt,root,srv,tmp,var/backups,var/cache,var/local} \
    "$destination"/{var/lock,var/log,var/mail,var/opt,var/run,var/spool,var/tmp,var/lib/misc} \
    "$destination"/usr/{games,include,local,src} "$destination/usr/share/base-files"
  rm -f "$destination"/etc/{issue,issue.net,motd} "$destination"/etc/profile
  find "$destination" -mindepth 2 -type d -empty -not -path "$destination/var/lib/*" \
    -not -path "$destination/usr/*bin" -delete
}

write_names() {
  printf 'root:x:0:0:root:/:/sbin/nologin\nrasputin:x:%d:%d::/var/lib/rasputin:/sbin/nologin\n' \
    "$user" "$user" >"$destination/etc/passwd"
  printf 'root:x:0:\nrasputin:x:%d:\n' "$user" >"$destination/etc/group"
  printf 'passwd: files\ngroup: files\nhosts: files dns\n' >"$destination/etc/nsswitch.conf"
  # Some platforms run a container as an arbitrary user of group 0.
  install -d -m 0770 -o "$user" -g 0 "$destination/var/lib/rasputin"
}

# As a flag of the image's command, this would override a secret that RASPUTIND_FLAGS names.
write_defaults() {
  mkdir -p "$destination/usr/share/rasputin"
  echo "secret-file = /var/lib/rasputin/secret" >"$destination/usr/share/rasputin/defaults.conf"
}

scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT
lay_out
install_programs
mapfile -t needed < <(libraries)
[[ ${#needed[@]} -gt 0 ]] || fail "no libraries found"
# base-files says which system this is.
mapfile -t packages < <({ echo base-files; echo ca-certificates
  for library in "${needed[@]}"; do package_of "$library"; done; } | sort -u)

(cd "$scratch" && fetch "${packages[@]}")
for archive in "$scratch"/*.deb; do unpack "$archive"; done
join_root_certificates
prune
write_names
write_defaults
for library in "${needed[@]}"; do
  [[ -e "$destination$library" ]] || fail "$library is not in the packages ${packages[*]}"
done

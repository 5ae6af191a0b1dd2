#!/bin/bash
# Runs `./run.sh --check` from a fresh clone of HEAD on a bare Debian, and prints the minutes.
#
#   tests/packaging/install/first_run.sh 12|13 root|user [--until-compiler | --with-suite]
#
#   root              lets run.sh install Debian's packages
#   user              has only micromamba: no sudo, compiler, Java, Python or git
#   --until-compiler  ends as soon as the expected toolchain compiles its first file
#   --with-suite      then runs ./test.sh there too
#
# Needs root, and for `user` micromamba (exit code 77 without). DEBIAN_MIRROR names a mirror, and
# RASPUTIN_SYSTEMS a folder that keeps the bare systems for later runs. RASPUTIN_JOBS is passed on.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
project="$(realpath "$(dirname "$self")/../../..")"
PATH+=:/usr/sbin:/sbin

fail() { echo "first_run.sh: $*" >&2; exit 1; }
skip() { echo "SKIPPED: $*"; exit 77; }

if [[ ! "$*" =~ ^1[23]\ (root|user)(\ --until-compiler|\ --with-suite)?$ ]]; then
  sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"
  [[ "$*" =~ ^(-h|--help)$ ]] && exit 0
  exit 2
fi
suites=([12]=bookworm [13]=trixie)
suite="${suites[$1]}"
account="$2"
option="${3:-}"
home="/home/$account"
clone="$home/clone"
[[ "$account" == root ]] || clone="$home/my clone"  # Only the locked Bazel takes a space.

unshare --mount --pid --fork true 2>/dev/null || skip "this test makes namespaces; run it as root"
[[ "$account" == root ]] || command -v micromamba >/dev/null || skip "put micromamba on the PATH"
command -v mmdebstrap >/dev/null || "$project/third_party/install.sh" install

work="$(mktemp -d --tmpdir rasputin-first-run-XXXXXX)"
root="$work/root"
machine=""

# The mounts and processes of the bare system end with its namespaces.
# shellcheck disable=SC2317,SC2329  # A trap calls it.
clean_up() {
  local first
  if [[ -n "$machine" ]] && first="$(pgrep --parent "$machine")"; then
    kill -TERM "$first" || true
    wait "$machine" 2>/dev/null || true
  fi
  rm -rf --one-file-system "$work"
}
trap clean_up EXIT

make_system() {
  local bare="${RASPUTIN_SYSTEMS:-$work}/$suite" tool
  if [[ ! -d "$bare" ]]; then
    mmdebstrap --quiet --variant=apt --skip=cleanup/apt --dpkgopt=force-unsafe-io "$suite" \
      "$work/new" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"} </dev/null
    mkdir -p "$(dirname "$bare")"
    mv "$work/new" "$bare"
  fi
  cp -a "$bare" "$root"
  cp --remove-destination /etc/hosts /etc/resolv.conf "$root/etc/"
  # A proxy of this machine's network may need its own authorities.
  [[ ! -d /usr/local/share/ca-certificates ]] ||
    cp -r /usr/local/share/ca-certificates "$root/usr/local/share/"
  for tool in sudo cc java python3 git; do
    [[ ! -e "$root/usr/bin/$tool" && ! -L "$root/usr/bin/$tool" ]] ||
      fail "$bare is not bare, since it has $tool; delete it"
  done
  git clone --quiet "file://$project" "$root$clone"
}

add_user() {
  install -D "$(command -v micromamba)" "$root$home/bin/micromamba"
  install -D -m 644 "${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}" \
    "$root/etc/ssl/certs/ca-certificates.crt"
  micromamba config list channel_alias --all | grep '^channel_alias: ' >"$root$home/.condarc"
  echo "user:x:1000:1000::$home:/bin/bash" >>"$root/etc/passwd"
  echo "user:x:1000:" >>"$root/etc/group"
  chown -R 1000:1000 "$root$home"
}

# The installation needs this machine's network, so the nodes keep off the default ports.
free_base_port() {
  local port
  while port=$((10000 + RANDOM % 9000)); do
    [[ -n "$(ss -Htln "sport >= $port and sport < $((port + 30))")" ]] || break
  done
  echo "$port"
}

# The namespace gets a new root, since Linux allows no user namespaces after a mere chroot.
start_machine() {  # COMMAND...
  local certificates=/etc/ssl/certs/ca-certificates.crt
  # shellcheck disable=SC2016  # The inner shell expands these.
  unshare --mount --pid --fork --kill-child sh -ec '
      mount --bind "$0" "$0"; mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"
      mount -t sysfs -o ro sysfs "$0/sys"; cd "$0"; mount --move . /
      trap exit TERM; "$@" & wait $!' "$root" \
    chroot "--userspec=$account:$account" . env --default-signal -i -C "$clone" "HOME=$home" \
    "PATH=$home/bin:/usr/sbin:/usr/bin:/sbin:/bin" "NODE_EXTRA_CA_CERTS=$certificates" \
    "PIP_CERT=$certificates" "RASPUTIN_JOBS=${RASPUTIN_JOBS:-}" "$@" </dev/null &
  machine=$!
}

await_machine() {  # SCRIPT
  local status=0
  wait "$machine" || status=$?
  machine=""
  ((status == 0)) || fail "$1 ended with the exit code $status after $(minutes); see above"
  echo "first_run.sh: $1 passed on $suite as $account after $(minutes), with $(nproc) cores"
}

# Prints the path of a compiler that works on an output of Bazel in the bare system, if one does.
find_compiler() {
  local pid
  for pid in $(pgrep --full 'cc1plus.*bazel-out'); do
    if [[ "/proc/$pid/root" -ef "$root" ]]; then readlink "/proc/$pid/exe" && return; fi
  done
  return 1
}

minutes() { echo "$((SECONDS / 60)).$((SECONDS % 60 / 6)) minutes"; }

make_system
expected=/usr/
if [[ "$account" == user ]]; then
  add_user
  expected="$home/.cache/"
fi
SECONDS=0
start_machine ./run.sh --check --base-port "$(free_base_port)"
until compiler="$(find_compiler)"; do
  kill -0 "$machine" 2>/dev/null || fail "run.sh ended before it compiled anything; see above"
  sleep 1
done
[[ "${compiler#"$root"}" == "$expected"* ]] || fail "$compiler does not lie under $expected"
echo "first_run.sh: ${compiler#"$root"} started after $(minutes)"
[[ "$option" != --until-compiler ]] || exit 0
await_machine run.sh
[[ "$option" == --with-suite ]] || exit 0
start_machine ./test.sh
await_machine test.sh

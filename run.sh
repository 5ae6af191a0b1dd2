#!/bin/bash
# Builds Rasputin and runs a cluster on 127.0.0.1 until Ctrl-C. Its data stays for the next start.
#
#   ./run.sh [N] [--etcd] [--fresh] [--base-port PORT] [--dir FOLDER] [--programs FOLDER] [--check]
#            [--toolchain system|locked]
#
#   N            1 to 9 nodes (default: 3, or as many as before); a kept cluster can only grow
#   --etcd       also serves etcd's API for the keyspace "etcd", at 2379.. (or at PORT+30..)
#   --fresh      deletes the kept data first
#   --base-port  uses PORT.. between nodes, PORT+10.. for clients and PORT+20.. for HTTP, instead
#                of 7770.., 8880.. and 9090..
#   --dir        keeps data and logs there (default: _rasputin_test/); one folder is one cluster
#   --programs   takes rasputind and rasputin from there instead of installing tools and building
#   --check      stops after setting, getting and deleting a key of its own; exits with the result
#   --toolchain  builds with the packages of Debian 12 or 13 (system), or with those of conda-forge,
#                which need micromamba but no root (locked); the default is system where possible
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
root="$(dirname "$self")"

usage_error() { echo "run.sh: $*" >&2; exit 2; }

nodes=""
check=false
etcd=false
fresh=false
folder="$root/_rasputin_test"
programs=""
first_ports=(7770 8880 9090 2379)
while [[ $# -gt 0 ]]; do
  case "$1" in
    --base-port=* | --dir=* | --programs=* | --toolchain=*)
      set -- "${1%%=*}" "${1#*=}" "${@:2}"
      continue
      ;;
    --base-port)
      if [[ ! "${2:-}" =~ ^[1-9][0-9]{3,4}$ ]] || (($2 < 1024 || $2 > 65507)); then
        usage_error "give a port from 1024 to 65507 after --base-port, not '${2:-}'"
      fi
      first_ports=("$2" $(($2 + 10)) $(($2 + 20)) $(($2 + 30)))
      shift
      ;;
    --dir | --programs)
      [[ "${2:--}" != -* ]] || usage_error "give a folder after $1"
      path="$(realpath -m "$2")"
      if [[ "$1" == --dir ]]; then folder="$path"; else programs="$path"; fi
      shift
      ;;
    --toolchain)
      [[ "${2:-}" =~ ^(system|locked)$ ]] ||
        usage_error "give system or locked after --toolchain, not '${2:-}'"
      export RASPUTIN_TOOLCHAIN="$2"
      shift
      ;;
    --check) check=true ;;
    --etcd) etcd=true ;;
    --fresh) fresh=true ;;
    -h | --help) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"; exit 0 ;;
    [1-9]) nodes="$1" ;;
    *) usage_error "expected an option or 1 to 9 nodes, got '$1'; see --help" ;;
  esac
  shift
done
if $etcd && ((first_ports[0] > 65497)); then
  usage_error "with --etcd, give a port up to 65497 after --base-port"
fi
cd "$root"
export RASPUTIN_SECRET_FILE=""  # These nodes do not know the secret of an installed one.

counts="$folder/NODES"  # Holds the number of nodes, and how many of them were the first ones.
console_secret="$folder/console-secret"  # The consoles show data only at an address that has it.
start_timeout_seconds=60
stop_timeout_seconds=30
pids=()
errors=2  # The descriptor for error messages.

peer_port() { echo $((first_ports[0] + $1 - 1)); }
client_port() { echo $((first_ports[1] + $1 - 1)); }
http_port() { echo $((first_ports[2] + $1 - 1)); }
etcd_port() { echo $((first_ports[3] + $1 - 1)); }
listens() { (: </dev/tcp/127.0.0.1/"$1") 2>/dev/null; }
fail() { echo "run.sh: $*" >&2; exit 1; }

all_of() {  # FUNCTION COUNT: its value for so many nodes as host:port, separated by commas
  local list="" node
  for ((node = 1; node <= $2; node++)); do list+="${list:+,}127.0.0.1:$("$1" "$node")"; done
  echo "$list"
}

# shellcheck disable=SC2317  # A trap calls it.
stop_nodes() {
  local status=$? pid waited=0 alive
  trap '' INT TERM
  trap - EXIT
  for pid in "${pids[@]}"; do kill -TERM "$pid" 2>/dev/null || true; done
  while ((waited < stop_timeout_seconds * 10)); do
    alive=false
    for pid in "${pids[@]}"; do kill -0 "$pid" 2>/dev/null && alive=true; done
    $alive || break
    sleep 0.1
    waited=$((waited + 1))
  done
  for pid in "${pids[@]}"; do
    if kill -KILL "$pid" 2>/dev/null; then
      echo "run.sh: process $pid did not stop in $stop_timeout_seconds s and was killed" >&"$errors"
      status=1
    fi
  done
  wait 2>/dev/null || true
  exit "$status"
}

build() {
  if [[ -n "$programs" ]]; then
    rasputind="$programs/rasputind"
    rasputin="$programs/rasputin"
    [[ -x "$rasputind" && -x "$rasputin" ]] ||
      fail "$programs does not hold rasputind and rasputin; correct or leave out --programs"
    return
  fi
  third_party/build_programs.sh
  rasputind="$PWD/bazel-bin/server/rasputind"
  rasputin="$PWD/bazel-bin/client/rasputin"
}

# The nodes inherit the lock, so it lasts as long as any of them.
lock_folder() {
  local lock
  mkdir -p "$folder" || fail "choose another folder with --dir"
  exec 9<"$folder"
  flock --nonblock 9 ||
    fail "a cluster runs in $folder; stop it, or give this one its own --dir and --base-port"
  [[ "$folder" -ef _rasputin_test || -e "$counts" || -z "$(ls -A "$folder")" ]] ||
    fail "$folder holds other files; give --dir a new or empty folder"
  # A node that was started by hand holds only the lock that rasputind takes on its data.
  for lock in "$folder"/node[1-9]/data/LOCK; do
    [[ ! -e "$lock" ]] || flock --nonblock "$lock" true ||
      fail "the node of ${lock%/LOCK} still runs; stop it first"
  done
}

# Sets `nodes` and `seeds`. Only the first nodes are seeds, because later ones must join them.
count_nodes() {
  local kept=0
  seeds=0
  if ! $fresh && [[ -s "$counts" ]]; then
    read -r kept seeds <"$counts"
  elif ! $fresh; then  # Version 0.1.0 did not write the counts down.
    while [[ -e "$folder/node$((kept + 1))/start.sh" ]]; do seeds=$((++kept)); done
  fi
  if ((kept == 0)); then
    seeds="${nodes:=3}"
    return
  fi
  echo "Going on with the data in $folder; --fresh would delete it."
  if ((${nodes:=$kept} < kept)); then
    echo "That data lies on $kept nodes, so all $kept start. For $nodes, add --fresh or --dir."
    nodes="$kept"
  fi
}

refuse_ports_in_use() {
  local node port ports
  for ((node = 1; node <= nodes; node++)); do
    ports=("$(peer_port "$node")" "$(client_port "$node")" "$(http_port "$node")")
    if $etcd; then ports+=("$(etcd_port "$node")"); fi
    for port in "${ports[@]}"; do
      ! listens "$port" || fail "port $port is in use; stop what listens there, or use --base-port"
    done
  done
}

start_node() {  # NODE
  local home="$folder/node$1"
  mkdir -p "$home"
  local command=("$rasputind" --listen-host=127.0.0.1 --advertise-host=127.0.0.1
    --peer-port="$(peer_port "$1")" --cli-port="$(client_port "$1")"
    --http-port="$(http_port "$1")" --storage-dir="$home/data" --logfile="$home/log"
    --memory-percent=$((100 / nodes)) --seed-peers="$(all_of peer_port "$seeds")"
    --tls=off --console-secret-file="$console_secret")
  if $etcd; then command+=(--etcd-keyspace=etcd --etcd-ports="$(etcd_port "$1")"); fi
  printf '#!/bin/bash\n# Starts node %s again; Ctrl-C stops it.\nexec %s\n' "$1" \
    "$(printf '%q ' "${command[@]}")" >"$home/start.sh"
  chmod +x "$home/start.sh"
  "${command[@]}" >"$home/output" 2>&1 </dev/null &
  pids+=($!)
}

# Reports each node that stops until none is left.
watch_nodes() {
  local node code others left="$nodes" gone=()
  while ((left > 0)); do
    for ((node = 1; node <= nodes; node++)); do
      if [[ -n "${gone[node]:-}" ]] || kill -0 "${pids[node - 1]}" 2>/dev/null; then continue; fi
      code=0
      wait "${pids[node - 1]}" 2>/dev/null || code=$?
      gone[node]=yes
      left=$((left - 1))
      unset "pids[node - 1]"
      others=""
      ((left == 0)) || others="; the others go on"
      echo "node $node stopped (exit $code)$others; start it again with:"
      echo "  $(tail -n 1 "$folder/node$node/start.sh" | sed 's/^exec //')"
    done
    sleep 0.2
  done
}

has_open_ports() {  # NODE
  listens "$(peer_port "$1")" && listens "$(client_port "$1")" && listens "$(http_port "$1")"
}

await_node() {  # NODE
  local waited=0 home="$folder/node$1"
  until has_open_ports "$1"; do
    if ! kill -0 "${pids[$1 - 1]}" 2>/dev/null; then
      cat "$home/output" >&2
      fail "node $1 stopped by itself; its log is $home/log"
    fi
    ((waited < start_timeout_seconds * 10)) ||
      fail "node $1 did not come up within $start_timeout_seconds s; its log is $home/log"
    sleep 0.1
    waited=$((waited + 1))
  done
}

# The nodes create the keyspace once the cluster is initialised. Returns 1 if one does not serve it.
await_keyspace() {
  local node waited=0 status=0
  for ((node = 1; node <= nodes; node++)); do
    until listens "$(etcd_port "$node")"; do
      if ((++waited > start_timeout_seconds * 10)); then
        echo "run.sh: node $node does not serve etcd's API; see $folder/node$node/log" >&2
        status=1
        break
      fi
      sleep 0.1
    done
  done
  return "$status"
}

expect() {  # EXIT_CODE EXPECTED_OUTPUT COMMAND...: an empty expectation accepts any output
  local want_code="$1" want="$2" got code=0 endpoints
  # The last node is asked first. The others answer if it still joins, or if its store was removed.
  endpoints="127.0.0.1:$(client_port "$nodes"),$(all_of client_port $((nodes - 1)))"
  shift 2
  got="$("$rasputin" --endpoints "${endpoints%,}" --timeout 60s "$@" 2>&1 </dev/null)" || code=$?
  printf '  rasputin %-50s -> %s (exit code %d)\n' "$*" "${got//$'\n'/ | }" "$code"
  if [[ $code -ne $want_code || (-n "$want" && "$got" != *"$want"*) ]]; then
    fail "expected exit code $want_code and '$want' from: rasputin $*"
  fi
}

round() {
  local key="run.sh-$$"  # The keys of the user stay untouched.
  expect 0 "" kv set "$key" hello
  expect 0 hello kv get "$key"
  expect 0 "" kv cas "$key" goodbye --expect hello
  expect 1 goodbye kv cas "$key" again --expect hello
  expect 0 goodbye kv del "$key"
  expect 1 "" kv get "$key"
}

build
lock_folder
count_nodes
refuse_ports_in_use
if $fresh; then rm -rf "$folder"/node[1-9] "$folder"/node[1-9].log; fi
echo "$nodes $seeds" >"$counts"
if $fresh || [[ ! -s "$console_secret" ]]; then
  (umask 077 && od -An -N16 -tx1 /dev/urandom | tr -d ' ' >"$console_secret")
fi
trap stop_nodes EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
for ((node = 1; node <= nodes; node++)); do start_node "$node"; done
for ((node = 1; node <= nodes; node++)); do await_node "$node"; done
"$rasputin" --endpoints "$(all_of client_port "$seeds")" cluster init </dev/null ||
  fail "the cluster could not be initialised; logs are under $folder"
echo "The round of a key:"
round
# The cluster stays up without the keyspace, so that its user can look for the cause.
if $etcd && ! await_keyspace && $check; then exit 1; fi

for ((node = 1; node <= nodes; node++)); do
  kill -0 "${pids[node - 1]}" 2>/dev/null ||
    fail "node $node stopped by itself; its log is $folder/node$node/log"
done
$check && { echo "run.sh: $nodes nodes answered as they should"; exit 0; }
echo
for ((node = 1; node <= nodes; node++)); do
  echo "node $node: clients 127.0.0.1:$(client_port "$node")," \
    "HTTP 127.0.0.1:$(http_port "$node"), peers 127.0.0.1:$(peer_port "$node")," \
    "process ${pids[node - 1]}, started again by ${folder#"$root"/}/node$node/start.sh"
done
echo "Console: http://127.0.0.1:$(http_port 1)/#secret=$(<"$console_secret")"
echo "Try: ${rasputin#"$root"/} --endpoints $(all_of client_port "$nodes") kv set key value"
if $etcd; then echo "Try: etcdctl --endpoints $(all_of etcd_port "$nodes") put key value"; fi
echo "Data and logs are under ${folder#"$root"/}/. Ctrl-C stops all nodes and keeps the data."
# On 2 bash would report in its own words, with the whole command, that a node was killed.
exec 3>&2
errors=3
watch_nodes 2>/dev/null
fail "all nodes have stopped; logs are under $folder"

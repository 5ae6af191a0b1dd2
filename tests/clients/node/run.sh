#!/bin/bash
# Runs the steps of the Node library for the suite. tests/clients/README.md defines the verbs.
#
# Each folder of runtimes/ pins a set of packages. The cache has a project for each, with copies of
# the library and the driver. After a change of a package.json there, renew its lock file with
# `npm install --package-lock-only --omit-lockfile-registry-resolved`.
#
# The further verb `tools` prints the folder of the linter, which tests/tools/lint uses too.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
library="$(realpath "$here/../../../client/node")"
cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/node}"
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false
long="${RASPUTIN_CLIENT_LONG:-false}"
runtimes=(newest)
if $long; then runtimes+=(oldest); fi

# Installs the packages of a runtime unless they are there.
fetch() (
  local pins="$here/runtimes/$1" project="$cache/$1"
  mkdir -p "$project"
  exec 9>"$project/lock"
  flock 9
  if ! cmp -s "$pins/package-lock.json" "$project/installed.json"; then
    cp "$pins"/package{,-lock}.json "$project"
    (cd "$project" && npm ci --ignore-scripts --prefer-offline >&2)
    cp "$pins/package-lock.json" "$project/installed.json"
  fi
)

# Copies the present sources into the project of a runtime. No driver of it may be running.
prepare() {
  local project="$cache/$1"
  fetch "$1"
  rm -rf "$project"/{library,driver,node_modules/rasputin-client}
  mkdir "$project/library"
  tar -C "$library" --exclude=./node_modules -c . | tar -C "$project/library" -x
  ln -s ../library "$project/node_modules/rasputin-client"
  cp -r "$here"/{driver,bench.js,crowd.js,speed.js} "$project"
}

lint() {
  # The unit tests may be running in the first copy.
  rm -rf "$cache/newest/linted"
  cp -r "$cache/newest"/{library,linted}
  cd "$cache/newest/linted"
  PATH="$cache/newest/node_modules/.bin:$PATH"
  # For so short a run, V8's optimiser costs more than it saves.
  node --no-opt --{min,max}-semi-space-size=64 --single-threaded-gc "$(command -v tsc)" \
    --skipDefaultLibCheck
  node --no-opt tools/signatures.js --check
  cp -r ../{driver,bench.js,crowd.js,speed.js} test
  biome ci --error-on-warnings
}

unit() {
  for runtime in "${runtimes[@]}"; do
    (cd "$cache/$runtime/library" && RASPUTIN_VECTORS="$library/../spec/vectors" npm test --silent)
  done
}

install() {
  local source address version
  echo '{"private": true}' >"$2/package.json"
  if [[ "$1" == line ]]; then
    cd "$2"
    exec bash -ec "$3"
  elif [[ "$1" == file ]]; then
    source="$(realpath "$3"/rasputin-client-*.tgz)"
  else
    address="$(cat "$library/../../ADDRESS")" version="$(cat "$library/../../VERSION")"
    source="git+https://$address#client-node-v$version"
  fi
  cd "$2"
  npm install "$source"
}

case "${1:-}" in
  prepare)
    for runtime in "${runtimes[@]}"; do
      prepare "$runtime"
      echo "driver node-$runtime"
    done
    $long || echo "long the driver and the unit tests of Node's oldest runtime"
    ;;
  tools)
    fetch newest
    echo "$cache/newest/node_modules/.bin"
    ;;
  driver) exec node "$cache/${2#node-}/driver/main.js" ;;
  lint) lint ;;
  unit) unit ;;
  install) install "${@:2}" ;;
  sample)
    cp "$3" "$2/sample.mjs"
    exec node "$2/sample.mjs"
    ;;
  crowd)
    [[ "$2" == prepare ]] || exec node "$cache/newest/crowd.js" "${@:2}"
    prepare newest
    ;;
  speed)
    [[ "$2" == prepare ]] ||
      NODE_PATH="$cache/newest/node_modules" exec node "$cache/newest/speed.js" "${@:2}"
    prepare newest
    ;;
  bench)
    if [[ "$2" == prepare ]]; then
      prepare newest
      prepare etcd
    elif [[ "$2" == etcd ]]; then
      exec node "$cache/etcd/bench.js" "${@:2}"
    else
      exec node "$cache/newest/bench.js" "${@:2}"
    fi
    ;;
  *)
    echo "usage: run.sh prepare|driver|lint|unit|install|sample|bench|crowd|speed|tools ..." >&2
    exit 2
    ;;
esac

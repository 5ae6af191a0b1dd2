#!/bin/bash
# Runs the steps of the Node library for the suite. tests/clients/README.md defines the verbs.
#
# Each folder of runtimes/ pins a set of packages. The cache has a project for each, with copies of
# the library and the driver. After a change of a package.json there, renew its lock file with
# `npm install --package-lock-only --omit-lockfile-registry-resolved`.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
library="$(realpath "$here/../../../client/node")"
cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/node}"
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false

# Installs the packages of a runtime unless they are there, and copies the present sources.
prepare() {
  local pins="$here/runtimes/$1" project="$cache/$1"
  mkdir -p "$project"
  if ! cmp -s "$pins/package-lock.json" "$project/installed.json"; then
    cp "$pins"/package{,-lock}.json "$project"
    (cd "$project" && npm ci --ignore-scripts --prefer-offline >&2)
    cp "$pins/package-lock.json" "$project/installed.json"
  fi
  rm -rf "$project"/{library,driver,node_modules/rasputin-client}
  mkdir "$project/library"
  tar -C "$library" --exclude=./node_modules -c . | tar -C "$project/library" -x
  ln -s ../library "$project/node_modules/rasputin-client"
  cp -r "$here"/{driver,bench.js} "$project"
}

lint() {
  prepare newest
  cd "$cache/newest/library"
  PATH="$cache/newest/node_modules/.bin:$PATH"
  npm run --silent lint
  cp -r ../{driver,bench.js} test
  biome ci --error-on-warnings test
  rm -r test/{driver,bench.js}
}

unit() {
  for runtime in oldest newest; do
    prepare "$runtime"
    (cd "$cache/$runtime/library" && RASPUTIN_VECTORS="$library/../spec/vectors" npm test --silent)
  done
}

install() {
  local source address version
  if [[ "$1" == file ]]; then
    source="$(realpath "$3"/rasputin-client-*.tgz)"
  else
    address="$(cat "$library/../../ADDRESS")" version="$(cat "$library/../../VERSION")"
    source="git+https://$address#client-node-v$version"
  fi
  cd "$2"
  echo '{"private": true}' >package.json
  npm install "$source"
}

case "${1:-}" in
  prepare)
    for runtime in oldest newest; do
      prepare "$runtime"
      echo "driver node-$runtime"
    done
    ;;
  driver) exec node "$cache/${2#node-}/driver/main.js" ;;
  lint) lint ;;
  unit) unit ;;
  install) install "${@:2}" ;;
  sample)
    cp "$3" "$2/sample.mjs"
    exec node "$2/sample.mjs"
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
    echo "usage: run.sh prepare|driver|lint|unit|install|sample|bench ..." >&2
    exit 2
    ;;
esac

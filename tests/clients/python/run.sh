#!/bin/bash
# Runs the steps of the Python library for the suite. tests/clients/README.md defines the verbs.
#
# Each file of pins/ becomes a virtual environment in the cache. The library runs from its sources.
# There are two further verbs: `variants` lists the wrong variants with the scenarios that catch
# them, and `tools` prints the folder of the pinned tools.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
root="$(realpath "$here/../../..")"
library="$root/client/python"
cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/python}"
# shellcheck source=third_party/test_tools.sh
source "$root/third_party/test_tools.sh"
export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ROOT_USER_ACTION=ignore
export PYTHONPYCACHEPREFIX="$cache/bytecode"
unset PYTHONDONTWRITEBYTECODE
long="${RASPUTIN_CLIENT_LONG:-false}"
runtimes=(newest)
# The oldest gRPC has no wheel for a later Python than 3.11.
if $long && [[ "$(realpath "$RASPUTIN_TEST_PYTHON")" == *3.11 ]]; then runtimes+=(oldest); fi

# Runs pip for an environment that has none. Python brings it as a wheel, which Debian moves.
pip_in() {
  local wheels=(/usr/share/python-wheels/pip-*.whl)
  [[ "$RASPUTIN_TEST_TOOLS" == system ]] ||
    wheels=("${RASPUTIN_TEST_PYTHON%/bin/*}"/lib/python*/ensurepip/_bundled/pip-*.whl)
  "$1/bin/python" "${wheels[0]}/pip" "${@:2}" >&2
}

# Makes the environment of this name from these files of pins/, unless it is up to date.
environment() {
  local folder="$cache/$1" pins
  pins="$(echo "# $(realpath "$RASPUTIN_TEST_PYTHON")" && cd "$here/pins" && cat "${@:2}")"
  if [[ ! -e "$folder/pins.txt" || "$pins" != "$(cat "$folder/pins.txt")" ]]; then
    "$RASPUTIN_TEST_PYTHON" -m venv --clear --without-pip "$folder"
    echo "$pins" >"$folder/wanted.txt"
    pip_in "$folder" install --quiet --no-compile --no-deps --only-binary :all: \
      -r "$folder/wanted.txt"
    mv "$folder/wanted.txt" "$folder/pins.txt"
  fi
}

oldest() { environment oldest oldest.txt pytest.txt; }
newest() { environment newest newest.txt pytest.txt tools.txt; }

# Replaces the script with the Python of an environment, which finds the library's sources.
run_in() { PYTHONPATH="$library/src" exec "$cache/$1/bin/python" "${@:2}"; }

driver() {
  case "$1" in
    variant-*) run_in newest "$here/driver.py" blocking "${1#variant-}" ;;
    python-aio-*) run_in "${1##*-}" "$here/driver.py" aio ;;
    *) run_in "${1##*-}" "$here/driver.py" blocking ;;
  esac
}

lint() {
  newest
  local tools="$cache/newest/bin"
  cd "$library"
  ./generate.sh --check
  "$tools/ruff" check --no-cache . "$here"
  "$tools/ruff" format --no-cache --check src tests ./*.py "$here"
  "$tools/mypy" --strict --cache-dir "$cache/mypy" src make_blocking.py
}

unit() {
  local programs="${RASPUTIN_BIN:-$root/bazel-bin}"
  export PATH="$programs/server:$programs:$PATH"
  cd "$library"
  for runtime in "${runtimes[@]}"; do
    "$runtime"
    "$cache/$runtime/bin/python" -m pytest --quiet -p no:cacheprovider
  done
}

install() {
  local source
  if [[ "$1" == line ]]; then
    "$RASPUTIN_TEST_PYTHON" -m venv "$2/.venv"
    cd "$2"
    PATH="$PWD/.venv/bin:$PATH" PIP_CONSTRAINT="$here/pins/newest.txt" exec bash -ec "$3"
  elif [[ "$1" == file ]]; then
    source="$(realpath "$3"/rasputin-*.whl)"
  else
    source="git+https://$(cat "$root/ADDRESS")@v$(cat "$root/VERSION")#subdirectory=client/python"
  fi
  "$RASPUTIN_TEST_PYTHON" -m venv --without-pip "$2/.venv"
  pip_in "$2/.venv" install --quiet --no-compile -c "$here/pins/newest.txt" "$source"
}

case "${1:-}" in
  prepare)
    newest
    echo "driver python-newest"
    if [[ "${runtimes[*]}" == *oldest ]]; then
      oldest
      printf 'driver python-%s\n' oldest aio-{oldest,newest}
    elif $long; then
      echo "driver python-aio-newest"
      echo "skip the oldest runtime: it needs Python 3.11, which RASPUTIN_TEST_TOOLS=locked brings"
    else
      echo "long both drivers of asyncio, and the driver and unit tests of Python's oldest runtime"
    fi
    ;;
  driver) driver "$2" ;;
  lint | unit | install) "$@" ;;
  sample)
    cp "$3" "$2/sample.py"
    exec "$2/.venv/bin/python" "$2/sample.py"
    ;;
  bench | crowd | failover)
    [[ "$2" == prepare ]] || run_in bench "$here/$1.py" "${@:2}"
    environment bench newest.txt etcd.txt
    ;;
  speed)
    [[ "$2" == prepare ]] || run_in newest "$here/speed.py" "${@:2}"
    newest
    ;;
  variants)
    newest
    run_in newest "$here/variants.py"
    ;;
  tools)
    newest
    echo "$cache/newest/bin"
    ;;
  *)
    echo "usage: run.sh prepare|driver|lint|unit|install|sample|bench|speed|variants|tools ..." >&2
    exit 2
    ;;
esac

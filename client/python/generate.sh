#!/bin/bash
# Writes src/rasputin/blocking from src/rasputin/aio. With --check, it only compares.
#
# It takes ruff from the tools that the suite pins, because another version may format differently.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
tools="$("$here/../../tests/clients/python/run.sh" tools)"
exec "$tools/python" -B "$here/make_blocking.py" "$tools/ruff" "$@"

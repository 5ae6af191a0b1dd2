#!/bin/bash
# Measures Rasputin beside etcd and the limits of this machine. See README.md, or pass --help.
set -euo pipefail
exec /usr/bin/python3 -B "$(dirname "${BASH_SOURCE[0]}")/compare.py" "$@"

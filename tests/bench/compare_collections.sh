#!/bin/bash
# Measures logs, objects, time series and early answers beside other systems. See README.md.
set -euo pipefail
exec "$(dirname "${BASH_SOURCE[0]}")/compare_etcd.sh" --sections collections \
  --rounds 3 --seconds 2 --quiet-patience 0.4 "$@"

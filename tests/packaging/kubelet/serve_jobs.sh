#!/bin/bash
# Runs in the emulated machine, and starts each script that machine.py names on the serial port.
set -u
export HOME=/root KUBECONFIG=/etc/kubernetes/super-admin.conf
cd "$HOME" || exit
exec </dev/virtio-ports/jobs
touch /share/booted
while read -r job; do
  (
    bash -eo pipefail "$job" </dev/null 2>&1 | cat >"$job.output"
    echo "${PIPESTATUS[0]}" >"$job.status"
  ) &
done

#!/bin/bash
# Runs a test, and ends its log with its processor time in user and kernel mode, for costs.py.
#
# That time includes the processes that the test has started and waited for.
TIMEFORMAT=$'\nprocessor seconds: %1U %1S'
time "$@"

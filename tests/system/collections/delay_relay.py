"""Runs the benchmark's relay as a process, so that a test can stop and kill it.

Arguments: PORT:SECONDS for each port, with the time of a round trip. The program writes a line
when it listens, and ends with its standard input.
"""

import contextlib
import sys

from tests.bench import relay

FRONT = "127.0.0.2"
BACK = "127.0.0.1"


def main() -> None:
    ports: dict[float, list[int]] = {}
    for port, seconds in (word.split(":") for word in sys.argv[1:]):
        ports.setdefault(float(seconds), []).append(int(port))
    with contextlib.ExitStack() as stack:
        for round_trip, numbers in ports.items():
            stack.enter_context(relay.delaying(FRONT, BACK, numbers, round_trip))
        print("listening", flush=True)
        sys.stdin.read()


if __name__ == "__main__":
    main()

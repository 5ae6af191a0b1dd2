"""Many blocking clients with a thread each. tests/bench/reconnect.py drives and describes it."""

import concurrent.futures
import logging
import sys
import time

import rasputin


def main(count, seconds, certs_dir, *lists):
    logging.getLogger("rasputin").setLevel(logging.ERROR)
    times = {"timeout": float(seconds), "attempt_timeout": float(seconds) * 3 / 10}
    if seconds == "10":
        times = {}  # Only the default timeout waits in a burst [L-2].
    clients = [
        rasputin.Client(lists[number % len(lists)], certs_dir=certs_dir, **times)
        for number in range(int(count))
    ]
    print("ready", flush=True)
    with concurrent.futures.ThreadPoolExecutor(10_000) as threads:
        for line in sys.stdin:
            began = time.monotonic()
            calls = [
                threads.submit(client.set, f"crowd/{number}", "here")
                for number, client in enumerate(clients * int(line))
            ]
            errors = [str(error) for call in calls if (error := call.exception())]
            outcome = [len(errors), time.monotonic() - began, *errors[:1]]
            print(*outcome, flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])

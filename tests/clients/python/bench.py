"""Measures this library or etcd's aetcd, both with tasks of asyncio. See tests/clients/README.md.

bench.py SYSTEM LOAD ENDPOINTS SECONDS
"""

import asyncio
import collections
import importlib.metadata
import random
import sys
import time

import aetcd

import rasputin

KEYS = [b"bench/%06d" % number for number in range(10000)]
VALUE = bytes(100)
done = 0


async def repeat(call, operations=1):
    global done
    while True:
        await call()
        done += operations


async def keep_pipeline_full(start):
    global done
    under_way = collections.deque()
    while True:
        under_way.append(await start())
        if len(under_way) == 1024:
            await under_way.popleft()
            done += 1


def key():
    return random.choice(KEYS)


async def rasputin_loops(load, endpoints):
    client = rasputin.aio.Client(endpoints)
    target = client.pipeline() if load.startswith("pipeline") else client
    call = (lambda: target.get(key())) if load.endswith("get") else lambda: target.set(key(), VALUE)
    loops = [repeat(call) for _ in range(64)] if target is client else [keep_pipeline_full(call)]
    return client, loops


async def etcd_loops(load, endpoints):
    host, port = random.choice(endpoints).split(":")
    client = aetcd.Client(host, int(port), options={"grpc.enable_http_proxy": 0})
    await client.connect()
    steps = client.transactions
    calls = {
        "get": lambda: client.get(key()),
        "set": lambda: client.put(key(), VALUE),
        # A transaction of etcd must not write a key twice.
        "pipeline-get": lambda: client.transaction(
            [], [*map(steps.get, random.sample(KEYS, 100))], []
        ),
        "pipeline-set": lambda: client.transaction(
            [], [steps.put(one, VALUE) for one in random.sample(KEYS, 100)], []
        ),
    }
    count, operations = (10, 100) if load.startswith("pipeline") else (64, 1)
    return client, [repeat(calls[load], operations) for _ in range(count)]


async def main(system, load, endpoints, seconds):
    make_loops = etcd_loops if system == "etcd" else rasputin_loops
    client, loops = await make_loops(load, endpoints.split(","))
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(loop) for loop in loops]
        await asyncio.sleep(1)
        before, began = done, time.monotonic()
        await asyncio.sleep(float(seconds))
        rate = (done - before) / (time.monotonic() - began)
        for task in tasks:
            task.cancel()
    name = f"aetcd {importlib.metadata.version('aetcd')}" if system == "etcd" else "rasputin.aio"
    print(round(rate), name)
    # Nobody will ask for the results of the operations that are still under way.
    asyncio.get_running_loop().set_exception_handler(lambda *_: None)
    await client.close()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))

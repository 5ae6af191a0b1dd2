"""Gets keys, and puts and gets objects. tests/bench/libraries.py drives and describes it.

speed.py ENDPOINTS LIBRARIES
"""

import asyncio
import collections
import importlib
import os
import random
import sys
import time

KEYS = [b"bench/%06d" % number for number in range(10000)]


async def single(client, width, count, _):
    turns = iter(range(count))

    async def work():
        for _ in turns:
            assert await client.get(random.choice(KEYS))

    await asyncio.gather(*(work() for _ in range(width)))


async def pipeline(client, width, count, _):
    under_way = collections.deque()
    async with client.pipeline() as line:
        for _ in range(count):
            under_way.append(await line.get(random.choice(KEYS)))
            if len(under_way) == width:
                assert await under_way.popleft()


async def put(client, size, count, data):
    for _ in range(count):
        await client.objects("objects").put(str(size), data)


async def get(client, size, count, _):
    for _ in range(count):
        assert len((await client.objects("objects").get(str(size))).data) == size


async def main(endpoints, libraries):
    sys.path.insert(0, f"{libraries}/python/src")
    loads = {load.__name__: load for load in (single, pipeline, put, get)}
    async with importlib.import_module("rasputin").aio.Client(endpoints.split(",")) as client:
        while line := await asyncio.to_thread(sys.stdin.readline):
            load, size, count = line.split()
            data = os.urandom(int(size))
            spent, began = time.process_time(), time.monotonic()
            await loads[load](client, int(size), int(count), data)
            print(time.process_time() - spent, time.monotonic() - began, flush=True)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))

"""Tests [L-4] in programs of their own. The fake node answers a set with its client id."""

import time

import pytest

import rasputin


def test_children_work_while_the_parent_is_busy(run_program):
    run_program("""
        import concurrent.futures, os, signal, rasputin
        client = rasputin.Client(ENDPOINT, timeout=60)
        parent_id = client.set("key", "").version
        pipeline, subscription, stop = client.pipeline(), client.subscribe(), False

        def keep_calling():
            while not stop:
                assert client.set("key", "").version == parent_id
                pipeline.set("key", "").result()

        with concurrent.futures.ThreadPoolExecutor() as pool:
            busy = [pool.submit(keep_calling) for _ in range(3)] + [pool.submit(list, subscription)]
            statuses = []
            for _ in range(6):
                if (child := os.fork()) == 0:
                    signal.alarm(30)
                    with client.pipeline() as own:
                        ids = {client.set("key", "").version, own.set("key", "").result().version}
                    os._exit(parent_id in ids)
                statuses.append(os.waitpid(child, 0)[1])
            stop = True
            subscription.close()
        assert not any(statuses), statuses
        for future in busy:
            future.result()
    """)


def test_a_child_leaves_leases_pipelines_and_cursors_to_its_parent(run_program):
    run_program("""
        import os, sys, threading, pytest, rasputin
        with rasputin.Client(ENDPOINT) as client, client.grant_lease(60) as lease:
            with client.pipeline() as pipeline, client.scan() as scan:
                pipeline.set("key", "").result()
                if (child := os.fork()) == 0:
                    assert lease.lost and threading.active_count() == 1
                    pytest.raises(rasputin.ClosedError, pipeline.set, "key", "")
                    pytest.raises(rasputin.ClosedError, next, scan)
                    sys.exit()
                assert os.waitpid(child, 0)[1] == 0
                assert not lease.lost and next(scan) and pipeline.set("key", "").result()
    """)


def test_a_child_of_a_user_of_asyncio_fails_at_once(run_program):
    run_program("""
        import asyncio, gc, os, signal, pytest, rasputin
        gc.disable()  # The child inherits the garbage.

        async def main():
            async with rasputin.aio.Client(ENDPOINT) as client:
                await client.set("key", "")

        asyncio.run(main())
        if (child := os.fork()) == 0:
            signal.alarm(30)
            gc.collect()
            pytest.raises(rasputin.FailedPreconditionError, asyncio.run, main())
            pytest.raises(rasputin.FailedPreconditionError, rasputin.Client(ENDPOINT).get, "key")
            os._exit(0)
        assert os.waitpid(child, 0)[1] == 0
        asyncio.run(main())
    """)


def test_a_fork_may_meet_the_opening_of_the_first_channel(run_program):
    run_program("""
        import os, signal, threading, time, rasputin
        from rasputin import _channels, _forks
        open_channel, opening = _channels.open_channel, threading.Event()

        def open_slowly(*arguments):
            _channels.open_channel = open_channel
            opening.set()
            time.sleep(0.3)
            return open_channel(*arguments)

        _channels.open_channel = open_slowly
        client = rasputin.Client(ENDPOINT)
        first_call = threading.Thread(target=client.get, args=["key"])
        first_call.start()
        opening.wait()
        if (child := os.fork()) == 0:
            signal.alarm(30)
            os._exit(bool(_forks.connections) or not client.get("key"))
        assert os.waitpid(child, 0)[1] == 0
        first_call.join()
    """)


@pytest.mark.parametrize("mark", ["_forks.mark", "_forks._PidMark()"])
def test_a_child_of_a_fork_without_hooks_starts_afresh(run_program, mark):
    run_program(f"""
        import ctypes, os, signal, sys, pytest, rasputin
        from rasputin import _forks
        _forks.mark = {mark}
        _forks.mark[0] = 1

        def in_child(check):
            if (child := ctypes.PyDLL(None).fork()) == 0:
                signal.alarm(30)
                sys.exit(not check())
            assert os.waitpid(child, 0)[1] == 0

        with rasputin.Client(ENDPOINT) as before:
            before.set("key", "")
        client = rasputin.Client(ENDPOINT)
        pipeline, producer = client.pipeline(), client.logs("l").producer("raw")
        in_child(lambda: next(client.scan()))
        in_child(lambda: pipeline.set("key", "").result())
        in_child(lambda: producer.send("record") or producer.flush() or producer.appended)

        lease = client.grant_lease(60)
        in_child(lambda: lease.lost)
        in_child(lambda: pytest.raises(rasputin.FailedPreconditionError, client.set, "key", ""))
        assert client.set("key", "") and not lease.lost
    """)


def test_the_first_write_draws_the_id(monkeypatch, endpoint):
    with rasputin.Client(endpoint) as client, client.pipeline() as pipeline:
        client.get("key")
        monkeypatch.setattr("secrets.randbelow", lambda _: 41)
        assert client.set("key", "").version == pipeline.set("key", "").result().version == 42


@pytest.mark.parametrize("jump_seconds", [60, -60])
def test_a_restored_snapshot_draws_a_new_id(monkeypatch, endpoint, jump_seconds):
    with rasputin.Client(endpoint) as client, client.pipeline() as pipeline:
        assert client.set("key", "").version != pipeline.set("key", "").result().version
        restored_ns = time.time_ns() + jump_seconds * 10**9
        monkeypatch.setattr("time.time_ns", lambda: restored_ns)
        for drawn in 41, 99:
            monkeypatch.setattr("secrets.randbelow", lambda _, drawn=drawn: drawn)
            assert client.set("key", "").version == pipeline.set("key", "").result().version == 42

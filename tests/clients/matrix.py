"""Plays scenarios with drivers. Each driver has a process of the suite to itself."""

import concurrent.futures
import importlib
import multiprocessing
import os
import pathlib
import re
import signal
import threading
import time
import traceback

from tests.clients import costs, proxy
from tests.clients.driver import Driver
from tests.clients.languages import Language
from tests.clients.scene import SCENARIOS, NotApplicable, NotPermitted, Scene
from tests.harness.callers import Caller

for _file in sorted(pathlib.Path(__file__).with_name("scenarios").glob("*.py")):
    importlib.import_module(f"tests.clients.scenarios.{_file.stem}")

NOT_APPLICABLE = "-"
NOT_PERMITTED = "skip"
# Scenarios mostly wait, so more drivers than cores can play at a time.
_DRIVERS_AT_ONCE = 4


def names(pattern=""):
    """Returns the scenarios whose name has the pattern, or whose file's whole name matches it."""
    return [name for name, one in SCENARIOS.items() if re.search(pattern, name)
            or re.fullmatch(pattern, one.play.__module__.rpartition(".")[2])]


def _describe(error, driver):
    lines = [f"  {pathlib.Path(frame.filename).name}:{frame.lineno}: {frame.line}"
             for frame in traceback.extract_tb(error.__traceback__)
             if "/scenarios/" in frame.filename]
    return "\n".join([f"{type(error).__name__}: {error}", *lines, driver.complaints()]).rstrip()


def _play(language_name, driver_name, chosen, servers):
    """Returns the runtime, and for each scenario its seconds and None, a mark or the failure."""
    language = Language(language_name)
    upstream, direct = proxy.connect(servers.plain), Caller(servers.plain)
    driver = Driver(language, driver_name)
    outcomes = {}
    try:
        runtime = driver.call("hello").runtime
        for name in chosen:
            began, outcome = time.monotonic(), None
            try:
                if language_name in SCENARIOS[name].without:
                    raise NotApplicable
                with Scene(language_name, driver, servers, upstream, direct) as scene:
                    scene.connect()
                    SCENARIOS[name].play(scene)
                    driver.call("stop")
                    driver.call("close")
            except NotApplicable:
                outcome = NOT_APPLICABLE
            except NotPermitted:
                outcome = NOT_PERMITTED
            except Exception as error:
                outcome = _describe(error, driver)
                driver.kill()
                driver = Driver(language, driver_name)
            outcomes[name] = (time.monotonic() - began, outcome)
    except AssertionError as error:
        return "?", {name: (0, _describe(error, driver)) for name in chosen}
    finally:
        driver.kill()
    return runtime, outcomes


def _play_and_measure(*job):
    before = costs.of_process()
    return *_play(*job), costs.of_process() - before


def _enter_own_session():
    """Linux shares the processors among sessions first, and that of the suite has the compilers."""
    def end_with_the_suite():
        multiprocessing.parent_process().join()
        os._exit(1)
    os.setsid()
    threading.Thread(target=end_with_the_suite, daemon=True).start()


def interrupt(*_):
    """Handles SIGINT and SIGTERM, which do not reach the sessions of the players."""
    for player in multiprocessing.active_children():
        os.kill(player.pid, signal.SIGINT)
    raise KeyboardInterrupt


def play(jobs, servers):
    """Takes (language, driver, scenarios), and yields (driver, runtime, outcomes) in that order."""
    context = multiprocessing.get_context("spawn")
    with concurrent.futures.ProcessPoolExecutor(_DRIVERS_AT_ONCE, context,
                                                _enter_own_session) as pool:
        futures = [(job[1], pool.submit(_play_and_measure, *job, servers)) for job in jobs]
        for driver, future in futures:
            runtime, outcomes, seconds = future.result()
            costs.charge(seconds)
            yield driver, runtime, outcomes


def table(columns):
    """Formats the outcomes of several drivers, given as {driver: outcomes}."""
    rows = list(next(iter(columns.values())))
    width = max(map(len, rows))
    lines = [" ".join(["scenario".ljust(width), *columns])]
    words = {None: "ok", NOT_APPLICABLE: "-", NOT_PERMITTED: "skip"}
    for row in rows:
        cells = [words.get(outcomes[row][1], "FAIL").ljust(len(driver))
                 for driver, outcomes in columns.items()]
        lines.append(" ".join([row.ljust(width), *cells]).rstrip())
    return "\n".join(lines)

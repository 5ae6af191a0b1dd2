"""Limits a process to a share of one core with a control group of version 1 or 2. It needs root."""

import contextlib
import pathlib
from typing import Iterator

_ROOT = pathlib.Path("/sys/fs/cgroup")
# A short period makes the process slow rather than stop it for long.
_PERIOD_US = 10_000


@contextlib.contextmanager
def limit(pid: int, cores: float) -> Iterator[None]:
    """Puts the process into a group of its own. It must have ended when the context does."""
    unified = (_ROOT / "cgroup.controllers").exists()
    group = (_ROOT if unified else _ROOT / "cpu") / f"rasputin-bench-{pid}"
    quota_us = round(cores * _PERIOD_US)
    settings = ({"cpu.max": f"{quota_us} {_PERIOD_US}"} if unified else
                {"cpu.cfs_period_us": str(_PERIOD_US), "cpu.cfs_quota_us": str(quota_us)})
    with contextlib.ExitStack() as undo:
        try:
            group.mkdir()
            undo.callback(group.rmdir)
            for name, value in {**settings, "cgroup.procs": str(pid)}.items():
                (group / name).write_text(value)
        except OSError as error:
            raise OSError(f"cannot set up {group}: {error}; a processor limit needs root, the cpu "
                          "controller of cgroups, and at least 0.1 cores") from error
        yield

"""Gives the servers of a cluster a disk that can be made slow. slow_reads.cc does the work."""

import contextlib
from typing import Iterator

import builds
from clusters import Cluster


class SlowDisk:
    """It must be made before the cluster starts."""

    def __init__(self, cluster: Cluster) -> None:
        self._switch = cluster.folder / "slow-reads"
        self._switch.write_bytes(b"\0")
        cluster.environment = {"LD_PRELOAD": str(builds.slow_reads()),
                               "RASPUTIN_SLOW_READS": str(self._switch)}

    @contextlib.contextmanager
    def switched_on(self) -> Iterator[None]:
        # The servers have mapped the file, so it must never be truncated.
        with self._switch.open("r+b", buffering=0) as file:
            file.write(b"\1")
            try:
                yield
            finally:
                file.seek(0)
                file.write(b"\0")

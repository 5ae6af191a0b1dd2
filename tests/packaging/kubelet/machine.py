"""Runs the machine that prepare.sh has made, under QEMU and without a network card."""

import itertools
import pathlib
import subprocess
import time
from typing import Callable

_WAIT_SECONDS = 900
# Of these, all but the first two only save time under emulation.
_KERNEL_FLAGS = "root=/dev/vda rw console=ttyS0 mitigations=off norandmaps tsc=reliable apparmor=0"


class Machine:
    """The machine runs until `close`. It sees the folder `share` as /share."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.share = folder / "share"
        self._numbers = itertools.count()
        self._qemu = subprocess.Popen(
            ["setpriv", "--pdeathsig=KILL", "qemu-system-x86_64", *"""
             -nodefaults -nic none -display none -machine q35 -cpu Westmere -smp 2 -m 8G
             -accel tcg,thread=multi,tb-size=1024 -kernel kernel -initrd initrd
             -drive file=disk,format=raw,if=virtio,cache=unsafe -device virtio-rng-pci
             -virtfs local,path=share,mount_tag=share,security_model=none -serial file:console.log
             -device virtio-serial-pci -chardev stdio,id=jobs
             -device virtserialport,chardev=jobs,name=jobs""".split(), "-append", _KERNEL_FLAGS],
            cwd=folder, stdin=subprocess.PIPE, text=True)

    def close(self) -> None:
        with self._qemu:
            self._qemu.kill()

    def wait(self, claim: str, holds: Callable[[], object], pause_seconds: float = 3) -> None:
        deadline = time.monotonic() + _WAIT_SECONDS
        while not holds():
            assert self._qemu.poll() is None, f"QEMU has ended before {claim}"
            assert time.monotonic() < deadline, f"waited in vain until {claim}"
            time.sleep(pause_seconds)

    def attempt(self, script: str) -> tuple[int, str]:
        """Runs bash in root's home, and returns its exit code and all output.

        A command in the background must redirect its output.
        """
        job = self._begin(script)
        status = job.with_suffix(".status")
        self.wait(f"the end of: {script}", lambda: status.exists() and status.read_text(), 0.2)
        return int(status.read_text()), job.with_suffix(".output").read_text(errors="replace")

    def run(self, script: str) -> str:
        code, output = self.attempt(script)
        assert code == 0, f"{script}\nended with {code}:\n{output}"
        return output

    def reset(self) -> None:
        """Loses the machine's page cache, but nothing that has reached its disk."""
        self._begin("rm /share/booted; echo b >/proc/sysrq-trigger")
        self.wait("the reset", lambda: not (self.share / "booted").exists(), 0.2)

    def _begin(self, script: str) -> pathlib.Path:
        self.wait("the machine has booted", (self.share / "booted").exists, 0.2)
        job = self.share / "jobs" / str(next(self._numbers))
        job.write_text(script)
        print(f"/share/jobs/{job.name}", file=self._qemu.stdin, flush=True)
        return job

"""What the machine of a benchmark is, and what its disk can do."""

import os
import subprocess
import time
from pathlib import Path


def sync_milliseconds(directory, count=200):
    """What the disk takes for 4 KiB and a sync, at the median: the floor of every acknowledged write."""
    path = Path(directory) / "sync"
    times = []
    with open(path, "wb", buffering=0) as file:
        for _ in range(count):
            began = time.perf_counter()
            file.write(b"\0" * 4_096)
            os.fdatasync(file.fileno())
            times.append(time.perf_counter() - began)
    path.unlink()
    return sorted(times)[count // 2] * 1e3


def disk_megabytes_per_second(directory):
    """What `dd conv=fsync` writes, 1 GiB: the median of three."""
    path = Path(directory) / "dd"
    rates = []
    for _ in range(3):
        began = time.perf_counter()
        subprocess.run(
            ["dd", "if=/dev/zero", f"of={path}", "bs=4M", "count=256", "conv=fsync", "status=none"], check=True
        )
        rates.append(2**30 / 1e6 / (time.perf_counter() - began))
        path.unlink()
    return sorted(rates)[1]


def description():
    """One line about what this was measured on."""
    model = "unknown processor"
    for line in Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            model = line.split(":", 1)[1].strip()
            break
    return f"{os.cpu_count()} cores ({model}), Linux {os.uname().release}, loopback, one disk"

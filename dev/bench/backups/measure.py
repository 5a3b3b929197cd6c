"""Runs a bash script on a test machine, and prints its duration, CPU time and peak memory as JSON.

The CPU time is that of the whole machine, so it includes the database server. The memory is the sum over all processes
that started after the command, so it includes a scratch instance.
"""

import contextlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path


def read_processes() -> dict[int, tuple[float, float]]:
    """Returns the CPU seconds (including exited children) and the resident MiB of each process."""
    processes = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            fields = path.read_text().rpartition(")")[2].split()
            seconds = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
            processes[int(path.parent.name)] = (seconds, int(fields[21]) * os.sysconf("SC_PAGE_SIZE") / 2**20)
    return processes


def main() -> int:
    before, started, peak = read_processes(), time.monotonic(), 0.0
    command = subprocess.Popen(["bash", "-eo", "pipefail", sys.argv[1]], stdout=sys.stderr)
    while command.returncode is None:
        peak = max(peak, sum(memory for pid, (_, memory) in read_processes().items() if pid not in before))
        with contextlib.suppress(subprocess.TimeoutExpired):
            command.wait(0.2)
    seconds = time.monotonic() - started
    cpu = sum(each for each, _ in read_processes().values()) - sum(each for each, _ in before.values())
    print(json.dumps({"seconds": seconds, "cpuSeconds": cpu, "peakMib": peak}))
    return command.returncode


sys.exit(main())

"""Called by supervise.sh before every boot: python -m cloudlab.hypervisor wire|qemu UUID."""

import sys
from pathlib import Path

from . import network
from .machine import Machine

if len(sys.argv) != 3 or sys.argv[1] not in ("wire", "qemu"):
    sys.exit("usage: python -m cloudlab.hypervisor wire|qemu UUID")
machine = Machine(sys.argv[2])
if sys.argv[1] == "qemu":
    machine.vm.boot(machine.ns, Path(machine.config.image), machine.config.memory_mib, machine.config.nics)
network.wire(machine.ns, machine.config.nics)

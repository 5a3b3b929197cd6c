"""Usage: throttle_volume.py SERVER_ID READ WRITE. Limits a QEMU server's volume in bytes per second; 0 is unlimited."""

import sys

from cloudlab import settings
from cloudlab.hypervisor import qmp

server_id, read, write = sys.argv[1:]
monitor = settings.RUN / f"qmp-{server_id}"
(device,) = (disk["qdev"] for disk in qmp.execute(monitor, "query-block") if "/volume-" in disk.get("qdev", ""))
limits = {"bps": 0, "bps_rd": int(read), "bps_wr": int(write), "iops": 0, "iops_rd": 0, "iops_wr": 0}
qmp.execute(monitor, "block_set_io_throttle", {"id": device, **limits})

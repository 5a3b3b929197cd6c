"""A minimal client for the QEMU Machine Protocol.

`lab.sh` runs outside the virtual environment, so this module can use only the standard library.
"""

import json
import socket
from pathlib import Path
from typing import Any

from ..base.run import LabError


def execute(monitor: Path, command: str, arguments: dict[str, Any] | None = None) -> Any:
    """Sends one command to the QEMU monitor socket and returns its result."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(30)
        connection.connect(str(monitor))
        for request in ({"execute": "qmp_capabilities"}, {"execute": command, "arguments": arguments or {}, "id": 1}):
            connection.sendall(json.dumps(request).encode())
        with connection.makefile() as lines:
            reply = next((message for message in map(json.loads, lines) if "id" in message), None)
    if reply is None or "error" in reply:
        raise LabError(f"The QEMU command {command} failed: {reply['error']['desc'] if reply else 'QEMU exited'}")
    return reply["return"]

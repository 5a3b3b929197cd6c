"""What a stranger does by an address of its own.

usage: attacker.py scan ADDRESS...                     prints what is open, "ADDRESS PORT"
       attacker.py hold ADDRESS PORT COUNT SECONDS     connections that say nothing
"""

import asyncio
import sys

PORTS = [*range(1, 1025), 3306, 4444, 4567, 4568, 5432, 8080, 8404, 8405, 9200, 9201]


async def is_open(address: str, port: int) -> bool:
    try:
        _, writer = await asyncio.wait_for(asyncio.open_connection(address, port), 2)
    except (OSError, asyncio.TimeoutError):
        return False
    writer.close()
    return True


async def scan(*addresses: str) -> None:
    for address in addresses:
        found = await asyncio.gather(*(is_open(address, port) for port in PORTS))
        for port in (port for port, there in zip(PORTS, found) if there):
            print(address, port)


async def keep(address: str, port: int) -> None:
    """Comes back whenever it is thrown out."""
    while True:
        try:
            _, writer = await asyncio.open_connection(address, port)
            while not writer.is_closing():
                await writer.drain()
                await asyncio.sleep(1)
        except OSError:
            await asyncio.sleep(1)


async def many(address: str, port: str, count: str, seconds: str) -> None:
    await asyncio.wait([asyncio.ensure_future(keep(address, int(port))) for _ in range(int(count))],
                       timeout=int(seconds))


if __name__ == "__main__":
    does, *words = sys.argv[1:]
    asyncio.run({"scan": scan, "hold": many}[does](*words))

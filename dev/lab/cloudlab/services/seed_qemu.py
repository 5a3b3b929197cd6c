"""Adds Cinder to the service catalog, or creates the QEMU flavors and the stock image. Both steps are safe to repeat.

Usage: python -m cloudlab.services.seed_qemu catalog|flavor
"""

import sys

from .. import settings
from . import config, seed
from .rest import Api


def register_cinder(keystone: Api) -> None:
    # The Pulumi provider looks for the older service type, volumev3.
    for name, service_type in (("cinder", "block-storage"), ("cinderv3", "volumev3")):
        service = keystone.ensure("/services", "service", name, type=service_type)
        if not keystone.call("GET", "/endpoints", params={"service_id": service["id"]})["endpoints"]:
            keystone.call("POST", "/endpoints", json={"endpoint": {
                "service_id": service["id"], "interface": "public", "region_id": settings.REGION,
                "url": f"http://127.0.0.1:{settings.PORTS['cinder']}/v3/%(project_id)s"}})


if __name__ == "__main__":
    password = config.passwords()["admin"]
    if sys.argv[1] == "catalog":
        register_cinder(Api("identity", "admin", password))
    else:
        nova = Api("compute", "admin", password)
        nova.ensure("/flavors", "flavor", settings.QEMU_FLAVOR, vcpus=1, ram=1024, disk=10)
        nova.ensure("/flavors", "flavor", settings.DISKLESS_QEMU_FLAVOR, vcpus=1, ram=1024, disk=0)
        seed._image(Api("image", "admin", password, "/v2"), settings.STOCK_IMAGE, hw_machine_type="q35")

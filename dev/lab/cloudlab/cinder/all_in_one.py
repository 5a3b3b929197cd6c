"""Runs Cinder's API, its scheduler and one volume service per zone in one process, without a message broker.

Usage: python -m cloudlab.cinder.all_in_one PORT
"""

import os
import sys
import traceback

from cinder import monkey_patch

from .. import settings
from ..services import mariadb
from ..services.wsgi import serve


def main(port: int) -> None:
    # Cinder requires the threading backend and its object classes to be set up before the remaining imports.
    monkey_patch.patch("threading")
    from cinder import objects

    objects.register_all()
    from cinder import policy, service
    from cinder.db import migration
    from cinder.wsgi import wsgi
    from oslo_config import cfg

    cfg.CONF.register_opt(cfg.StrOpt("cluster"))
    sys.argv[1:] = ["--config-file", str(settings.CONFIG / "cinder/cinder.conf")]
    cfg.CONF(sys.argv[1:], project="cinder")
    mariadb.sql("create database if not exists cinder character set utf8mb3")
    migration.db_sync()
    application = wsgi.initialize_application()
    policy.init()  # The lazy initialization is not thread-safe.

    services = [service.Service.create(binary="cinder-volume", host=f"controller@{zone}", service_name=zone)
                for zone in settings.HYPERVISORS]
    for each in [*services, service.Service.create(binary="cinder-scheduler")]:
        each.start()
    serve(application, port, threads=8)


if __name__ == "__main__":
    try:
        main(int(sys.argv[1]))
    except Exception:
        traceback.print_exc()
        os._exit(1)  # A normal exit would wait for the services' threads.

import { file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import type { RequestCapacity } from "../capacity.ts";
import {
  CURRENT_RELEASE_SYMLINK,
  KEEP_ALIVE_SECONDS,
  type AppService,
  type AppServiceSettings,
  renderExecStartInRelease,
  type Runtime,
} from "../runtime.ts";
import { hasBuildStep } from "../options.ts";
import { MAX_HEADER_COUNT } from "../proxy/proxySettings.ts";

const GUNICORN_CONFIG = "/etc/gunicorn.conf.py";

/** WSGI applications under gunicorn, and ASGI applications under Uvicorn. */
export const python: Runtime = {
  capacity: { processes: 2, threads: 12, isAutoSized: true },
  memoryMibPerProcess: 23,
  supportedOptions: ["asgi", "command", "dependencies", "static", "wsgi"],
  systemdService: {
    type: "notify",
    start:
      () => `ExecStart=/usr/bin/gunicorn --config ${GUNICORN_CONFIG} --bind \${LISTEN_ADDRESS}:\${LISTEN_PORT} wsgi:application
ExecReload=/bin/kill -HUP $MAINPID
KillMode=mixed
`,
  },
  planCustomService,
  renderConfigFiles: ({ capacity, maxHeaderSize }) => [
    file(GUNICORN_CONFIG, renderGunicornConfig(capacity, maxHeaderSize)),
  ],
  heldPackages: ["^gunicorn$", "^python3", "^libpython3"],
  sampleAppFiles: ["wsgi.py"],
};

/**
 * Plans app.service for a group with `asgi`, `wsgi` or a build step. It has no ExecReload, because a reloaded server
 * would keep the previous release's virtual environment.
 */
function planCustomService(settings: AppServiceSettings): AppService | undefined {
  const { asgi, wsgi, internal, port, capacity } = settings;
  const service = (type: AppService["type"], command: string): AppService => ({
    type,
    start: () =>
      `Environment=PYTHONUNBUFFERED=1 HA_SET_WEB_CONCURRENCY=1\n${renderExecStartInRelease(command)}KillMode=mixed\n`,
  });
  if (asgi !== undefined) {
    const target = asgi.includes(":") ? asgi.replace("()", " --factory") : `${asgi}:application`;
    // Uvicorn's default for --workers is WEB_CONCURRENCY, which size-workers.sh sets.
    const workers = capacity.isAutoSized ? "" : ` --workers ${capacity.processes}`;
    return service(
      "simple",
      `python3 -m uvicorn ${target} --host ${internal} --port ${port}${workers} --timeout-keep-alive ${KEEP_ALIVE_SECONDS} --forwarded-allow-ips * --no-access-log`,
    );
  }
  if (wsgi === undefined && !hasBuildStep(settings)) return undefined;
  return service(
    "notify",
    `${SERVER_SCRIPTS_DIR}/start-gunicorn.sh --config ${GUNICORN_CONFIG} --bind ${internal}:${port} ${wsgi ?? "wsgi"}`,
  );
}

/**
 * Renders the gunicorn configuration: the release's own settings, overridden by those that load balancers and
 * deployments rely on. It also keeps a busy worker from accepting connections that an idle one could serve.
 */
function renderGunicornConfig(capacity: RequestCapacity, maxHeaderSize?: number): string {
  const { processes, threads, isAutoSized } = capacity;
  const fittedSettings = `
# size-workers.sh fits the counts to this server.
workers = int(os.environ.get("HA_PROCESSES", workers))
threads = worker_connections = int(os.environ.get("HA_THREADS", threads))
`;
  return `import errno
${isAutoSized ? "import os\n" : ""}import select
import sys
from pathlib import Path
from types import SimpleNamespace

from gunicorn.config import make_settings
from gunicorn.http import wsgi
from gunicorn.workers import gthread

# A release may bring settings of its own. What is set below is set after them.
RELEASE = Path("${CURRENT_RELEASE_SYMLINK}/gunicorn.conf.py")
if RELEASE.exists():
    told = {"__file__": str(RELEASE)}
    exec(compile(RELEASE.read_bytes(), RELEASE, "exec"), told)
    globals().update({name: told[name] for name in make_settings() if name in told})

# The folder itself, not the link to it: that leads to the next release while this one still answers. gunicorn has a folder in
# sys.path for good, so that after a reload modules would come from releases of before.
chdir = str(RELEASE.parent.resolve())
sys.path[:] = [chdir, *(each for each in sys.path if Path(each).parent != Path(chdir).parent)]

# Whether a client came by HTTPS only the load balancer knows. Nobody else reaches this port (/etc/nftables.conf).
forwarded_allow_ips = "*"

# With the application loaded before its workers, a reload would go on with the old release.
preload_app = False

# By default a worker whose threads are all busy, with downloads say, accepts 1,000 connections more, and answers none of
# them while the other worker is idle.
worker_class = "gthread"
workers = ${processes}
threads = worker_connections = ${threads}
keepalive = ${KEEP_ALIVE_SECONDS}
limit_request_fields = ${MAX_HEADER_COUNT}
${maxHeaderSize === undefined ? "" : `limit_request_field_size = ${maxHeaderSize}\n`}${isAutoSized ? fittedSettings : ""}

def accept(worker, server, listener):
    """As gunicorn 20: a connection has a thread at once. Later ones wait for its first byte first, and a worker that has
    accepted as many as it may does not wait for anything but threads (gunicorn's issue 3146)."""
    try:
        connection, client = listener.accept()
    except OSError as error:
        if error.errno not in (errno.EAGAIN, errno.EWOULDBLOCK, errno.ECONNABORTED):
            raise
        return
    worker.nr_conns += 1
    worker.enqueue_req(gthread.TConn(worker.cfg, connection, client, server))


def handle(worker, connection):
    """Serves all requests of a connection in one thread. gunicorn's own keep-alive would queue a request in a busy worker,
    and would drop idle connections when the worker exits for a reload or for max_requests."""
    worker.max_keepalived = 1
    poller = select.poll()
    poller.register(connection.sock, select.POLLIN)
    while worker.original_handle(connection)[0] and poller.poll(worker.cfg.keepalive * 1000):
        pass
    return False, connection


def should_close(response):
    """gunicorn sends an application's body even where HTTP allows none, which would corrupt the next response. A request
    without X-Forwarded-Proto comes from a client of a TCP service, which must not hold an idle thread."""
    return (
        response.original_should_close()
        or response.req.method == "HEAD"
        or response.status_code in (204, 304)
        or "X-FORWARDED-PROTO" not in dict(response.req.headers)
    )


def write(response, data):
    """Sends the headers together with the start of the body. Each HAProxy would forward them as a packet of their own."""
    if response.headers_sent:
        return response.original_write(data)
    connection, parts = response.sock, []
    response.sock = SimpleNamespace(sendall=parts.append)
    try:
        response.original_write(data)
    finally:
        response.sock = connection
        connection.sendall(b"".join(parts))


# A reload runs this file again in the same process.
if not hasattr(gthread.ThreadWorker, "original_handle"):
    gthread.ThreadWorker.original_handle = gthread.ThreadWorker.handle
    wsgi.Response.original_should_close = wsgi.Response.should_close
    wsgi.Response.original_write = wsgi.Response.write
gthread.ThreadWorker.accept = accept
gthread.ThreadWorker.handle = handle
gthread.ThreadWorker.check_config = lambda *_: None  # would warn that keep-alive is impossible
wsgi.Response.should_close = should_close
wsgi.Response.write = write
`;
}

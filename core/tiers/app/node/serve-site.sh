#!/bin/sh
# serve-site.sh FOLDER: serves that folder of the release with nginx, on $PORT. The `command` of `runtime: static`.
set -eu

if [ ! -f "$1/index.html" ]; then
    echo "The release has no ${1%/}/index.html. Set appServers.<name>.documentRoot to the folder that contains the site." >&2
    exit 1
fi

WORK=/tmp/site # private to the service
mkdir -p $WORK
cat >$WORK/nginx.conf <<END
daemon off;
worker_processes auto;
pid $WORK/nginx.pid;
events { worker_connections 16384; }

http {
    include /etc/nginx/mime.types;
    types { text/javascript mjs; application/manifest+json webmanifest; }
    default_type application/octet-stream;
    access_log off;
    log_not_found off;
    server_tokens off;
    sendfile on;
    send_timeout 1d;
    large_client_header_buffers 4 64k;
    # This server knows neither the public port nor the scheme.
    absolute_redirect off;
$(printf "    %s_temp_path $WORK;\n" client_body fastcgi proxy scgi uwsgi)

    # A cached page would refer to the assets of a release that is gone.
    map \$sent_http_content_type \$expiry { default off; ~^text/html epoch; }
    expires \$expiry;

    server {
        listen $PORT backlog=4096;
        root $PWD/$1;
        $([ ! -f "$1/404.html" ] || echo 'error_page 404 /404.html;')
        location ~ /\\.(?!well-known/) { return 404; }
        location / {
            # A folder that has a page gets a redirect that adds the slash, on which its relative links depend.
            if (-f \$request_filename/index.html) { break; }
            try_files \$uri \$uri.html /200.html =404;
        }
    }
}
END
exec /usr/sbin/nginx -e stderr -c $WORK/nginx.conf

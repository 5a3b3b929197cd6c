#!/bin/sh
# serve-site.sh FOLDER: serves that folder of the release with nginx, on $PORT. The `command` of `runtime: static`.
set -eu

if [ ! -f "$1/index.html" ]; then
    echo "The release has no ${1%/}/index.html. Set appServers.<name>.documentRoot to the folder that contains the site." >&2
    exit 1
fi

WORK=/tmp/site # private to the service
mkdir -p $WORK
"${0%/*}/list-denied-paths.py" nginx "$1" >$WORK/denied.conf
# The header would override what a page in an older encoding declares.
charset=utf-8
! LC_ALL=C.UTF-8 grep -rqaxv --include='*.htm' --include='*.html' '.*' "$1/" || charset=off
ASSET_EXTENSIONS='[cm]?js|css|map|json|wasm|webmanifest|woff2?|[ot]tf|eot|a?png|jpe?g|gif|svg|webp|avif|ico|mp[34]|webm|pdf|txt|xml'

cat >$WORK/nginx.conf <<END
daemon off;
worker_processes auto;
pid $WORK/nginx.pid;
events { worker_connections 16384; }

http {
    include /etc/nginx/mime.types;
    types { text/javascript mjs; }
    default_type application/octet-stream;
    charset $charset;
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
    # A browser that opens such a URL as a page may be following a route of a single-page application.
    map \$http_accept \$is_page_request { default 0; ~text/html 1; }
    map \$is_page_request\$uri \$is_asset { default 0; "~*^0.*[.]($ASSET_EXTENSIONS)\$" 1; }

    server {
        listen $PORT backlog=4096;
        root $PWD/$1;
        $([ ! -f "$1/404.html" ] || echo 'error_page 404 /404.html;')
        location ~ /\\.(?!well-known/) { return 404; }
        include $WORK/denied.conf;
        # See renderSiteNginx. This is a pattern, because during an upgrade the script arrives before the file.
        include /etc/app/nginx-site.con[f];
        location / {
            # A folder that has a page gets a redirect that adds the slash, on which its relative links depend.
            if (-f \$request_filename/index.html) { break; }
            try_files \$uri \$uri.html @missing;
        }
        location @missing {
            types { }
            default_type text/plain;
            if (\$is_asset) { return 404 "404 Not Found\n"; }
            $([ ! -f "$1/200.html" ] || echo 'rewrite ^ /200.html last;')
            return 404;
        }
    }
}
END
exec /usr/sbin/nginx -e stderr -c $WORK/nginx.conf

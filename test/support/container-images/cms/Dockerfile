# Behaves like the official WordPress image: at its first start, the entry point copies the site into a volume with GNU
# tar, and writes a configuration with a random key unless AUTH_KEY is set. The pages are CGI scripts.
FROM scratch
COPY busybox /bin/busybox
RUN ["/bin/busybox", "--install", "-s", "/bin"]
COPY programs /
ARG RELEASE=v1
WORKDIR /usr/src/site
RUN mkdir -p cgi-bin content/uploads content/themes && touch content/themes/default.css && echo "release $RELEASE" >index.html && \
    page() { printf '#!/bin/sh\n. /var/www/html/config.sh\nprintf "Content-Type: text/plain\\n\\n"\n%s\n' "$2" >cgi-bin/$1; } && \
    page login 'echo "$KEY" | sha256sum | cut -c 1-32' && \
    page admin '[ "$HTTP_COOKIE" = "login=$(echo "$KEY" | sha256sum | cut -c 1-32)" ] && echo "welcome to $SERVER" || echo denied' && \
    page upload 'head -c "$CONTENT_LENGTH" >"/var/www/html/content/uploads/$QUERY_STRING" && echo stored' && \
    chmod +x cgi-bin/*
RUN printf '%s\n' '#!/bin/sh -e' \
    '[ -e index.html ] || /usr/bin/tar -c -C /usr/src/site . | /usr/bin/tar -x --no-overwrite-dir' \
    '[ -e config.sh ] || echo "KEY=\${AUTH_KEY:-$(head -c 16 /dev/urandom | sha256sum | cut -c 1-32)} SERVER=$(hostname)" >config.sh' \
    'chown -R 33:33 .' 'exec "$@"' >/entrypoint && chmod +x /entrypoint
WORKDIR /var/www/html
VOLUME /var/www/html
EXPOSE 80
STOPSIGNAL SIGWINCH
ENTRYPOINT ["/entrypoint"]
CMD ["httpd", "-f", "-p", "80"]

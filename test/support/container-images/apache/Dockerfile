# Like Docker Hub's httpd and php images: starts as root, listens on port 80, and logs to /dev/stdout.
FROM localhost/web-servers
RUN ln -sf /dev/stdout /var/log/apache2/access.log && ln -sf /dev/stderr /var/log/apache2/error.log && \
    echo ServerName localhost >>/etc/apache2/apache2.conf
WORKDIR /var/www/html
ARG RELEASE
RUN echo "release $RELEASE" >index.html && { [ "$RELEASE" != broken ] || echo Nonsense >>/etc/apache2/apache2.conf; }
EXPOSE 80
CMD ["apache2ctl", "-D", "FOREGROUND"]

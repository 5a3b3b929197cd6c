# Follows the steps of the Dockerfile that `rails new` generates, with Debian's gems.
FROM localhost/ruby AS base
WORKDIR /rails
ENV RAILS_ENV=production

FROM base AS build
RUN rails new . --name shop --minimal --database mysql --skip-bundle --skip-git --skip-asset-pipeline --skip-test --quiet && \
    printf 'gem "%s"\n' rails puma mysql2 >Gemfile && bundle install --local && \
    bin/rails generate scaffold Note body:text --quiet && \
    sed -i 's/force_ssl = true/force_ssl = false/' config/environments/production.rb && \
    sed -i 's|# root .*|root "notes#index"|' config/routes.rb && \
    sed -i '/stylesheet_link_tag/d' app/views/layouts/application.html.erb && \
    sed -i '/allow_browser/d' app/controllers/application_controller.rb

FROM base
COPY --from=build /rails /rails
RUN echo rails:x:1000: >>/etc/group && echo rails:x:1000:1000::/home/rails:/bin/bash >>/etc/passwd && \
    chown -R rails:rails db log tmp
ARG RELEASE
RUN echo "release $RELEASE" >>app/views/notes/index.html.erb && { [ "$RELEASE" != broken ] || echo 'raise "Nonsense"' >>config.ru; }
USER 1000:1000
ENTRYPOINT ["/rails/bin/docker-entrypoint"]
EXPOSE 3000
CMD ["./bin/rails", "server"]

# Follows the steps of Next.js's Docker example, for docs/examples/nextjs. Its dependencies are already in the context.
FROM localhost/node AS builder
WORKDIR /app
ENV NEXT_TELEMETRY_DISABLED=1
COPY . .
ARG RELEASE
RUN sed -i "s/<h1>Notes/<h1>release $RELEASE/" app/page.js && echo 'export default { output: "standalone" };' >next.config.mjs && \
    node_modules/.bin/next build

FROM localhost/node AS runner
WORKDIR /app
ENV NODE_ENV=production NEXT_TELEMETRY_DISABLED=1
RUN echo nodejs:x:1001: >>/etc/group && echo nextjs:x:1001:1001::/home/nextjs:/bin/sh >>/etc/passwd
COPY --from=builder --chown=nextjs:nodejs /app/.next/standalone ./
COPY --from=builder --chown=nextjs:nodejs /app/.next/static ./.next/static
USER nextjs
EXPOSE 3000
ENV PORT=3000 HOSTNAME=0.0.0.0
CMD ["node", "server.js"]

# The bramble image. From the checkout's root: docker build -f deploy/container/Dockerfile -t localhost/bramble .
#
# `npm run build` produces the same image without Docker: it runs the same code, and reads the settings below.

ARG BUILDER=node:26-bookworm-slim

# This stage builds for either architecture without an emulator. Docker's legacy builder does not set BUILDPLATFORM,
# and would copy keys, since it ignores Dockerfile.dockerignore. It stops here, with the default value in its error.
FROM --platform=${BUILDPLATFORM:-this-build-needs-BuildKit--install-docker-buildx} $BUILDER AS build
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates git gpg mmdebstrap
WORKDIR /src
COPY . .
RUN npm ci
ARG TARGETARCH
RUN node_modules/.bin/node deploy/container/rootfs.ts "${TARGETARCH:-$(dpkg --print-architecture)}" /rootfs

FROM scratch
COPY --from=build /rootfs /
ENV PATH=/usr/bin:/bin BRAMBLE_DATA=/var/lib/bramble
# Numeric, so that Kubernetes can verify runAsNonRoot.
USER 65532:65532
WORKDIR /tmp
VOLUME /var/lib/bramble
EXPOSE 7700/udp 7710/tcp 7780/tcp
# Checks a server on port 7700, with the key in BRAMBLE_KEY_FILE. Agents and gateways need a check of their own.
HEALTHCHECK --interval=15s --timeout=10s --start-period=60s \
  CMD ["bramble", "ping", "--servers", "127.0.0.1:7700", "--timeout", "5s"]
# The kernel drops signals for which PID 1 has no handler, as is the case while Node starts. tini also reaps orphans.
ENTRYPOINT ["tini", "--", "bramble"]
CMD ["server", "--listen", "0.0.0.0:7700"]

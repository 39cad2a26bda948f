# Builds the image on any system with Docker or Podman:  docker build --file Containerfile --tag dunlin .
# The engine needs 4 GB of memory. On Debian, tools/image.sh makes the same image without a container engine.
FROM docker.io/library/debian:12-slim AS packages
WORKDIR /source
# The packages have a layer of their own, which a change of the sources keeps.
COPY --from=docker.io/mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY .python-version ./
COPY tools/lib.sh tools/setup.sh tools/toolchains.sh tools/
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates && \
    tools/toolchains.sh --install gcc && tools/setup.sh build package

# For ./run.sh and ./test.sh in a container (tools/container.sh), which mount the checkout.
FROM packages AS scripts
RUN tools/toolchains.sh --install python java maven node go rust && tools/setup.sh run e2e container && \
    git config --system safe.directory /source

FROM packages AS build
COPY . .
RUN --mount=type=cache,target=/root/.cache/dunlin \
    DUNLIN_BAZEL_STARTUP=--batch tools/image.sh --root /image && mv /image/var/lib/dunlin /data

FROM scratch
COPY --from=build /image /
COPY --from=build --chown=10001:10001 /data /var/lib/dunlin
USER 10001:10001
ENV PATH=/usr/bin
WORKDIR /var/lib/dunlin
VOLUME /var/lib/dunlin
EXPOSE 1883
HEALTHCHECK --interval=10s CMD ["/usr/bin/dunlin", "health", "--config", "/etc/dunlin/dunlin.yaml"]
ENTRYPOINT ["/usr/bin/dunlin"]
CMD ["serve", "--watch", "--config", "/etc/dunlin/dunlin.yaml"]

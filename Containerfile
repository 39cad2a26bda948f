# Builds the image on any system with Docker or Podman:  docker build --file Containerfile --tag dunlin .
# README.md says how much memory the build needs. On Debian, tools/image.sh makes the same image without a container engine.
FROM docker.io/library/debian:12-slim AS packages
WORKDIR /source
# The packages have a layer of their own, which a change of the sources keeps.
COPY --from=docker.io/mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY .python-version ./
COPY tools/lib.sh tools/probe_compiler.sh tools/setup.sh tools/toolchains.sh tools/
ENV SETUP_TOOLCHAINS=install
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates && tools/setup.sh build

# For ./run.sh and ./test.sh in a container, which mount the checkout. tools/container.sh names the groups that their options need.
FROM packages AS scripts
RUN tools/setup.sh run container && git config --system safe.directory /source
ARG SETUP_GROUPS
RUN tools/setup.sh build $SETUP_GROUPS

FROM packages AS build
RUN tools/setup.sh package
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

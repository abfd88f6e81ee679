# From the repository root: docker build -f packaging/containers/Dockerfile -t ingestd .
# To use a package that is already built, add: --build-context package=DIRECTORY
FROM swift:6.3-bookworm AS build
WORKDIR /src
COPY . .
# The script builds with the Swift packages in dependency-versions.txt.
RUN Scripts/package /out

FROM scratch AS package
COPY --from=build /out /

FROM debian:bookworm-slim
COPY --from=package /ingestd_*.deb /tmp/packages/
# A fixed user ID keeps volumes readable across image versions.
RUN groupadd --gid 10001 ingestd \
    && useradd --uid 10001 --gid ingestd --home-dir /var/lib/ingestd ingestd \
    && apt-get update \
    && apt-get install -y --no-install-recommends /tmp/packages/*.deb \
        ca-certificates etcd-client etcd-server libisal2 tini \
    && rm -rf /tmp/packages /var/lib/apt/lists
USER 10001:10001
# INGESTD_INIT_TLS creates the CA file and the token that ingest-cli uses. With localhost, the API is not reachable
# from outside the container.
ENV INGESTD_DATA=/var/lib/ingestd/data \
    INGESTD_INIT_TLS=localhost \
    INGEST_API=https://localhost:9094 \
    INGEST_CA_FILE=/var/lib/ingestd/data/api-ca.crt \
    INGEST_TOKEN_FILE=/var/lib/ingestd/data/admin.token
VOLUME /var/lib/ingestd
EXPOSE 9094 9096 9097 9098
ENTRYPOINT ["tini", "--"]
CMD ["ingestd", "--init"]

# From the repository root: docker build -f packaging/containers/Dockerfile -t ingestd .
FROM swift:6.3-bookworm AS build
WORKDIR /src
COPY . .
# The script builds with the Swift packages in dependency-versions.txt.
RUN Scripts/package /out

FROM debian:bookworm-slim
COPY --from=build /out /tmp/packages
# A fixed user ID keeps volumes readable across image versions.
RUN groupadd --gid 10001 ingestd \
    && useradd --uid 10001 --gid ingestd --home-dir /var/lib/ingestd ingestd \
    && apt-get update \
    && apt-get install -y --no-install-recommends /tmp/packages/*.deb ca-certificates etcd-client etcd-server tini \
    && rm -rf /tmp/packages /var/lib/apt/lists
USER 10001:10001
ENV INGESTD_DATA=/var/lib/ingestd/data \
    INGEST_API=https://localhost:9094 \
    INGEST_CA_FILE=/var/lib/ingestd/data/api-ca.crt \
    INGEST_TOKEN_FILE=/var/lib/ingestd/data/admin.token
VOLUME /var/lib/ingestd
EXPOSE 9094 9096 9097 9098
ENTRYPOINT ["tini", "--"]
CMD ["ingestd", "--init"]

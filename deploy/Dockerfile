# Build from the root of the repository: docker build -f deploy/Dockerfile -t tidemill:0.1.0 .
FROM node:26-trixie-slim AS pages
WORKDIR /source
COPY console/web .
RUN npm ci && npm run build

FROM rust:1.100.1-trixie AS binary
WORKDIR /source
COPY rust-toolchain.toml .
COPY scripts/setup scripts/setup
RUN scripts/setup build
COPY . .
COPY --from=pages /source/dist console/web/dist
RUN ROCKSDB_COMPILE=1 RUSTFLAGS="" cargo build --release --locked -p tidemill && install -d -o 1000 -g 1000 /data

# It has the C and C++ runtimes and the CA certificates, and no shell.
FROM gcr.io/distroless/cc-debian13:nonroot
COPY --from=binary /source/target/release/tidemill /usr/local/bin/tidemill
COPY --from=binary --chown=1000:1000 /data /var/lib/tidemill
USER 1000:1000
WORKDIR /var/lib/tidemill
VOLUME /var/lib/tidemill
# Kafka, the controller, broker metrics, the console, the registry, Connect, SQL, and SQL's Postgres protocol.
EXPOSE 9092 9093 9404 8080 8081 8083 8088 8432
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/local/bin/tidemill"]
# KAFKA_* variables override these defaults.
CMD ["broker", "--default=log.dir=/var/lib/tidemill/log", "--default=listeners=PLAINTEXT://0.0.0.0:9092", "--default=http.listener=0.0.0.0:9404"]

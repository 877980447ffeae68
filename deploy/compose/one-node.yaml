# All roles in one container, beside a Postgres source and an Elasticsearch sink. The console is at http://127.0.0.1:8080.
# Nothing here has authentication, so the ports are published on the loopback address only.
name: tidemill

services:
  tidemill:
    image: tidemill:0.1.0
    restart: unless-stopped
    build:
      context: ../..
      dockerfile: deploy/Dockerfile
    command:
      - dev
      - --no-samples
      - --data-dir=/var/lib/tidemill
      - --kafka-listen=0.0.0.0:9092
      - --connect-listen=0.0.0.0:8083
      - --sql-listen=0.0.0.0:8088
      - --registry-listen=0.0.0.0:8081
      - --pg-listen=0.0.0.0:8432
      - --console-listen=0.0.0.0:8080
      - --metrics-listen=0.0.0.0:9404
    ports:
      - 127.0.0.1:8080:8080
      - 127.0.0.1:8081:8081
      - 127.0.0.1:8083:8083
      - 127.0.0.1:8088:8088
      - 127.0.0.1:8432:8432
    volumes:
      - tidemill:/var/lib/tidemill
    healthcheck:
      test: [CMD, tidemill, health, "--url=http://127.0.0.1:9404/health/ready"]
      interval: 5s
      # Recovering logs or replaying commands may take long.
      start_period: 5m
    stop_grace_period: 1m

  postgres:
    image: postgres:17
    restart: unless-stopped
    command: [postgres, -c, wal_level=logical]
    environment:
      POSTGRES_DB: shop
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set POSTGRES_PASSWORD}
    ports:
      - 127.0.0.1:5432:5432
    volumes:
      - postgres:/var/lib/postgresql/data
      - ../../examples/cdc/shop.sql:/docker-entrypoint-initdb.d/shop.sql:ro
    healthcheck:
      test: [CMD, pg_isready, --username=postgres]
      interval: 5s

  elasticsearch:
    image: elasticsearch:8.17.0
    restart: unless-stopped
    environment:
      discovery.type: single-node
      xpack.security.enabled: "false"
      ES_JAVA_OPTS: -Xms512m -Xmx512m
    ports:
      - 127.0.0.1:9200:9200
    volumes:
      - elasticsearch:/usr/share/elasticsearch/data

volumes:
  tidemill:
  postgres:
  elasticsearch:

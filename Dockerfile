# The image of one Fasti node. docs/install.md explains how to build and run it.
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG COMMIT=unknown
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.commit=$COMMIT" -o /out/fasti ./cmd/fasti

FROM debian:12-slim
# psql sets the first password, which only a local client may do. curl runs the health check.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates curl postgresql-client && rm -rf /var/lib/apt/lists/*
RUN groupadd --gid 10001 fasti && useradd --uid 10001 --gid 10001 --home-dir /var/lib/fasti fasti && install -d -o fasti -g fasti /var/lib/fasti
COPY --from=build /out/fasti /usr/local/bin/fasti
# The node listens on all of the container's addresses. Remote clients still need TLS and a password.
ENV FASTI_DATA=/var/lib/fasti/data FASTI_SQL=:5433 FASTI_HTTP=:8433 FASTI_RPC=:7433
ENV PGHOST=127.0.0.1 PGPORT=5433 PGUSER=fasti PGDATABASE=fasti
USER 10001:10001
WORKDIR /var/lib/fasti
VOLUME /var/lib/fasti
EXPOSE 5433 8433 7433
HEALTHCHECK --interval=10s --start-period=1m CMD ["curl", "--fail", "--silent", "--noproxy", "*", "http://127.0.0.1:8433/readyz"]
ENTRYPOINT ["fasti"]
CMD ["start"]

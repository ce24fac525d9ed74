# A minimal image that runs the server as a non-root user. `make dist` builds the release image, from packaging/image.json.
#   docker build -t evald --build-arg COMMIT=$(git rev-parse --short HEAD) -f packaging/Dockerfile .
#   docker run -p 6379:6379 -v evald:/data -e EVALD_REQUIREPASS=... evald
# Clients from outside the container are refused until there is a password.
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION=
ARG COMMIT=
RUN CGO_ENABLED=0 go build -trimpath -buildvcs=false \
    -ldflags "-s -w -X github.com/evald/evald/internal/version.commit=$COMMIT \
    ${VERSION:+-X github.com/evald/evald/internal/version.Number=$VERSION}" -o /evald . && mkdir /data
RUN go run ./tests/testutil/notices >THIRD_PARTY_NOTICES

FROM scratch
COPY --from=build /evald /evald
COPY --from=build /src/LICENSE /src/NOTICE /src/THIRD_PARTY_NOTICES /usr/share/doc/evald/
COPY --from=build --chown=65532:65532 /data /data
# CA certificates for trace-endpoint and the command-line tools.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
USER 65532:65532
VOLUME /data
# For the import of append-only files. The root file system may be read-only, and temporary files are unlinked at once.
ENV TMPDIR=/data
EXPOSE 6379
STOPSIGNAL SIGTERM
ENTRYPOINT ["/evald"]
CMD ["serve", "--addr", ":6379", "--dir", "/data"]

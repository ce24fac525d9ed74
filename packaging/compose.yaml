# EVALD_PASSWORD=... docker compose -f packaging/compose.yaml up -d
name: evald
services:
  evald:
    build: {context: .., dockerfile: packaging/Dockerfile}
    image: evald
    restart: unless-stopped
    stop_grace_period: 60s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits: {nofile: 65536}
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["data:/data"]
    environment:
      EVALD_REQUIREPASS: ${EVALD_PASSWORD:?set a password}
      REDISCLI_AUTH: ${EVALD_PASSWORD}
    healthcheck:
      test: ["CMD", "/evald", "cli", "-e", "PING"]
      interval: 10s
      start_period: 10m # time to load the data
volumes:
  data:

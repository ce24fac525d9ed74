apiVersion: v2
name: evald
description: A three-node cluster of evald, a Redis-compatible server for running Lua scripts
type: application
version: 0.9.0
appVersion: "0.9.0"

"""The kinds of connection that redis-py offers, with the settings of docs/operate/cluster.md."""

import importlib
from typing import Any

from redis.backoff import NoBackoff
from shared import ASYNCIO

OPERATIONS: dict[str, Any] = {}


def dial(kind: str, ports: list[int], sentinels: list[int]) -> Any:
    name, host = "redis.asyncio" if ASYNCIO else "redis", "127.0.0.1"
    driver = importlib.import_module(name)
    retry = importlib.import_module(f"{name}.retry").Retry(NoBackoff(), 0)
    timeouts = {"socket_timeout": 0.6, "socket_connect_timeout": 0.6, "retry": retry}
    options = {**timeouts, "decode_responses": True}  # the other scenarios run without it
    if kind == "cluster":
        return driver.RedisCluster(startup_nodes=[driver.cluster.ClusterNode(host, port) for port in ports], **options)
    if kind == "sentinel":
        addresses = [(host, port) for port in sentinels]
        return driver.Sentinel(addresses, sentinel_kwargs=timeouts, **options).master_for("mymaster")
    options.update(host=host, port=ports[0])
    if kind == "pool":
        return driver.Redis(connection_pool=driver.BlockingConnectionPool(max_connections=4, **options))
    kinds: dict[str, Any] = {"plain": {}, "single": {"single_connection_client": True}, "resp3": {"protocol": 3}}
    return driver.Redis(**options, **kinds[kind])

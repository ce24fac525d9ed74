"""The scenario runner for Python: main.py PACKAGE HOST:PORT python|asyncio. scenario_test.go describes the protocol."""

from __future__ import annotations

import asyncio
import importlib
import json
import logging
import sys
from pathlib import Path
from typing import Any

import redis.asyncio
from connections import dial
from redis.backoff import ConstantBackoff
from shared import ASYNCIO, done


class Warnings(logging.Handler):
    """Keeps what was logged since the last connect."""

    lines: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        self.lines.append(record.getMessage())


async def main(directory: str, address: str) -> None:
    sys.path.insert(0, f"{directory}/src")
    package = importlib.import_module("evald.asyncio" if ASYNCIO else "evald")
    logging.getLogger("evald").addHandler(Warnings())
    opened: dict[str, Any] = {}
    # redis-py 4 disconnects a collected client after its sockets are closed, and so unregisters reused descriptors.
    kept: list[Any] = []

    def connect(
        _: None, address: str = address, pool: int | None = None, driverTimeout: int | None = None, **options: Any
    ) -> Any:
        limits: dict[str, Any] = {"max_connections": pool} if pool else {}
        if "backoff" in options:  # the ms before redis-py's own retry
            retry = importlib.import_module("redis.asyncio.retry" if ASYNCIO else "redis.retry")
            limits["retry"] = retry.Retry(ConstantBackoff(options.pop("backoff") / 1000), 1)
        if driverTimeout:
            limits["socket_timeout"] = driverTimeout / 1000
        client = (redis.asyncio.Redis if ASYNCIO else redis.Redis).from_url(f"redis://{address}", **limits)
        if "over" in options:
            over = options.pop("over")
            client = opened[str(over)] = opened.get(str(over)) or dial(**over)
        kept.append(client)
        Warnings.lines.clear()
        return package.Evald(client, **options)

    operations: dict[str, Any] = {
        "connect": connect,
        "connect.load": lambda app: app.load(),
        "connect.warnings": lambda _: Warnings.lines,
    }
    for file in Path(__file__).parent.glob("*.py"):
        if file.stem not in ("main", "shared"):
            operations.update(importlib.import_module(file.stem).OPERATIONS)

    objects: dict[str, Any] = {"": None}
    while line := await asyncio.to_thread(sys.stdin.readline):
        request = json.loads(line)
        try:
            result = await done(operations[request["op"]](objects[request["self"]], **request["args"]))
            if request["as"]:
                objects[request["as"]], result = result, None
        except importlib.import_module("evald").ConflictError as error:
            result = {"error": f"ConflictError: {error}"}
        except Exception as error:
            result = {"error": f"{type(error).__name__.replace('Conflict', 'UnexportedConflict')}: {error}"}
        print(json.dumps(result._asdict() if hasattr(result, "_asdict") else result), flush=True)


asyncio.run(main(sys.argv[1], sys.argv[2]))

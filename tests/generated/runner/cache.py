"""scenarios/cache.txt describes the operations."""

import asyncio
import json
import threading
from types import SimpleNamespace
from typing import Any

from shared import ASYNCIO, done

SPECIAL = {"<rich>": (1, 2), "<bad>": object()}
results: dict[str, Any] = {}
finished = threading.Event()


def make(app: Any, mark: str = "", timeout: int = 60_000, **options: Any) -> Any:
    if mark:
        options["serializer"] = SimpleNamespace(
            dumps=lambda value: mark + json.dumps(value), loads=lambda text: json.loads(text.removeprefix(mark))
        )
    if timeout > 0:
        options["timeout"] = timeout
    return app.cache(**options)


def get(cache: Any, key: str, load: Any = None, **options: Any) -> Any:
    value = SPECIAL.get(load, load)
    return cache.get(key, lambda: done(value) if ASYNCIO else value, **options)


async def type_of(cache: Any, **call: Any) -> str:
    return type(await done(get(cache, **call))).__name__


def start(call: Any) -> Any:
    return asyncio.ensure_future(call() if ASYNCIO else asyncio.to_thread(call))


async def begin(cache: Any, key: str, load: Any) -> None:
    loading = threading.Event()

    def slow() -> Any:
        loading.set()
        finished.wait(60)
        return load

    finished.clear()
    results["begin"] = start(lambda: cache.get(key, lambda: asyncio.to_thread(slow) if ASYNCIO else slow()))
    await asyncio.to_thread(loading.wait)


async def join(cache: Any, **call: Any) -> None:
    results["join"] = start(lambda: get(cache, **call))
    await asyncio.sleep(0.02)


async def finish(_: Any) -> dict[str, Any]:
    finished.set()
    return {name: await results.pop(name) for name in list(results)}


OPERATIONS = {
    "connect.cache": make,
    "cache.get": get,
    "cache.type": type_of,
    "cache.set": lambda cache, key, load, **options: cache.set(key, load, **options),
    "cache.invalidate": lambda cache, key, **options: cache.invalidate(key, **options),
    "cache.begin": begin,
    "cache.join": join,
    "cache.finish": finish,
}

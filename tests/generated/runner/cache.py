from typing import Any

from shared import ASYNCIO, done


def get(cache: Any, key: str, load: Any) -> Any:
    return cache.get(key, lambda: done(load) if ASYNCIO else load)


OPERATIONS = {
    "connect.cache": lambda app, **options: app.cache(**options),
    "cache.get": get,
    "cache.invalidate": lambda cache, key: cache.invalidate(key),
}

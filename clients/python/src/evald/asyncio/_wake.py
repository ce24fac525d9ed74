"""Waits for the entries of a wake stream."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial
from typing import Any

from redis.asyncio import Redis

from evald._log import Log
from evald.asyncio._slots import Slots
from evald.asyncio._tasks import Event, happens, within
from evald.functions import _text

BLOCK = 4.0
"""How many seconds one XREAD blocks."""
REQUEST_TIMEOUT = 5.0
"""How many seconds a worker waits for a reply."""
ERROR_PAUSE = 500
"""The milliseconds between attempts to reach the server."""


class Listener:
    def __init__(self, client: Any, prefix: str, key: str, log: Log, block: float = BLOCK) -> None:
        pool = getattr(client, "connection_pool", None)
        options = pool.connection_kwargs if pool else getattr(client, "get_connection_kwargs", dict)()
        self._block = min(block, (options.get("socket_timeout") or 2 * BLOCK) / 2)
        if pool and (getattr(client, "single_connection_client", False) or getattr(client, "connection", None)):
            client = Redis(connection_pool=pool)  # XREAD would block the caller's only connection
        self._client, self._key, self._log = client, _text(prefix + key), log
        self._slots = Slots(client, prefix)
        self._last = "0"

    async def run(self, woken: Callable[[], None], stop: Event) -> None:
        """Calls `woken` at each entry of a queue's stream."""
        while not stop.is_set():
            try:
                texts = await self.read()
            except Exception as error:
                if not stop.is_set():
                    self._log.failure("a worker cannot wait for new jobs and checks at intervals", error)
                await happens(stop, ERROR_PAUSE)
                continue
            if texts:
                woken()

    async def read(self) -> list[str]:
        """Returns the texts of the next entry, if one comes in time. It misses none between two reads."""
        last, self._last = self._last, "0"  # after an error, the next server may have other entries
        texts = _texts(await within(self._block + REQUEST_TIMEOUT, partial(self._read, last)))
        ids = [text for text in texts if re.fullmatch(r"\d+-\d+", text)]
        self._last = ids[-1] if ids else last
        return texts if ids else []

    async def _read(self, last: str) -> object:
        (key,) = await self._slots.locate("queue_add", [self._key])
        return await self._client.xread({key: last}, block=max(1, int(self._block * 1000)))


def _texts(reply: object) -> list[str]:
    """Flattens a reply, whose shape depends on the protocol and the version of redis-py."""
    if isinstance(reply, dict):
        reply = list(reply.values())
    if isinstance(reply, (list, tuple)):
        return [text for part in reply for text in _texts(part)]
    return [reply.decode(errors="replace") if isinstance(reply, bytes) else str(reply)]

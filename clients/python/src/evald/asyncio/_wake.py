"""Waits for the entries of a queue's wake stream."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial
from typing import Any

from redis.asyncio import Redis

from evald._log import Log
from evald.asyncio._tasks import Event, happens, within

BLOCK = 4.0
"""How many seconds one XREAD blocks."""
REQUEST_TIMEOUT = 5.0
"""How many seconds a worker waits for a reply."""
ERROR_PAUSE = 500
"""The milliseconds between attempts to reach the server."""


class Listener:
    def __init__(self, client: Any, key: str, log: Log) -> None:
        pool = getattr(client, "connection_pool", None)
        options = pool.connection_kwargs if pool else getattr(client, "get_connection_kwargs", dict)()
        self._block = min(BLOCK, (options.get("socket_timeout") or 2 * BLOCK) / 2)
        if pool and (getattr(client, "single_connection_client", False) or getattr(client, "connection", None)):
            client = Redis(connection_pool=pool)  # XREAD would block the caller's only connection
        self._client, self._key, self._log = client, key, log

    async def run(self, woken: Callable[[], None], stop: Event) -> None:
        """Calls `woken` at each entry. It reads on from the last entry, so it misses none between two reads."""
        last = "0"
        while not stop.is_set():
            read = partial(self._client.xread, {self._key: last}, block=max(1, int(self._block * 1000)))
            try:
                id = _entry_id(await within(self._block + REQUEST_TIMEOUT, read))
            except Exception as error:
                if not stop.is_set():
                    self._log.failure("a worker cannot wait for new jobs and checks at intervals", error)
                last = "0"  # the next server may have other entries
                await happens(stop, ERROR_PAUSE)
                continue
            if id:
                last = id
                woken()


def _entry_id(reply: object) -> str | None:
    """Finds the last entry's id in a reply, whose shape depends on the protocol and the version of redis-py."""
    if isinstance(reply, dict):
        reply = list(reply.values())
    if isinstance(reply, (list, tuple)):
        return next(filter(None, map(_entry_id, reversed(reply))), None)
    text = reply.decode(errors="replace") if isinstance(reply, bytes) else str(reply)
    return text if re.fullmatch(r"\d+-\d+", text) else None

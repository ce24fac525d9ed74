from __future__ import annotations

from collections.abc import Callable
from typing import Any

from evald._log import Log
from evald.asyncio._guard import Guard, OverloadedError, is_outage, refuses_writes
from evald.asyncio._tasks import check_limiter
from evald.asyncio.limiter import Limiter
from evald.http import client_key, headers
from evald.values import Decision, Time


class Gate:
    """Decides whether a request may pass. The middleware for web servers is built on it.

    `key` names who is limited; None means no limit. `cost` is what a request costs. `timeout` is how long a
    request waits for a silent server. While the server answers the requests ahead of it, it waits up to ten times as
    long, and then gets 503. `on_error` is called when the server is unavailable, which is logged, too. The request
    passes, unless it returns False: then it gets 503. Any other error is raised.
    """

    def __init__(
        self,
        app: Callable[..., Any],
        limiter: Limiter,
        *,
        key: Callable[[Any], str | None] | None = None,
        cost: Callable[[Any], int] = lambda _: 1,
        on_error: Callable[[Exception, Any], bool | None] = lambda *_: None,
        timeout: Time = 500,
    ) -> None:
        check_limiter(limiter)
        self._app, self._limiter, self._cost, self._on_error = app, limiter, cost, on_error
        self._key = key or self._client
        self._log: Log = getattr(limiter, "_log", None) or Log()  # a stand-in has none
        self._guard = Guard(self._log, f"the rate limit {getattr(limiter, '_label', 'rl')} cannot be checked", timeout)

    @staticmethod
    def address(request: Any) -> str | None:
        """The address of the connection, which is limited by default."""
        raise NotImplementedError

    async def decide(self, request: Any) -> tuple[int, dict[str, str]]:
        """The status, 200 for a request that may pass, and headers for the answer."""
        id = self._key(request)
        if id is None:
            return 200, {}
        cost = self._cost(request)
        try:
            decision = await self._guard.run(lambda: self._take(id, cost), id, lambda: self._take(id, 0))
        except OverloadedError:
            return 503, {}
        except Exception as error:
            if not is_outage(error):
                raise
            return 503 if self._on_error(error, request) is False else 200, {}
        return 200 if decision.allowed else 429, headers(decision)

    async def _take(self, id: str, cost: int) -> Decision:
        try:
            return await self._limiter.take(id, cost)
        except Exception as error:
            if not refuses_writes(error):
                raise
            return await self._limiter._count_locally(id, cost, error)

    def _client(self, request: Any) -> str | None:
        address = self.address(request)
        if not address:
            self._log.failure("requests share one rate limit", "they have no address; pass a key")
            return "unknown"
        return client_key(address)

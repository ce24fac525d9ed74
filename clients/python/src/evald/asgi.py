"""Rate limits for FastAPI, Starlette and every other ASGI application."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

from evald.asyncio.gate import Gate
from evald.http import REASONS


class RateLimit(Gate):
    """Middleware: `app.add_middleware(RateLimit, limiter=limiter)` in FastAPI. Gate describes its options."""

    @staticmethod
    def address(request: Any) -> str | None:
        """The address of the connection. Behind a proxy, name it in uvicorn's --forwarded-allow-ips."""
        client = request.get("client")
        return client[0] if client else None

    async def __call__(self, scope: Any, receive: Any, send: Callable[[Any], Awaitable[None]]) -> None:
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return
        status, headers = await self.decide(scope)
        more = [(name.lower().encode(), value.encode()) for name, value in headers.items()]
        if status != 200:
            body = REASONS[status].encode()
            lines = [(b"content-type", b"text/plain"), (b"content-length", str(len(body)).encode()), *more]
            await send({"type": "http.response.start", "status": status, "headers": lines})
            return await send({"type": "http.response.body", "body": body})

        async def answer(message: Any) -> None:
            if message["type"] == "http.response.start":
                message = {**message, "headers": [*message.get("headers", []), *more]}
            await send(message)

        await self._app(scope, receive, answer)

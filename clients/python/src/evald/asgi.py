"""Rate limits for FastAPI, Starlette and every other ASGI application."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

from evald.asyncio.gate import Gate
from evald.http import REASONS


class RateLimit(Gate):
    """Middleware: `app.add_middleware(RateLimit, limiter=limiter)` in FastAPI. Gate describes its options.

    A WebSocket handshake counts as a request. The callbacks get it as the HTTP GET that it is.
    """

    @staticmethod
    def address(request: Any) -> str | None:
        """The address of the connection. Behind a proxy, name it in uvicorn's --forwarded-allow-ips."""
        client = request.get("client")
        return client[0] if client else None

    async def __call__(self, scope: Any, receive: Any, send: Callable[[Any], Awaitable[None]]) -> None:
        kind = scope["type"]
        if kind not in ("http", "websocket"):
            await self._app(scope, receive, send)
            return
        status, headers = await self.decide(scope if kind == "http" else _as_http(scope))
        more = [(name.lower().encode(), value.encode()) for name, value in headers.items()]
        if status != 200:
            response = "http.response"
            if kind == "websocket":
                response = "websocket.http.response"
                if (await receive())["type"] != "websocket.connect":  # the client has gone
                    return
                if response not in (scope.get("extensions") or {}):
                    return await send({"type": "websocket.close"})  # the server answers 403
            body = REASONS[status].encode()
            lines = [(b"content-type", b"text/plain"), (b"content-length", str(len(body)).encode()), *more]
            await send({"type": f"{response}.start", "status": status, "headers": lines})
            return await send({"type": f"{response}.body", "body": body})

        async def answer(message: Any) -> None:
            if message["type"] in ("http.response.start", "websocket.accept", "websocket.http.response.start"):
                message = {**message, "headers": [*(message.get("headers") or []), *more]}
            await send(message)

        await self._app(scope, receive, answer)


def _as_http(scope: Any) -> dict[str, Any]:
    """The scope of a WebSocket handshake, for callbacks that read the method or make a Request of it."""
    return {**scope, "type": "http", "method": "GET", "scheme": "https" if scope.get("scheme") == "wss" else "http"}

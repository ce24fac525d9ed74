"""The ASGI middleware limits WebSocket handshakes."""

import secrets
from typing import Any

import pytest
import redis.asyncio

from evald import FixedWindow
from evald.asgi import RateLimit
from evald.asyncio import Evald


@pytest.mark.parametrize("denial", [True, False])
async def test_handshakes_count_as_requests(url: str, denial: bool) -> None:
    sent: list[dict[str, Any]] = []

    async def app(scope: Any, receive: Any, send: Any) -> None:
        assert (scope["type"], (await receive())["type"]) == ("websocket", "websocket.connect")
        await send({"type": "websocket.accept", "headers": None})

    async def receive() -> dict[str, str]:
        return {"type": "websocket.connect"}

    async def send(message: dict[str, Any]) -> None:
        sent.append(message)

    limiter = Evald(redis.asyncio.Redis.from_url(url)).limiter(FixedWindow(1, 3_600_000), name=secrets.token_hex(6))
    middleware = RateLimit(app, limiter, cost=lambda request: int(request["method"] == "GET"), timeout=60_000)
    for port in (1, 2):
        scope = {"type": "websocket", "client": (f"203.0.113.8:{port}", 0)}
        await middleware({**scope, "extensions": {"websocket.http.response": {}} if denial else None}, receive, send)
    refusal = ["websocket.http.response.start", "websocket.http.response.body"] if denial else ["websocket.close"]
    assert [message["type"] for message in sent] == ["websocket.accept", *refusal]
    assert (b"ratelimit-remaining", b"0") in sent[0]["headers"]
    if denial:
        assert sent[1]["status"] == 429
        assert b"retry-after" in dict(sent[1]["headers"])

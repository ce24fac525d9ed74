"""What the rate limit middleware takes for an outage. The bursts of all clients are in tests/generated/scenarios."""

import asyncio
import secrets
import time
from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import redis
import redis.asyncio

import evald
import evald.asyncio
from evald.asgi import RateLimit
from evald.functions import UnknownOutcomeError
from evald.values import Decision

DENIED = Decision(False, 1, 0, 1000, 1000)


class StandIn:
    def __init__(self, take: Callable[[str, int], Awaitable[Decision]]) -> None:
        self.take = take


def middleware(limiter: Any, timeout: int = 500) -> Callable[[str], Awaitable[int]]:
    """Returns a function that gives the status of a request from an id."""
    gate = RateLimit(lambda: None, limiter, key=str, timeout=timeout)

    async def status(id: str) -> int:
        return (await gate.decide(id))[0]

    return status


async def never() -> Decision:
    return await asyncio.Future()


async def deny_soon() -> Decision:
    for _ in range(10):
        await asyncio.sleep(0)
    return DENIED


@pytest.mark.parametrize("connections", [3, 100])
async def test_a_full_pool_is_no_outage(url: str, connections: int, monkeypatch: pytest.MonkeyPatch) -> None:
    # On a busy machine the burst outlasts the usual ten timeouts, and its end would be shed.
    monkeypatch.setattr("evald._watchdog.MAX_BACKLOG", 120)
    client = redis.asyncio.Redis.from_url(url, max_connections=connections)
    status = middleware(evald.asyncio.Evald(client).limiter(evald.FixedWindow(5, 60_000), name=secrets.token_hex(6)))
    statuses = await asyncio.gather(*(status("ann") for _ in range(1000)))
    await client.connection_pool.disconnect()
    assert (statuses.count(200), statuses.count(429)) == (5, 995)


@pytest.mark.parametrize("stall", [0, 0.03])
async def test_a_pool_that_others_hold_is_no_outage(url: str, stall: float) -> None:
    def slow_turn() -> None:
        nonlocal turn
        time.sleep(stall)
        turn = loop.call_soon(slow_turn)

    client = redis.asyncio.Redis.from_url(url, max_connections=1)
    await client.pubsub().subscribe("holds the connection")
    status = middleware(evald.asyncio.Evald(client).limiter(evald.FixedWindow(5, 60_000), name="test"), timeout=50)
    loop = asyncio.get_running_loop()
    turn = loop.call_soon(slow_turn)
    try:
        assert await status("ann") == 503
    finally:
        turn.cancel()
    await client.connection_pool.disconnect()


async def test_a_stalled_event_loop_is_no_outage() -> None:
    async def take(id: str, cost: int) -> Decision:
        end = time.monotonic() + 0.3
        while cost and time.monotonic() < end:
            pass
        return await (deny_soon() if cost else never())

    assert await middleware(StandIn(take), timeout=200)("ann") == 429


async def test_a_dropped_connection_is_an_outage_only_if_the_server_is_gone() -> None:
    async def take(id: str, cost: int) -> Decision:
        if cost or id == "gone":
            raise UnknownOutcomeError("outcome unknown: Connection closed by server.")
        return DENIED

    assert await middleware(StandIn(take))("alive") == 503
    assert await middleware(StandIn(take), timeout=50)("gone") == 200


async def test_a_silent_shard_is_an_outage_while_others_reply() -> None:
    async def take(id: str, cost: int) -> Decision:
        return await (never() if id == "silent" else deny_soon())

    status = middleware(StandIn(take), timeout=100)
    silent = asyncio.ensure_future(status("silent"))
    while not silent.done():
        assert await status("healthy") == 429
    assert silent.result() == 200


async def test_the_breaker_of_an_old_outage_lets_no_burst_pass(monkeypatch: pytest.MonkeyPatch) -> None:
    reply = never

    async def take(id: str, cost: int) -> Decision:
        return await reply()

    status = middleware(StandIn(take), timeout=100)
    assert set(await asyncio.gather(*(status("ann") for _ in range(20)))) == {200}
    reply, monotonic = deny_soon, time.monotonic
    monkeypatch.setattr(time, "monotonic", lambda: monotonic() + 60)
    assert set(await asyncio.gather(*(status("ann") for _ in range(20)))) == {429}

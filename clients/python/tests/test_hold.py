"""What only asyncio can do to a hold: cancel its task. tests/generated/scenarios has the rest."""

import asyncio
import secrets

import pytest
import redis.asyncio

import evald
import evald.asyncio


async def funded(url: str) -> evald.asyncio.Balance:
    balance = evald.asyncio.Evald(redis.asyncio.Redis.from_url(url)).balance(secrets.token_hex(6))
    await balance.top_up("payment", 1000)
    return balance


async def test_a_lost_hold_cancels_the_work_and_can_be_settled(url: str) -> None:
    balance = await funded(url)
    hold = await balance.hold("order", 800, ttl=1500)
    with pytest.raises(evald.LostError):
        async with hold:
            await balance.cancel("order")
            await asyncio.Event().wait()
    await balance.reserve("order", 800, ttl=1)  # leaves what an expired hold does
    assert (await hold.settle(300)).remaining == 700


@pytest.mark.parametrize(("used", "left"), [(300, 700), (None, 1000)])
async def test_a_cancelled_task_ends_its_hold(url: str, used: "int | None", left: int) -> None:
    balance = await funded(url)

    async def work() -> None:
        async with balance.hold("order", 800, ttl=60_000) as hold:
            task.cancel()
            await (hold.settle(used) if used else asyncio.Event().wait())

    task = asyncio.ensure_future(work())
    await asyncio.wait([task])
    assert task.cancelled()
    assert await balance.get() == (left, 0, left)

"""A cancelled task gives back what it holds, also while the connection pool is busy."""

from __future__ import annotations

import asyncio
import secrets
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import redis
import redis.asyncio

import evald
from evald.asyncio import Evald

TTL = 3_600_000
TIMEOUT = 60_000
KINDS: dict[str, Callable[[Evald, str], Any]] = {
    "mutex": lambda app, name: app.mutex(name, ttl=TTL).acquire,
    "semaphore": lambda app, name: app.semaphore(name, 1, ttl=TTL).acquire,
    "election": lambda app, name: app.election(name, ttl=TTL).campaign,
}


class Client(redis.asyncio.Redis):
    """Holds back the calls of one function: before they are sent, as a busy pool does, or before their reply."""

    function, sent, campaigns = "", False, 0

    def hold(self, function: str, *, sent: bool = False) -> None:
        self.function, self.sent = function, sent
        self.waiting, self.resume = asyncio.Event(), asyncio.Event()

    async def execute_command(self, *words: Any, **options: Any) -> Any:
        self.campaigns += "leader_campaign" in str(words[1:2])
        if not any(name in str(words[1:2]) for name in self.function.split()):
            return await super().execute_command(*words, **options)
        reply = await super().execute_command(*words, **options) if self.sent else None
        self.waiting.set()
        await self.resume.wait()
        return reply if self.sent else await super().execute_command(*words, **options)


async def connect(url: str) -> tuple[Any, Evald, str]:
    client = Client.from_url(url)
    app = Evald(client)
    await app.load()
    return client, app, secrets.token_hex(6)


async def cancel(task: asyncio.Future[Any], times: int) -> None:
    for _ in range(times):
        task.cancel()
        for _ in range(5):
            await asyncio.sleep(0)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("times", [1, 3])
async def test_a_task_that_is_cancelled_while_it_leaves(url: str, kind: str, times: int) -> None:
    client, app, name = await connect(url)
    client.hold("_release _resign")

    async def work() -> None:
        async with KINDS[kind](app, name)():
            pass

    task = asyncio.ensure_future(work())
    await client.waiting.wait()
    await cancel(task, times)
    client.resume.set()
    with pytest.raises(asyncio.CancelledError):
        await task
    await (await KINDS[kind](app, name)(timeout=TIMEOUT)).release()


@pytest.mark.parametrize("kind", KINDS)
async def test_a_task_that_is_cancelled_while_it_acquires(url: str, kind: str) -> None:
    client, app, name = await connect(url)
    client.hold("_acquire _campaign", sent=True)
    task = asyncio.ensure_future(KINDS[kind](app, name)())
    await client.waiting.wait()
    await cancel(task, 2)
    client.resume.set()
    await (await KINDS[kind](app, name)(timeout=TIMEOUT)).release()


async def test_a_release_after_a_cancelled_acquisition_waits_for_the_pool(url: str) -> None:
    client, app, name = await connect(url)
    client.hold("lock_acquire", sent=True)
    task = asyncio.ensure_future(app.mutex(name, ttl=TTL).acquire())
    await client.waiting.wait()

    async def full(*_: Any, **__: Any) -> None:
        del client.execute_command
        raise redis.ConnectionError("Too many connections")

    client.execute_command = full
    await cancel(task, 1)
    other = Evald(redis.asyncio.Redis.from_url(url))
    await (await other.mutex(name).acquire(timeout=TIMEOUT)).release()


async def test_a_late_resignation_spares_the_next_term(url: str) -> None:
    client, app, name = await connect(url)
    election = app.election(name, ttl=TTL)
    client.hold("leader_resign")
    task = asyncio.ensure_future((await election.campaign()).release())
    await client.waiting.wait()
    await cancel(task, 2)
    sent, again = client.campaigns, asyncio.ensure_future(election.campaign())
    for _ in range(10):
        await client.ping()
    assert client.campaigns == sent
    client.resume.set()
    await (await again).release()


async def test_a_cancelled_campaign_keeps_the_term(url: str) -> None:
    client, app, name = await connect(url)
    election = app.election(name, ttl=TTL)
    lock = await election.campaign()
    client.hold("leader_campaign", sent=True)
    task = asyncio.ensure_future(election.campaign())
    await client.waiting.wait()
    await cancel(task, 1)
    client.resume.set()
    again = await election.campaign()
    assert again.fence == lock.fence
    await again.release()
    with pytest.raises(evald.LostError):
        await lock.release()


async def test_a_cancelled_set_gives_its_lease_back(url: str) -> None:
    client, app, name = await connect(url)
    cache = app.cache(name=name, lease=TTL, timeout=TTL)
    client.hold("cache_take_lease", sent=True)
    task = asyncio.ensure_future(cache.set("k", 1))
    await client.waiting.wait()
    await cancel(task, 1)
    assert await asyncio.wait_for(cache.get("k", lambda: asyncio.sleep(0, 2)), TIMEOUT / 1000) == 2


EXIT = """
import asyncio, sys
from test_cancel import connect

async def main(url, name):
    client, app, _ = await connect(url)
    client.hold("lock_release queue_ack")

    async def work():
        async with app.mutex(name, ttl=3_600_000).acquire():
            pass

    async def resume():
        try:
            await asyncio.Future()
        finally:
            client.resume.set()

    tasks.extend(map(asyncio.ensure_future, (work(), resume())))
    await client.waiting.wait()
    client.waiting.clear()
    await app.queue(name).add("job", "")
    tasks.append(app.queue(name).work(lambda *_: None))
    await client.waiting.wait()

tasks = []
import evald.asyncio._tasks
evald.asyncio._tasks.GRACE = 60  # for a busy machine
asyncio.run(main(*sys.argv[1:]))
"""


def test_the_end_of_the_event_loop_stops_no_release_or_ack(url: str) -> None:
    name, paths = secrets.token_hex(6), [str(Path(__file__).parent), str(Path(evald.__file__).parent.parent)]
    subprocess.run([sys.executable, "-B", "-c", f"import sys; sys.path[:0] = {paths}\n{EXIT}", url, name], check=True)
    client = redis.Redis.from_url(url)
    assert client.exists(f"lock:{{{name}}}", *(f"q:{{{name}}}:{part}" for part in ("leased", "delayed"))) == 0


@pytest.mark.parametrize("times", [1, 3])
@pytest.mark.parametrize("moment", ["after the work", "in the completion"])
async def test_a_cancelled_task_stores_its_response(url: str, moment: str, times: int) -> None:
    client, app, name = await connect(url)
    client.hold("idem_complete")

    async def work(_: object) -> tuple[int, str]:
        if moment == "after the work":
            task.cancel()
        return 201, "paid"

    task = asyncio.ensure_future(app.idempotent(name, "f", work, lease=TTL))
    await client.waiting.wait()
    await cancel(task, times)
    client.resume.set()
    with pytest.raises(asyncio.CancelledError):
        await task
    while await client.hget(f"idem:{{{name}}}", "state") == b"started":
        await asyncio.sleep(0.01)
    assert await app.idempotent(name, "f", lambda _: pytest.fail("the work ran twice")) == ("201", "paid")


@pytest.mark.parametrize("kind", ["idempotent", "checkout"])
@pytest.mark.parametrize("event", ["the caller times out", "the lease is lost"])
async def test_work_that_has_had_its_effect_is_not_interrupted(url: str, kind: str, event: str) -> None:
    client, app, name = await connect(url)
    balance, effects, began, may_end = app.balance(name), [], asyncio.Event(), asyncio.Event()
    await balance.top_up("payment", 1000)

    async def work(*_: object) -> tuple[int, str]:
        effects.append("delivered")
        began.set()
        await may_end.wait()
        return 201, "paid"

    def request(lease: int) -> Any:
        if kind == "checkout":
            return balance.checkout("order", 800, work, lease=lease)
        return app.idempotent(name, "f", work, lease=lease)

    client.hold("_extend")
    task = asyncio.ensure_future(request(TTL if event == "the caller times out" else 1500))
    await began.wait()
    if event == "the caller times out":
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(task, 0.001)
        with pytest.raises(evald.TakenError):
            await request(TTL)
    else:
        await asyncio.sleep(1.5)  # no renewal gets through
    may_end.set()
    record = f"idem:{{{name}}}" if kind == "idempotent" else f"prepaid:{{{name}}}:order:order"
    if event == "the lease is lost":
        assert await task == ("201", "paid")
    while await client.hget(record, "state") == b"started":
        await asyncio.sleep(0.01)
    assert await request(TTL) == ("201", "paid")
    assert effects == ["delivered"]
    assert (await balance.get()).balance == (200 if kind == "checkout" else 1000)

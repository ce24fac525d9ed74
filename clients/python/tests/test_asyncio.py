"""The package against a server. hatch_build.py makes the same tests for threads from these."""

import contextvars
import math
import os
import pickle
import secrets
from datetime import datetime, timedelta, timezone

import pytest
import redis.asyncio
from helpers_asyncio import pause, together
from redis.backoff import NoBackoff

from evald import GCRA, ConflictError, FixedWindow, LostError, SlidingCounter, SlidingLog, TakenError, TokenBucket
from evald.asyncio import Evald
from evald.errors import NotStoredError

HOUR = timedelta(hours=1)


@pytest.fixture
def client(url):
    if os.environ.get("REDIS_CLUSTER"):
        return redis.asyncio.RedisCluster.from_url(url)
    return redis.asyncio.Redis.from_url(url)


@pytest.fixture
def evald(client):
    return Evald(client)


def name():
    return "py-" + secrets.token_hex(6)


async def test_loads_functions_that_the_server_lacks(evald, client):
    await client.execute_command("FUNCTION FLUSH")
    key = name()
    first = await together(20, lambda i: evald.functions.util.dedup_seen(seen=key, id=str(i), ttl=1000))
    assert first == [True] * 20
    await evald.load()


async def test_one_holds_a_lock_and_fences_grow(evald):
    mutex = evald.mutex(name(), ttl=60_000)
    inside, fences = [], []

    async def work(i):
        async with mutex.acquire() as lock:
            inside.append(i)
            assert len(inside) == 1
            fences.append(lock.fence)
            await pause(5)
            inside.remove(i)

    await together(8, work)
    assert len(fences) == 8
    assert fences[0] > 0
    assert fences == sorted(set(fences))
    lock = await mutex.acquire()
    assert await mutex.try_acquire() is None
    with pytest.raises(TakenError):
        await mutex.acquire(timeout=20)
    await lock.release()
    assert not lock.held
    with pytest.raises(LostError):
        await lock.release()


async def test_a_held_lock_renews_itself(evald, client):
    key = name()
    await evald.load()  # connecting would count towards the TTL
    async with evald.mutex(key, ttl=2000).acquire() as lock:
        await pause(4300)
        assert lock.held
        lock.check()
        assert await client.exists(f"lock:{{{key}}}")


async def test_an_error_of_the_work_comes_out_and_the_lock_is_free(evald):
    mutex = evald.mutex(name())
    with pytest.raises(ZeroDivisionError):
        async with mutex.acquire():
            raise ZeroDivisionError
    assert await mutex.try_acquire()


@pytest.mark.parametrize(
    "limit",
    [
        GCRA(count=3, period=HOUR, burst=3),
        FixedWindow(3, HOUR),
        SlidingLog(3, HOUR),
        SlidingCounter(3, HOUR),
        TokenBucket(3, 1, HOUR),
    ],
)
async def test_limits(evald, limit):
    limiter, id = evald.limiter(limit, name="test"), name()
    taken = [await limiter.take(id) for _ in range(4)]
    assert [(d.allowed, d.remaining) for d in taken] == [(True, 2), (True, 1), (True, 0), (False, 0)]
    assert 0 < taken[3].retry_after < math.inf
    assert (await limiter.take(id, 4)).retry_after == math.inf
    await limiter.reset(id)
    assert (await limiter.take(id)).allowed


async def test_ranks(evald):
    soon = datetime.now(timezone.utc) + timedelta(minutes=1)
    board = evald.board(name(), "week", order="asc", ranks="dense", ties="first", expire_at=soon)
    assert await board.top() == []
    assert await board.submit("ann", 61.5, meta="Ann") == (True, 61.5, 1, None, 1)
    await board.submit("cid", 60)
    await board.submit("bob", 60)
    assert not (await board.submit("bob", 70)).applied
    assert await board.top() == [(1, "cid", 60, None), (1, "bob", 60, None), (2, "ann", 61.5, "Ann")]
    assert await board.rank("ann") == (2, 61.5, 3, 0)
    assert await board.rank("eve") is None
    assert [await board.strictly_beats("bob"), await board.strictly_beats("eve")] == [0.5, None]
    assert [row.member for row in await board.around("bob", 1, 1)] == ["cid", "bob", "ann"]
    assert await board.around("eve") == []
    page = await board.page(2, 5)
    assert (page.total, len(page.rows)) == (3, 1)
    assert await board.remove("ann", "eve") == 1


async def test_members_may_be_any_bytes(evald):
    board = evald.board(name(), "week")
    member = b"\xff\x00".decode(errors="surrogateescape")
    await board.submit(member, 1)
    assert (await board.top())[0].member == member
    assert (await board.rank(member)).rank == 1


async def test_sessions(evald):
    sessions, user = evald.sessions(name="test", max=2), name()
    first = await sessions.create(user, {"theme": "dark"})
    read = await sessions.get(first.token)
    assert read.fields == {"theme": "dark"}
    changed = await sessions.update(read, {"cart": "3", "theme": None})
    assert changed.fields == (await sessions.get(first.token)).fields == {"cart": "3"}
    with pytest.raises(ConflictError, match="changed by another"):
        await sessions.update(read, {"cart": "4"})
    rotated = await sessions.rotate(changed)
    assert rotated.token != first.token
    assert (await sessions.get(first.token)).id == rotated.id
    await sessions.create(user)
    assert (await sessions.create(user)).ended == (rotated.id,)
    assert await sessions.get(rotated.token) is None
    with pytest.raises(ConflictError, match="ended"):
        await sessions.update(rotated, {"cart": "4"})
    assert len(await sessions.list(user)) == 2
    assert await sessions.destroy_all(user) == 2
    assert await sessions.get("{x}.y") is None
    assert not await sessions.destroy("no token")
    assert (await sessions.get((await sessions.create(None)).token)).fields == {}


async def test_one_of_many_loads(evald):
    caches = [evald.cache(name="test", timeout=HOUR) for _ in range(3)]  # as in three processes
    key, loads = name(), []

    async def load():
        await pause(20)
        loads.append(1)
        return {"n": len(loads)}

    assert await together(30, lambda i: caches[i % 3].get(key, load)) == [{"n": 1}] * 30
    await caches[0].invalidate(key)
    assert await caches[1].get(key, load) == {"n": 2}


async def test_a_cache_keeps_that_there_is_nothing(evald):
    cache, key, loads = evald.cache(name="test", timeout=HOUR), name(), []

    async def nothing():
        loads.append(1)

    assert [await cache.get(key, nothing), await cache.get(key, nothing)] == [None, None]
    assert len(loads) == 1


async def test_a_load_that_fails_keeps_nobody_waiting(evald):
    cache, key = evald.cache(name="test", timeout=HOUR), name()

    async def fail():
        raise ZeroDivisionError

    async def load():
        return 7

    with pytest.raises(ZeroDivisionError):
        await cache.get(key, fail)
    assert await cache.get(key, load) == 7


async def test_a_refresh_has_the_context_of_its_caller(evald):
    cache, key, tenant = evald.cache(name="test", timeout=HOUR), name(), contextvars.ContextVar("tenant", default="default")

    async def load():
        return f"rows of {tenant.get()}"

    tenant.set("acme")
    await cache.set(key, "old")
    await cache.invalidate(key, soft=True)
    for _ in range(10_000):
        if (value := await cache.get(key, load)) != "old":
            break
        await pause(5)
    assert value == "rows of acme"


async def test_a_serializer_may_return_bytes(evald):
    cache, key, value = evald.cache(name="test", serializer=pickle, timeout=HOUR), name(), {1: (b"\xff", HOUR)}

    async def load():
        loads.append(1)
        return value

    loads = []
    assert [await cache.get(key, load), await cache.get(key, load), loads] == [value, value, [1]]


async def test_a_cache_without_a_server_loads():
    async def load():
        return 7

    client = redis.asyncio.Redis(port=1, retry=redis.asyncio.retry.Retry(NoBackoff(), 0))
    assert await Evald(client).cache(name="test").get("key", load) == 7


async def test_new_jobs_wake_a_worker(evald):
    queue, ran = evald.queue(name()), []

    async def handler(job, lease):
        ran.append(job.id)

    with pytest.raises(ValueError):
        queue.work(handler, concurrency=0)
    worker = queue.work(handler, check_interval=HOUR)
    try:
        for id in "abc":
            await queue.add(id, "payload")
            for _ in range(10_000):
                if (await queue.inspect()).next < 0:
                    break
                await pause(2)
    finally:
        await worker.stop()
    assert ran == ["a", "b", "c"]


async def test_does_not_repeat_work_whose_response_is_not_text(evald):
    async def work(_):
        return 201, object()

    key = name()
    with pytest.raises(NotStoredError):
        await evald.idempotent(key, "f", work)
    assert await evald.idempotent(key, "f", work) == ("201", "")

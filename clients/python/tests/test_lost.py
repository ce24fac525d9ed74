"""How a lock tells that it is lost: threads ask, and tasks are cancelled."""

import asyncio
import secrets
import sys
import time

import pytest
import redis
import redis.asyncio

import evald
import evald.asyncio


def test_a_thread_asks(url):
    client, name = redis.Redis.from_url(url), secrets.token_hex(6)
    started = time.monotonic()
    with pytest.raises(evald.LostError), evald.Evald(client).mutex(name, ttl=1500).acquire() as lock:
        client.delete(f"lock:{{{name}}}")
        while True:
            lock.check()
            time.sleep(0.01)
    assert time.monotonic() - started < 1.5


async def test_a_task_is_cancelled(url):
    client, name = redis.asyncio.Redis.from_url(url), secrets.token_hex(6)
    with pytest.raises(evald.LostError, match="the lock was lost"):
        async with evald.asyncio.Evald(client).mutex(name, ttl=1500).acquire():
            await client.delete(f"lock:{{{name}}}")
            await asyncio.sleep(10)
    if redis.VERSION >= (5,):  # older ones leave cancellations behind themselves
        assert getattr(asyncio.current_task(), "cancelling", int)() == 0


async def test_a_server_that_does_not_answer_keeps_no_lock(url):
    client, name = redis.asyncio.Redis.from_url(url), secrets.token_hex(6)
    with pytest.raises(evald.LostError, match="the lock expired"):
        async with evald.asyncio.Evald(client).mutex(name, ttl=300).acquire():
            await client.execute_command("CLIENT PAUSE", 600)
            await asyncio.sleep(10)


async def test_a_cancelled_task_stays_cancelled(url):
    mutex = evald.asyncio.Evald(redis.asyncio.Redis.from_url(url)).mutex(secrets.token_hex(6))

    async def work():
        async with mutex.acquire():
            await asyncio.sleep(10)

    with pytest.raises(asyncio.TimeoutError):
        await asyncio.wait_for(work(), 0.05)
    assert await mutex.try_acquire()


@pytest.mark.skipif(sys.version_info < (3, 11) or redis.VERSION < (5,), reason="cannot tell who has cancelled")
async def test_a_cancelled_task_stays_cancelled_when_it_loses_the_lock(url):
    client, name, inside = redis.asyncio.Redis.from_url(url), secrets.token_hex(6), asyncio.Event()

    async def work():
        async with evald.asyncio.Evald(client).mutex(name, ttl=300).acquire():
            try:
                inside.set()
                await asyncio.sleep(10)
            finally:
                await client.delete(f"lock:{{{name}}}")
                await asyncio.sleep(10)

    task = asyncio.ensure_future(work())
    await inside.wait()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task


def test_no_thread_works_under_a_lock_that_came_too_late(url):
    client = redis.Redis.from_url(url)
    client.execute_command("CLIENT PAUSE", 600)
    with pytest.raises(evald.LostError), evald.Evald(client).mutex(secrets.token_hex(6), ttl=100).acquire():
        pytest.fail("the work has begun")


async def test_no_task_works_under_a_lock_that_came_too_late(url):
    client = redis.asyncio.Redis.from_url(url)
    await client.execute_command("CLIENT PAUSE", 600)
    with pytest.raises(evald.LostError):
        async with evald.asyncio.Evald(client).mutex(secrets.token_hex(6), ttl=100).acquire():
            pytest.fail("the work has begun")

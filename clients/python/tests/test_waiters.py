"""Waiters also poll, so only a long pause shows that a release wakes them. The pool has a single connection."""

import secrets
import time

import redis
import redis.asyncio

import evald
import evald.asyncio

MINUTE = 60_000
KEYS = {"holders": "sem:{db}", **{part: f"sem:{{db}}:{part}" for part in ("weights", "queue", "alive", "wants")}}
ATTEMPT = {**KEYS, "id": "next", "max": 1, "weight": 1, "lease": 1000, "heartbeat": 10 * MINUTE}


def test_release_wakes_a_thread(url: str) -> None:
    client = redis.Redis.from_url(url, max_connections=1)
    app = evald.Evald(client, prefix=secrets.token_hex())
    lock = app.semaphore("db", 1, ttl=10 * MINUTE).acquire()
    with app._waiters.join("sem:{db}:wake", "next") as pause:
        assert not app.functions.lock.sem_acquire(**ATTEMPT).held
        pause(50)  # starts the listener
        lock.release()
        started = time.monotonic()
        pause(2 * MINUTE)
        assert time.monotonic() - started < 60
    assert app.functions.lock.sem_acquire(**ATTEMPT).held


async def test_release_wakes_a_task(url: str) -> None:
    client = redis.asyncio.Redis.from_url(url, max_connections=1)
    app = evald.asyncio.Evald(client, prefix=secrets.token_hex())
    lock = await app.semaphore("db", 1, ttl=10 * MINUTE).acquire()
    with app._waiters.join("sem:{db}:wake", "next") as pause:
        assert not (await app.functions.lock.sem_acquire(**ATTEMPT)).held
        await pause(50)  # starts the listener
        await lock.release()
        started = time.monotonic()
        await pause(2 * MINUTE)
        assert time.monotonic() - started < 60
    assert (await app.functions.lock.sem_acquire(**ATTEMPT)).held

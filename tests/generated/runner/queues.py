import asyncio
import time
from contextlib import suppress
from dataclasses import asdict
from typing import Any

import redis
from shared import ASYNCIO, done

from evald import DeadError, Job, LostError

PUSH = "#!lua flags=allow-oom\nreturn redis.call('RPUSH', KEYS[1], ARGV[1])"
WAITING = ("hold", "yield", "deaf")


def hex_of(job: Any) -> str:
    return str(job.payload.encode(errors="surrogateescape").hex())


async def add(
    queue: Any, id: str, payload: str = "payload", hex: str = "", replaceDead: bool = False, **options: int
) -> str:
    try:
        data = bytes.fromhex(hex) or payload
        added = await done(queue.add(id, data, max_tries=2, replace_dead=replaceDead, **options))
    except DeadError:
        return "dead"
    return "added" if added else "duplicate"


async def claim(queue: Any) -> Any:
    jobs = await done(queue.claim(1, 1000))
    return {"id": jobs[0].id, "try": jobs[0].try_, "lease": jobs[0].lease} if jobs else None


async def ack(queue: Any, id: str, lease: int) -> bool:
    try:
        await done(queue.ack(Job(id, "", 1, lease)))
    except LostError:
        return False
    return True


async def inspect(queue: Any) -> Any:
    return asdict(await done(queue.inspect()))


async def dead(queue: Any, offset: int = 0) -> Any:
    jobs = await done(queue.dead(offset))
    return [{"id": job.id, "payload": job.payload, "hex": hex_of(job), "tries": job.tries} for job in jobs]


def worker(app: Any, name: str, checkInterval: int = 3_600_000, maxBackoff: int = 600_000, **options: Any) -> Any:
    """scenarios/worker.txt describes the payloads."""
    client = app._client

    def record(job: Job) -> Any:
        return client.eval(PUSH, 1, "ran", f"{job.id}:{job.try_}".encode(errors="surrogateescape"))

    def fail(job: Job) -> None:
        kinds = {"fail": RuntimeError, "exit": asyncio.CancelledError if ASYNCIO else SystemExit, "odd": BaseException}
        if job.payload in kinds:
            raise kinds[job.payload]("planted")

    def in_thread(job: Job, lease: Any) -> None:
        record(job)
        fail(job)
        if job.id == "bin":
            client.rpush("hex", hex_of(job))
        try:
            while job.payload in WAITING and not client.exists("finish"):
                if job.payload != "deaf":
                    lease.check()
                time.sleep(0.005)
        except LostError:
            client.rpush("told", job.id)
            if job.payload == "hold":
                raise

    async def finished() -> Any:
        # While the clock is stopped, the worker's XREAD times out. RedisCluster then closes busy connections, too.
        with suppress(redis.ConnectionError, AttributeError):
            return await client.exists("finish")

    async def in_task(job: Job, _: Any) -> None:
        try:
            # Without the shields, redis-py can swallow a cancellation.
            await asyncio.shield(record(job))
            if job.id == "bin":
                await client.rpush("hex", hex_of(job))
            while job.payload in WAITING and not await asyncio.shield(finished()):
                await asyncio.sleep(0.005)
        except asyncio.CancelledError:
            await client.rpush("told", job.id)
            if job.payload == "hold":
                raise
            while job.payload == "deaf" and not await finished():
                await asyncio.sleep(0.005)
        fail(job)

    def handler(job: Job, lease: Any) -> Any:
        if job.payload == "lazy":
            return (step for step in range(1))
        return (in_task if ASYNCIO else in_thread)(job, lease)

    return app.queue(name).work(handler, check_interval=checkInterval, max_backoff=maxBackoff, **options)


async def drain(worker: Any) -> None:
    """Begins a shutdown without waiting for it."""
    stopping.append(asyncio.ensure_future(worker.stop() if ASYNCIO else asyncio.to_thread(worker.stop)))
    while not worker._stopping.is_set():
        await asyncio.sleep(0)


stopping: list[Any] = []

OPERATIONS = {
    "connect.queue": lambda app, name: app.queue(name),
    "queue.add": add,
    "queue.claim": claim,
    "queue.ack": ack,
    "queue.inspect": inspect,
    "queue.dead": dead,
    "queue.retry": lambda queue, id: queue.retry(id, 1),
    "queue.redrive": lambda queue: queue.redrive(100, 1),
    "queue.capDead": lambda queue, n: queue.cap_dead(n),
    "connect.worker": worker,
    "worker.stop": lambda worker, **options: worker.stop(**options),
    "worker.drain": drain,
}

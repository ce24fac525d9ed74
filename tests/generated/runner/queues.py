import asyncio
import time
from dataclasses import asdict
from typing import Any

from shared import ASYNCIO, done

from evald import DeadError, Job, LostError


async def add(queue: Any, id: str, payload: str = "payload", delay: int = 0, replaceDead: bool = False) -> str:
    try:
        added = await done(queue.add(id, payload, delay=delay, max_tries=2, replace_dead=replaceDead))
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
    return [{"id": job.id, "payload": job.payload, "tries": job.tries} for job in await done(queue.dead(offset))]


def worker(app: Any, name: str, checkInterval: int = 3_600_000, maxBackoff: int = 600_000, **options: Any) -> Any:
    """scenarios/worker.txt describes the payloads."""
    client = app._client

    def in_thread(job: Job, lease: Any) -> None:
        client.rpush("ran", f"{job.id}:{job.try_}")
        if job.payload == "fail":
            raise RuntimeError("planted")
        try:
            while job.payload == "hold" and not client.exists("finish"):
                lease.check()
                time.sleep(0.005)
        except LostError:
            client.rpush("told", job.id)
            raise

    async def in_task(job: Job, _: Any) -> None:
        try:
            await client.rpush("ran", f"{job.id}:{job.try_}")
            if job.payload == "fail":
                raise RuntimeError("planted")
            # Without the shield, redis-py can swallow a cancellation.
            while job.payload == "hold" and not await asyncio.shield(client.exists("finish")):
                await asyncio.sleep(0.005)
        except asyncio.CancelledError:
            await client.rpush("told", job.id)
            raise

    handler = in_task if ASYNCIO else in_thread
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
    "connect.worker": worker,
    "worker.stop": lambda worker, **options: worker.stop(**options),
    "worker.drain": drain,
}

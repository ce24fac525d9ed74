from typing import Any

from shared import done


async def cycle(mutex: Any) -> Any:
    lock = await done(mutex.acquire(timeout=0))
    await done(lock.release())
    return lock.fence


OPERATIONS = {
    "connect.mutex": lambda app, **options: app.mutex(**options),
    "mutex.acquire": lambda mutex: mutex.try_acquire(),
    "lock.release": lambda lock: lock.release(),
    "mutex.cycle": cycle,
}

from dataclasses import asdict
from types import SimpleNamespace
from typing import Any

from shared import done

from evald import Leader


class Observed(Exception):
    """Ends a campaign when it finds another leader."""


async def cycle(self: Any, weight: int) -> Any:
    lock = await done(self.semaphore.acquire(weight, timeout=0))
    in_use = await done(self.semaphore.in_use())
    await done(lock.release())
    return in_use


async def take(self: Any, weight: int) -> None:
    self.lock = await done(self.semaphore.acquire(weight))


async def campaign(self: Any) -> Any:
    def observe(leader: Leader) -> None:
        raise Observed(asdict(leader))

    try:
        self.lock = await done(self.election.campaign(observe=observe))
    except Observed as observed:
        return {"leader": observed.args[0]}
    return {"epoch": self.lock.fence}


OPERATIONS = {
    "connect.semaphore": lambda app, **options: SimpleNamespace(semaphore=app.semaphore(**options)),
    "semaphore.cycle": cycle,
    "semaphore.take": take,
    "semaphore.held": lambda self: self.lock.held,
    "semaphore.release": lambda self: self.lock.release(),
    "connect.election": lambda app, **options: SimpleNamespace(election=app.election(**options)),
    "election.campaign": campaign,
    "election.held": lambda self: self.lock.held,
    "election.release": lambda self: self.lock.release(),
}

from typing import Any

from shared import done


class Queue:
    def __init__(self, app: Any, name: str) -> None:
        self.util = app.functions.util
        self.keys = {part: f"q:{{{name}}}:{part}" for part in ("ready", "delayed", "leased", "body", "dead")}

    def add(self, id: str, replaceDead: bool = False) -> Any:
        job = {"id": id, "delay": 0, "prio": 0, "max_tries": 2, "payload": "payload"}
        return self.util.queue_add(**self.keys, **job, replace_dead=replaceDead)

    async def claim(self) -> Any:
        await done(self.util.queue_reap(**self.keys, n=100))
        jobs = (await done(self.util.queue_lease(**self.keys, n=1, lease=1000))).jobs
        return {"id": jobs[0].id, "try": jobs[0].try_, "lease": jobs[0].lease} if jobs else None

    def ack(self, id: str, lease: int) -> Any:
        return self.util.queue_ack(**self.keys, id=id, try_=lease)


OPERATIONS = {"connect.queue": Queue, "queue.add": Queue.add, "queue.claim": Queue.claim, "queue.ack": Queue.ack}

from __future__ import annotations

from typing import Any

from shared import done


def named(app: Any, call_id: str | None) -> Any:
    return app if call_id is None else app.with_call_id(call_id)


async def sequence(app: Any, name: str = "n", callId: str | None = None, times: int = 1) -> dict[str, Any]:
    try:
        for _ in range(times):
            block = await done(named(app, callId).functions.util.seq_block(counter=f"seq:{{{name}}}", n=1))
    except Exception as error:
        if type(error).__name__ != "UnknownOutcomeError":
            raise
        return {"unknown": error.call_id in str(error), "callId": error.call_id}
    return {"first": int(block.first)}


async def score(app: Any, callId: str) -> float:
    return (await done(named(app, callId).board("g", "goals").submit("ann", 1, op="incr"))).score


async def charge(app: Any, callId: str) -> None:
    hold = await done(named(app, callId).balance("ann").hold("work", 30))
    await done(hold.settle(30))


async def spend(app: Any, callId: str | None = None) -> bool:
    util = named(app, callId).functions.util
    reply = await done(util.counter_bounded(counter="stock", by=-8, min=0, max=1000, ttl=60_000, saturate=False))
    return reply.added != 0


async def command(app: Any, words: list[str], callId: str | None = None) -> Any:
    return await done(named(app, callId).command(*words))


OPERATIONS = {
    "connect.charge": charge,
    "connect.command": command,
    "connect.score": score,
    "connect.sequence": sequence,
    "connect.spend": spend,
}

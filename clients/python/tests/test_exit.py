"""What becomes of a job on its last try when the program ends without stopping its asyncio worker."""

import subprocess
import sys
import uuid
from pathlib import Path

import pytest
import redis

import evald

PROGRAM = """
import asyncio, sys, redis.asyncio, evald.asyncio

async def main(url, name, ending):
    started = asyncio.Event()

    async def handler(job, lease):
        if ending != "return":
            raise {"interrupt": KeyboardInterrupt, "exit": SystemExit}[ending]
        started.set()
        await asyncio.Event().wait()

    worker = evald.asyncio.Evald(redis.asyncio.Redis.from_url(url)).queue(name).work(handler, backoff=600_000)
    await started.wait()

asyncio.run(main(*sys.argv[1:]))
"""


@pytest.mark.parametrize(("ending", "delayed", "dead"), [("return", 1, 0), ("interrupt", 1, 0), ("exit", 0, 1)])
def test_end_of_the_event_loop(url: str, ending: str, delayed: int, dead: int) -> None:
    queue = evald.Evald(redis.Redis.from_url(url)).queue(uuid.uuid4().hex)
    queue.add("job", "payload", max_tries=1)
    command = [sys.executable, "-c", PROGRAM, url, queue.name, ending]
    subprocess.run(command, cwd=Path(evald.__file__).parents[1], timeout=30, check=False)
    state = queue.inspect()
    assert (state.leased, state.delayed, state.dead) == (0, delayed, dead)

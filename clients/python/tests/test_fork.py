"""A forked process, such as a worker of a preloaded application, must not reuse its parent's call ids."""

import subprocess
import sys
import uuid
from pathlib import Path

import evald

PROGRAM = """
import os, sys, redis, evald

util = evald.Evald(redis.Redis.from_url(sys.argv[1])).functions.util
draw = lambda: print(util.seq_block(counter=sys.argv[2], n=1).first, flush=True)
draw()
if os.fork() == 0:
    draw()
    os._exit(0)
os.wait()
draw()
"""


def test_fork(url: str) -> None:
    command = [sys.executable, "-c", PROGRAM, url, uuid.uuid4().hex]
    result = subprocess.run(command, cwd=Path(evald.__file__).parents[1], capture_output=True, text=True, check=True)
    assert result.stdout.split() == ["1", "2", "3"]

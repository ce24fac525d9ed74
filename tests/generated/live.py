"""Prints each update of a board, as live_test.go describes. Usage: live.py plain|cluster ADDRESS NAME"""

from __future__ import annotations

import asyncio
import os
import sys
import threading
import traceback

import redis
import redis.asyncio
import redis.asyncio.cluster
import redis.cluster

import evald
import evald.asyncio

mode, address, name = sys.argv[1:]
url, cluster = f"redis://{address}", mode == "cluster"
client = evald.Evald((redis.cluster.RedisCluster if cluster else redis.Redis).from_url(url), prefix="app")
keys = {"board": "lb:{größe}:top", "info": "lb:{größe}:top:info"}


def say(kind: str, text: object) -> None:
    os.write(1, f"{name}-{kind} {text}\n".encode())


def board() -> None:
    for rows in client.board("größe", "top").watch(1):
        say("threads", int(rows[0].score))


def generated() -> None:
    for top in client.functions.leaderboard.watch_lb_top(**keys):
        say("generated", int(top.rows[0].score))


async def main() -> None:
    driver = (redis.asyncio.cluster.RedisCluster if cluster else redis.asyncio.Redis).from_url(url)
    async for rows in evald.asyncio.Evald(driver, prefix="app").board("größe", "top").watch(1):
        say("asyncio", int(rows[0].score))


try:
    next(client.functions.leaderboard.watch_lb_top(**keys, count=0))
except redis.ResponseError as error:
    say("error", error)
threading.excepthook = lambda hook: say("died", repr(traceback.format_exception(*hook[:3])[-4:]))
threading.Thread(target=board, daemon=True).start()
threading.Thread(target=generated, daemon=True).start()
asyncio.run(main())

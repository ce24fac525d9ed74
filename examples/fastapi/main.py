"""A quiz in FastAPI: players log in, submit points and see who leads. Requests are limited, and only one at a time gives
the prizes. Start it by `make example NAME=fastapi`, or here by `uvicorn main:app --port 8086`. It needs redis, fastapi and
uvicorn; for make, PYTHON=/usr/bin/python3 names a Python that has them.

    curl -c jar -X POST 'localhost:8086/login?name=ann'
    curl -b jar -X POST 'localhost:8086/answer?points=30'
    curl localhost:8086/top
    curl -X POST localhost:8086/prizes
"""

import asyncio
import os
from typing import Any

import redis.asyncio
from fastapi import Cookie, FastAPI, HTTPException, Response

from evald import GCRA
from evald.asgi import RateLimit
from evald.asyncio import Evald

evald = Evald(redis.asyncio.Redis.from_url(os.environ.get("REDIS_URL", "redis://127.0.0.1:6379")))
sessions = evald.sessions(name="players", max=3)
board = evald.board("quiz", "today", ranks="competition")

app = FastAPI()
app.add_middleware(RateLimit, limiter=evald.limiter(GCRA(count=10, period=1000, burst=20), name="site"))


@app.post("/login")
async def login(name: str, response: Response, session: str = Cookie("")) -> dict[str, Any]:
    previous = await sessions.get(session)
    player = await sessions.login(previous, name, {"name": name})  # a real login asks for a password, too
    response.set_cookie("session", player.token, httponly=True, samesite="strict")
    return {"name": name}


@app.post("/answer")
async def answer(points: int, session: str = Cookie("")) -> dict[str, Any]:
    player = await sessions.get(session)
    if player is None:
        raise HTTPException(401, "log in first")
    now = await board.submit(player.fields["name"], points, op="incr")
    return {"score": now.score, "rank": now.rank, "total": now.total}


@app.get("/top")
async def top() -> list[dict[str, Any]]:
    return [{"rank": row.rank, "member": row.member, "score": row.score} for row in await board.top(3)]


@app.post("/prizes")
async def prizes() -> dict[str, Any]:
    lock = await evald.mutex("prizes").try_acquire()
    if lock is None:
        raise HTTPException(409, "they are being given")
    async with lock:  # cancels the work if the lock is lost
        winners = await board.top(3)
        for _ in winners:
            await asyncio.sleep(0.2)  # stands for something slow
        return {"prizes": len(winners)}

"""One of three processes in different languages that want the same lock and the same limits. race_test.go starts it."""

import os
from concurrent.futures import ThreadPoolExecutor

import redis
from evald import GCRA, Evald, FixedWindow, SlidingLog, TokenBucket

client = redis.Redis.from_url(os.environ["REDIS_URL"])
evald = Evald(client)
workers = int(os.environ["WORKERS"])
HOUR = 3_600_000
LIMITS = {
    "gcra": GCRA(1, HOUR, burst=50),
    "fixed": FixedWindow(50, HOUR),
    "log": SlidingLog(50, HOUR),
    "bucket": TokenBucket(50, 1, HOUR),
}


def lock(_):
    for _ in range(10):
        with evald.mutex("race").acquire() as held:
            count = int(client.get("count") or 0)
            client.rpush("fences", held.fence)
            client.set("count", count + 1)


def take(name):
    for _ in range(10):
        if evald.limiter(LIMITS[name], name="race").take(name).allowed:
            client.incr("admitted:" + name)


evald.load()
client.rpush("ready", "python")
client.blpop("start", 60)
with ThreadPoolExecutor(workers) as pool:
    for name in LIMITS:
        list(pool.map(take, [name] * workers))
    list(pool.map(lock, range(workers)))

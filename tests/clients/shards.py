"""redis-py at its default settings, until standard input ends: shards.py HOST:PORT. Any error is fatal."""

import select
import sys

from redis.cluster import RedisCluster

TAGS = 50


def count(client: RedisCluster) -> int:
    sha = client.script_load("return redis.call('INCR', KEYS[1])")
    rounds = 0
    while not select.select([sys.stdin], [], [], 0)[0]:
        key = f"{{py{rounds % TAGS}}}"
        replies = [client.incr(key), client.evalsha(sha, 1, key + "s")]
        replies += client.pipeline().incr(key + "a").incr(f"py-other{rounds % TAGS}").execute()
        assert replies == [rounds // TAGS + 1] * 4, (rounds, replies)
        rounds += 1
        if rounds == TAGS:
            print("working", flush=True)
    return rounds


print(f"redis-py: {count(RedisCluster.from_url('redis://' + sys.argv[1]))} rounds")

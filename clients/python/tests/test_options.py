"""Options are checked before the caller's code runs."""

import secrets
import threading

import pytest
import redis

import evald

TOO_LONG = 315_360_000_001


@pytest.mark.parametrize(
    "option", [{"ttl": 0}, {"ttl": TOO_LONG}, {"stale": -1}, {"stale": TOO_LONG}, {"lease": 0}, {"lease": TOO_LONG}]
)
def test_a_cache_refuses_a_duration(option: dict[str, int]) -> None:
    with pytest.raises(ValueError, match=f"^{next(iter(option))} must be"):
        evald.Evald(redis.Redis()).cache(name="c", **option)


def test_a_cache_refuses_a_serializer() -> None:
    with pytest.raises(TypeError, match="dumps and loads"):
        evald.Evald(redis.Redis()).cache(name="c", serializer=str)


def test_a_worker_caps_its_backoff(url: str) -> None:
    queue, ran = evald.Evald(redis.Redis.from_url(url)).queue(secrets.token_hex(6)), threading.Event()

    def fail(*_: object) -> None:
        ran.set()
        raise RuntimeError("planted")

    queue.add("a", "")
    worker = queue.work(fail, lease=1000, backoff=10 * TOO_LONG, max_backoff=10 * TOO_LONG)
    assert ran.wait(30)
    worker.stop()
    assert queue.inspect().delayed == 1

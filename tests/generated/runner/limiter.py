from typing import Any

from shared import done

import evald

RULES = {
    "gcra": evald.GCRA,
    "fixed": evald.FixedWindow,
    "sliding_log": evald.SlidingLog,
    "sliding_counter": evald.SlidingCounter,
    "token_bucket": evald.TokenBucket,
}


def limiter(app: Any, algorithm: str = "gcra", **options: Any) -> Any:
    name = {"name": options.pop("name")} if "name" in options else {}
    return app.limiter(RULES[algorithm](**options), **name)


async def take(limiter: Any, **call: Any) -> dict[str, Any]:
    decision = await done(limiter.take(**call))
    return {"allowed": decision.allowed, "remaining": decision.remaining, "retryAfter": decision.retry_after}


OPERATIONS = {"connect.limiter": limiter, "limiter.take": take, "limiter.reset": lambda limiter, id: limiter.reset(id)}

import asyncio
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from limiter import limiter
from shared import ASYNCIO

import evald.asgi
import evald.http
import evald.wsgi


def middleware(app: Any, rule: dict[str, Any], closed: bool = False, **options: Any) -> Any:
    import fastapi  # here, so that the other areas run without the web frameworks
    import flask

    options["limiter"] = limiter(app, **rule)
    if closed:
        options["on_error"] = lambda *_: False
    web: Any
    if ASYNCIO:
        web = fastapi.FastAPI()
        web.add_middleware(evald.asgi.RateLimit, **options)
    else:
        web = flask.Flask("scenario")
        web.wsgi_app = evald.wsgi.RateLimit(web.wsgi_app, **options)
    web.get("/")(lambda: "hello")
    return web


async def request(web: Any, **call: str) -> dict[str, Any]:
    """An exception that reaches the server is a 500, as it is in uvicorn and gunicorn."""
    if ASYNCIO:
        import httpx

        transport = httpx.ASGITransport(web, raise_app_exceptions=False, client=(call["from"], 1234))
        async with httpx.AsyncClient(transport=transport) as browser:
            answer = await browser.get("http://scenario/")
    else:
        try:
            answer = web.test_client().get("/", environ_base={"REMOTE_ADDR": call["from"]})
        except Exception:
            return {"status": 500}
    remaining, retry = (answer.headers.get(name, "") for name in ("RateLimit-Remaining", "Retry-After"))
    return {"status": answer.status_code, "remaining": remaining, "retry": retry}


async def burst(web: Any, count: int, within: float = 0) -> dict[str, Any]:
    """Sends so many requests at once, and counts the answers."""
    start, call = time.monotonic(), {"from": "192.0.2.1"}
    if ASYNCIO:
        statuses = [answer["status"] for answer in await asyncio.gather(*(request(web, **call) for _ in range(count)))]
    else:
        barrier = threading.Barrier(count)

        def send(_: int) -> int:
            browser = web.test_client()
            barrier.wait()
            return int(browser.get("/", environ_base={"REMOTE_ADDR": call["from"]}).status_code)

        with ThreadPoolExecutor(count) as threads:
            statuses = list(threads.map(send, range(count)))
    codes = {"passed": 200, "limited": 429, "failed": 500, "shed": 503}
    late = time.monotonic() - start > within / 1000
    return {"late": late, **{name: statuses.count(code) for name, code in codes.items()}}


OPERATIONS = {
    "connect.middleware": middleware,
    "connect.clientKey": lambda _, of: [evald.http.client_key(address) for address in of],
    "middleware.request": request,
    "middleware.burst": burst,
}

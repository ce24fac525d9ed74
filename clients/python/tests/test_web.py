"""Rate limits in Flask and FastAPI."""

import secrets
import socket
import threading
from datetime import timedelta

import pytest
import redis
import redis.asyncio
from redis.backoff import NoBackoff
from redis.retry import Retry

import evald.asgi
import evald.asyncio
import evald.wsgi
from evald import GCRA, Evald

LIMIT = GCRA(count=1, period=timedelta(hours=1))


@pytest.fixture
def user():
    return secrets.token_hex(6)


def said(answer):
    return answer.status_code, answer.headers.get("RateLimit-Remaining"), answer.headers.get("Retry-After")


def test_flask(url, user):
    flask = pytest.importorskip("flask")
    app = flask.Flask("test")
    app.wsgi_app = evald.wsgi.RateLimit(
        app.wsgi_app, Evald(redis.Redis.from_url(url)).limiter(LIMIT, name="test"), key=lambda _: user, timeout=60_000
    )
    app.route("/")(lambda: "hello")
    browser = app.test_client()
    assert [said(browser.get("/")), said(browser.get("/"))] == [(200, "0", None), (429, "0", "3600")]


@pytest.mark.parametrize("environ", [{}, {"REMOTE_ADDR": ""}])
def test_requests_without_an_address_share_a_limit(url, user, environ):
    gate = evald.wsgi.RateLimit(None, Evald(redis.Redis.from_url(url)).limiter(LIMIT, name=user), timeout=60_000)
    assert [gate.decide(environ)[0] for _ in range(2)] == [200, 429]


def test_fastapi(url, user):
    fastapi = pytest.importorskip("fastapi")
    testclient = pytest.importorskip("fastapi.testclient")
    app = fastapi.FastAPI()
    limiter = evald.asyncio.Evald(redis.asyncio.Redis.from_url(url)).limiter(LIMIT, name="test")
    app.add_middleware(evald.asgi.RateLimit, limiter=limiter, key=lambda _: user, timeout=60_000)
    app.get("/")(lambda: "hello")
    with testclient.TestClient(app) as browser:
        assert [said(browser.get("/")), said(browser.get("/"))] == [(200, "0", None), (429, "0", "3600")]


@pytest.mark.parametrize(("on_error", "status"), [(lambda *_: None, "200"), (lambda *_: False, "503")])
def test_requests_pass_when_the_limit_cannot_be_asked(on_error, status):
    def app(_, start_response):
        start_response("200 OK", [])
        return []

    got = []
    limiter = Evald(redis.Redis(port=1, retry=Retry(NoBackoff(), 0))).limiter(LIMIT, name="test")
    evald.wsgi.RateLimit(app, limiter, on_error=on_error)({"REMOTE_ADDR": "a"}, lambda line, _: got.append(line[:3]))
    assert got == [status]


def test_an_unread_refusal_is_no_outage(url, user):
    """Without a handshake, redis-py finds the refusal of a full server as unexpected data. By then there may be room."""
    refusals = []

    class Pool(redis.ConnectionPool):
        def get_connection(self, *args, **options):
            if refusals:
                raise refusals.pop()
            return super().get_connection(*args, **options)

    limiter = Evald(redis.Redis(connection_pool=Pool.from_url(url))).limiter(LIMIT, name="test")
    gate = evald.wsgi.RateLimit(None, limiter, key=lambda _: user, timeout=60_000)
    assert gate.decide({})[0] == 200
    refusals.append(redis.ConnectionError("Connection not ready"))
    assert gate.decide({})[0] == 503


def test_a_client_of_the_wrong_kind_is_refused():
    with pytest.raises(TypeError, match=r"evald\.asyncio\.Evald"):
        Evald(redis.asyncio.Redis())
    with pytest.raises(TypeError, match=r"evald\.Evald"):
        evald.asyncio.Evald(redis.Redis())


def test_a_limiter_of_the_wrong_kind_is_refused():
    with pytest.raises(TypeError, match=r"evald\.asyncio\.Evald"):
        evald.asgi.RateLimit(None, Evald(redis.Redis()).limiter(LIMIT, name="test"))
    with pytest.raises(TypeError, match=r"evald\.Evald"):
        evald.wsgi.RateLimit(None, evald.asyncio.Evald(redis.asyncio.Redis()).limiter(LIMIT, name="test"))


def test_a_wrong_password_is_no_outage(url):
    client = redis.Redis.from_url(url, username="nobody", password="wrong", retry=Retry(NoBackoff(), 0))
    limiter = Evald(client).limiter(LIMIT, name="test")
    with pytest.raises(redis.RedisError):
        evald.wsgi.RateLimit(None, limiter, timeout=60_000).decide({"REMOTE_ADDR": "a"})


def test_a_silent_server_gets_few_requests(caplog):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = redis.Redis(host="127.0.0.1", port=silent.getsockname()[1])
        gate = evald.wsgi.RateLimit(None, Evald(client).limiter(LIMIT, name="api"), timeout=10)
        threads = threading.active_count()
        assert all(gate.decide({"REMOTE_ADDR": "a"}) == (200, {}) for _ in range(100))
        assert threading.active_count() - threads < 50
    assert ["rl:api cannot be checked" in message for message in caplog.messages] == [True]

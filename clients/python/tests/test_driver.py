"""The versions of redis-py that the package refuses."""

import re
from pathlib import Path

import pytest
import redis
import redis.asyncio

import evald
import evald.asyncio
from evald import functions

VERSIONS = [(4, minor, patch) for minor, last in ((3, 6), (4, 4), (5, 5), (6, 0)) for patch in range(last + 1)]


def is_excluded(version: tuple[int, ...]) -> bool:
    """Whether pyproject.toml keeps pip from installing the version."""
    project = (Path(__file__).parent.parent / "pyproject.toml").read_text()
    excluded = re.findall(r"!=([\d.*]+)", project)
    return "{}.{}.{}".format(*version) in excluded or "{}.{}.*".format(*version) in excluded


@pytest.mark.parametrize("version", VERSIONS, ids=str)
def test_the_excluded_versions_are_refused(version: tuple[int, ...], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(functions, "_REDIS_PY", version)
    assert is_excluded(version) == ((4, 4, 0) <= version <= (4, 5, 4))
    makers = (evald.Evald, functions.Util), (evald.asyncio.Evald, functions.AsyncUtil)
    for driver, classes in zip((redis, redis.asyncio), makers):
        for make in classes:
            if is_excluded(version):
                with pytest.raises(RuntimeError, match="install 4.5.5 or later"):
                    make(driver.Redis())
            else:
                make(driver.Redis())


def test_the_installed_version_is_read() -> None:
    assert redis.VERSION == functions._REDIS_PY

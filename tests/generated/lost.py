"""Makes the calls of contracts.json through a proxy that drops replies. Usage: lost.py MODE LAYER CONTRACTS ADDRESS"""

import asyncio
import json
import keyword
import sys
from importlib import import_module
from pathlib import Path

from contract import plain, rows
from redis.backoff import NoBackoff
from redis.exceptions import ConnectionError


async def main(mode: str, layer: str, contracts: str, address: str) -> None:
    sys.path.insert(0, "../../clients/python/src")
    suffix, prefix = (".asyncio", "Async") if mode == "asyncio" else ("", "")
    evald, calls = import_module("evald"), json.loads(Path(contracts).read_text())
    # The package runs over a driver that resends, and the generated classes over one that does not.
    retry = import_module(f"redis{suffix}.retry").Retry(NoBackoff(), 3 if layer == "package" else 0)
    driver = import_module(f"redis{suffix}")
    client = driver.from_url(f"redis://{address}", retry=retry, retry_on_error=[ConnectionError])
    package = import_module(f"evald{suffix}").Evald(client)
    for c in calls:
        generated = getattr(evald.functions, prefix + c["library"].capitalize())(client)
        library = getattr(package.functions, c["library"]) if layer == "package" else generated
        params = {name + "_" * keyword.iskeyword(name): rows(v, c["order"]) for name, v in c["params"].items()}
        try:
            result = getattr(library, c["name"])(**params)
            got = plain(await result if prefix else result)
        except evald.UnknownOutcomeError:
            got = "unknown outcome"
        assert got == c["decoded"], (c["name"], got, c["decoded"])
    print(len(calls), "calls")


asyncio.run(main(*sys.argv[1:]))

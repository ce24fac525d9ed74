"""Prints the results of calls with a generated client. Usage: main.py CLIENT MODE KIND ADDRESS PREFIX CALLS"""

import asyncio
import json
import keyword
import runpy
import sys
from importlib import import_module
from typing import Any


def parameter(name: str) -> str:
    return name + "_" if keyword.iskeyword(name) or name == "self" else name


def argument(name: str, value: Any) -> Any:
    if isinstance(value, list):
        return [tuple(row.values()) if isinstance(row, dict) else row for row in value]
    return int(value) if name == "big" else float(value) if value in ("nan", "inf") else value


def show(value: Any) -> str:
    if isinstance(value, (list, tuple)):
        return "[" + " ".join(show(element) for element in value) + "]"
    return value.decode() if isinstance(value, bytes) else value if isinstance(value, str) else json.dumps(value)


async def main(file: str, mode: str, kind: str, address: str, prefix: str, calls: str) -> None:
    generated, waits = runpy.run_path(file), mode == "asyncio"
    driver, url = import_module("redis.asyncio" if waits else "redis"), f"redis://{address}"
    options: dict[str, Any] = {"protocol": 3, "decode_responses": True} if kind == "resp3" else {}
    client = (driver.RedisCluster if kind == "cluster" else driver.Redis).from_url(url, **options)
    for c in json.loads(calls):
        lab = generated["AsyncLab" if waits else "Lab"](client, prefix=prefix, call_id=c["ID"] or None)
        arguments = {parameter(name): argument(name, value) for name, value in c["Args"].items()}
        try:
            result = getattr(lab, c["Method"])(**arguments)
            print(show(await result if waits else result))
        except generated["FunctionError"] as error:
            print("!declared", error.code)
        except (TypeError, ValueError, generated["UnknownOutcomeError"]) as error:
            print(f"!{error}")
    if waits:
        await client.aclose()


asyncio.run(main(*sys.argv[1:]))

"""Makes every call of contracts.json by the generated client, without a server: it must send the words that the example
has, and return the decoded reply. Usage: contract.py CONTRACTS CLIENT"""

import asyncio
import importlib.util
import json
import keyword
import sys


def main(contracts: str, client: str) -> None:
    spec = importlib.util.spec_from_file_location("functions", client)
    functions = importlib.util.module_from_spec(spec)
    sys.modules["functions"] = functions
    spec.loader.exec_module(functions)
    with open(contracts) as file:
        calls = json.load(file)
    for c in calls:
        params = {(name + "_" if keyword.iskeyword(name) else name): rows(v, c["order"]) for name, v in c["params"].items()}
        want = ["FCALL_RO" if c["reads"] else "FCALL", c["name"], len(c["keys"]), *c["keys"], *c["args"]]
        for asynchronous in (False, True):
            sent = []

            def execute(*words):
                sent.extend(w.decode() if isinstance(w, bytes) else w for w in words)
                return c["reply"]

            async def execute_async(*words):
                return execute(*words)

            redis = type("Redis", (), {"execute_command": staticmethod(execute_async if asynchronous else execute)})
            name = c["library"].capitalize()
            got = getattr(getattr(functions, "Async" + name if asynchronous else name)(redis), c["name"])(**params)
            if asynchronous:
                got = asyncio.run(got)
            sent[1], _, call_id = sent[1].partition("@")
            assert bool(call_id) == c["needsId"], sent
            assert words(sent) == words(want), (sent, want)
            assert plain(got) == c["decoded"], (c["name"], plain(got), c["decoded"])
    print(len(calls), "calls")


def rows(value, order):
    """Rows are passed as tuples."""
    if isinstance(value, list) and value and isinstance(value[0], dict):
        return [tuple(row[name] for name in order) for row in value]
    return value


def words(list):
    """1.0 and 1 are one number."""
    return [float(w) if str(w).replace(".", "", 1).isdigit() else str(w) for w in list]


def plain(value):
    """Named tuples as objects, without the underscore that keeps a name from being a keyword."""
    if hasattr(value, "_asdict"):
        return {name.rstrip("_"): plain(v) for name, v in value._asdict().items()}
    return [plain(v) for v in value] if isinstance(value, list) else value


if __name__ == "__main__":
    main(*sys.argv[1:])

"""Prints valkey-search's recorded replies of Redis Stack, and the commands that load their data, as JSON lines.

The argument is a checkout of valkey-search. Each character of a string stands for one byte.
"""

import gzip
import json
import pickle
import runpy
import sys
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any


class DataUnpickler(pickle.Unpickler):
    """Loads plain data and runs no code. A recorded error inside a reply becomes an Exception."""

    def find_class(self, module: str, name: str) -> type[Exception]:
        if name == "ResponseError":
            return Exception
        raise pickle.UnpicklingError(f"{module}.{name} is not plain data")


def plain(value: Any) -> Any:
    if isinstance(value, list):
        return [plain(element) for element in value]
    if value is None:
        return None
    return (value if isinstance(value, bytes) else str(value).encode()).decode("latin-1")


def setup(sets: dict[str, Any], name: str, key_type: str, schema: str) -> Iterator[list[Any]]:
    if name in sets["TEXT_DATASETS"]:
        data = sets["compute_text_data_sets"](name, schema_type=schema)
    else:
        data = sets["compute_data_sets"]()
    yield ["FLUSHALL"]
    for create in data[name][f"{key_type} creates"]:
        yield create.split()
    for key, fields in data[name][f"{key_type} sets"]:
        if key_type == "hash":
            yield ["HSET", key, *(part for pair in fields.items() for part in pair)]
        else:
            yield ["JSON.SET", key, "$", json.dumps(fields)]


def main(directory: Path) -> None:
    sys.modules["valkey"] = types.ModuleType("valkey")  # data_sets.py imports a client that is not needed here
    sets = runpy.run_path(str(directory / "data_sets.py"))
    for path in sorted(directory.glob("*-answers.pickle.gz")):
        with gzip.open(path) as file:
            payload = DataUnpickler(file).load()
        loaded = None
        for answer in payload["answers"] if isinstance(payload, dict) else payload:
            data = (answer["data_set_name"], answer["key_type"], answer.get("schema_type", "default"))
            if data != loaded:
                loaded = data
                for command in setup(sets, *data):
                    print(json.dumps({"command": plain(command)}))
            if "result" in answer:  # the others were left out of the recording
                print(json.dumps({
                    "suite": path.name.split("-")[0], "test": answer["testname"], "command": plain(answer["cmd"]),
                    "failed": answer["exception"], "reply": None if answer["exception"] else plain(answer["result"]),
                }))


if __name__ == "__main__":
    main(Path(sys.argv[1]) / "integration" / "compatibility")

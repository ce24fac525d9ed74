"""Prints the public names of the packages in a directory as facts. It parses them, and so needs no dependency."""

from __future__ import annotations

import ast
import sys
from collections.abc import Iterator
from pathlib import Path

Facts = Iterator[tuple[str, str]]


def public(name: str) -> bool:
    return not name.startswith("_") or name.endswith("__")


def function(name: str, node: ast.FunctionDef | ast.AsyncFunctionDef) -> Facts:
    """The required parameters are one fact, and each optional one is another: more of those may be added."""
    args = node.args
    positional = args.posonlyargs + args.args
    count = len(positional) - len(args.defaults)
    required = [a.arg for a in positional[:count]]
    for position, value in enumerate(args.defaults, count):
        yield f"{name}({positional[position].arg})", f"{ast.unparse(value)} at {position}"
    for arg, default in zip(args.kwonlyargs, args.kw_defaults):
        if default:
            yield f"{name}({arg.arg})", ast.unparse(default)
        else:
            required.append(f"{arg.arg}=")
    if args.vararg:
        yield f"{name}(*)", ""
    if args.kwarg:
        yield f"{name}(**)", ""
    kind = "async def" if isinstance(node, ast.AsyncFunctionDef) else "def"
    if any(ast.unparse(d) == "property" for d in node.decorator_list):
        kind = "property"
    yield name, f"{kind}({', '.join(required)})"


def members(owner: str, body: list[ast.stmt], in_class: bool) -> Facts:
    fields = 0
    for node in body:
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)) and public(node.name):
            yield from function(f"{owner}.{node.name}", node)
            for a in ast.walk(node):
                assigned = isinstance(a, ast.Attribute) and isinstance(a.ctx, ast.Store)
                if assigned and ast.unparse(a.value) == "self" and public(a.attr):
                    yield f"{owner}.{a.attr}", "property(self)"
        elif isinstance(node, ast.ClassDef) and public(node.name):
            yield f"{owner}.{node.name}", "class"
            for base in filter(public, map(ast.unparse, node.bases)):
                yield f"{owner}.{node.name} extends {base}", ""
            yield from members(f"{owner}.{node.name}", node.body, True)
        elif isinstance(node, ast.AnnAssign) and public(name := ast.unparse(node.target)):
            yield f"{owner}.{name}", f"{ast.unparse(node.annotation)} at {fields}" if in_class else ""
            fields += 1
        elif isinstance(node, ast.Assign) and public(name := ast.unparse(node.targets[0])):
            if name == "__all__":
                imported = {a.asname or a.name for n in body if isinstance(n, ast.ImportFrom) for a in n.names}
                yield from ((f"{owner}.{n}", "") for n in ast.literal_eval(node.value) if n in imported)
            elif not ast.unparse(node.value).startswith("TypeVar("):
                yield f"{owner}.{name}", ""


def main(source: Path) -> None:
    for file in source.rglob("*.py"):
        if public(file.stem):
            module = ".".join(file.relative_to(source).with_suffix("").parts).removesuffix(".__init__")
            for fact in members(module, ast.parse(file.read_text()).body, False):
                print(*fact, sep="\t")


if __name__ == "__main__":
    main(Path(sys.argv[1]))

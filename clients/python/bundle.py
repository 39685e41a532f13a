"""Joins the package into the single file that gateways serve, agent/gateway/bramble.py.

python3 bundle.py           writes the file
python3 bundle.py --check   fails if the file is out of date
"""

from __future__ import annotations

import ast
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
PACKAGE = HERE / "src" / "bramble"
TARGET = HERE.parent.parent / "agent" / "gateway" / "bramble.py"
NOTICE = "# Generated from clients/python by bundle.py: edit the package, not this file. MIT License.\n"


class Bundle:
    """The modules share one namespace, so their top-level names must differ and their imports must not rename."""

    def __init__(self) -> None:
        self.modules: set[str] = set()
        self.names_from: dict[str, set[str]] = {}
        self.sections: dict[str, str] = {}
        self._defined_in: dict[str, str] = {}

    def add(self, module: str) -> None:
        """Adds a module after those that it imports."""
        if module in self.sections:
            return
        source = (PACKAGE / f"{module}.py").read_text(encoding="utf-8")
        lines = source.splitlines()
        tree = ast.parse(source)
        dropped = [tree.body[0]]
        for node in tree.body[1:]:
            if isinstance(node, (ast.Import, ast.ImportFrom)):
                self._import(node)
                dropped.append(node)
            elif isinstance(node, ast.If) and all(isinstance(one, ast.ImportFrom) and one.level for one in node.body):
                dropped.append(node)  # Imports of our own modules under TYPE_CHECKING.
            else:
                self._define(node, module)
        for node in reversed(dropped):
            del lines[node.lineno - 1 : node.end_lineno]
        purpose = "" if module == "__init__" else ast.get_docstring(tree) or ""
        comment = "".join(f"# {line}".rstrip() + "\n" for line in purpose.splitlines())
        self.sections[module] = f"# {'-' * 118}\n{comment}\n" + "\n".join(lines).strip() + "\n"

    def _import(self, node: ast.Import | ast.ImportFrom) -> None:
        if any(alias.asname for alias in node.names):
            raise SystemExit(f"cannot bundle an import with 'as': {ast.unparse(node)}")
        names = {alias.name for alias in node.names}
        if isinstance(node, ast.Import):
            self.modules |= names
        elif node.level:
            self.add(str(node.module))
        else:
            self.names_from.setdefault(str(node.module), set()).update(names)

    def _define(self, node: ast.stmt, module: str) -> None:
        names = []
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
            names = [node.name]
        elif isinstance(node, (ast.Assign, ast.AnnAssign)):
            names = [ast.unparse(one) for one in (node.targets if isinstance(node, ast.Assign) else [node.target])]
        for name in names:
            if self._defined_in.setdefault(name, module) != module:
                raise SystemExit(f"cannot bundle: {self._defined_in[name]} and {module} both define {name}")


def bundled() -> str:
    bundle = Bundle()
    bundle.add("__init__")
    docstring = ast.get_docstring(ast.parse((PACKAGE / "__init__.py").read_text(encoding="utf-8")), clean=False)
    del bundle.names_from["__future__"]
    imports = [f"import {module}\n" for module in sorted(bundle.modules)]
    imports += [
        f"from {module} import {', '.join(sorted(names))}\n" for module, names in sorted(bundle.names_from.items())
    ]
    head = f'{NOTICE}"""{docstring}"""\n\nfrom __future__ import annotations\n\n{"".join(imports)}'
    return "\n\n".join([head, *bundle.sections.values()])


def main(arguments: list[str]) -> None:
    if not arguments:
        TARGET.write_bytes(bundled().encode("utf-8"))
    elif arguments != ["--check"]:
        raise SystemExit(__doc__)
    elif TARGET.read_text(encoding="utf-8") != bundled():
        raise SystemExit("agent/gateway/bramble.py is out of date: run python3 clients/python/bundle.py")


if __name__ == "__main__":
    main(sys.argv[1:])

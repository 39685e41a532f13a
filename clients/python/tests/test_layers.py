"""The layers of the package."""

import re
from pathlib import Path

import bramble

LAYERS = ["_base", "_http", "_locks", "_data", "_recipes"]
MODULES = list(Path(bramble.__file__).parent.glob("*/*.py"))


def test_a_layer_imports_only_earlier_layers() -> None:
    assert {path.parent.name for path in MODULES} == set(LAYERS)
    for path in MODULES:
        imported = re.findall(r"from \.\.(\w*)", path.read_text(encoding="utf-8"))
        assert set(imported) <= set(LAYERS[: LAYERS.index(path.parent.name)]), path

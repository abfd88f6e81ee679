import ast
import graphlib
import pathlib

import ingestd


def test_no_modules_import_each_other():
    imports = {}
    for path in pathlib.Path(ingestd.__file__).parent.glob('*.py'):
        nodes = [node for node in ast.walk(ast.parse(path.read_text())) if isinstance(node, ast.ImportFrom)]
        imports[path.stem] = {node.module or alias.name for node in nodes if node.level for alias in node.names}
    assert 'files' in imports['filesystem']
    graphlib.TopologicalSorter(imports).prepare()

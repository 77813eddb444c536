"""Functions and classes that cannot be imported by name, those of notebooks above all: they travel as their source."""
import __future__

import ast
import dis
import functools
import importlib
import linecache
import sys
import types


@functools.lru_cache(maxsize=64)
def _nodes_in(text):
    try:
        return [node for node in ast.walk(ast.parse(text))
                if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda, ast.ClassDef))]
    except SyntaxError:
        return []


def _first_line(node):
    return min(each.lineno for each in [node, *getattr(node, "decorator_list", [])])


def _text_of(node, text):
    """Only its own lines, each where it was."""
    lines, first = text.split("\n"), _first_line(node)
    if isinstance(node, ast.Lambda):
        return "\n" * (first - 1) + "(" + ast.get_source_segment(text, node) + ")"
    before = "if 1:" if node.col_offset else ""
    return before + "\n" * (first - 1) + "\n".join(lines[first - 1:node.end_lineno]) + "\n"


def _codes(code):
    yield code
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _codes(constant)


@functools.lru_cache(maxsize=256)
def _globals_of(code):
    return sorted({step.argval for each in _codes(code) for step in dis.get_instructions(each)
                   if step.opname in ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")})


def captured_by(function):
    """The values that it takes from around it, by name."""
    code = function.__code__
    found = {name: function.__globals__[name] for name in _globals_of(code) if name in function.__globals__}
    found.update({name: cell.cell_contents for name, cell in zip(code.co_freevars, function.__closure__ or ())})
    return found


def _submodules(code, captured):
    """`import xml.dom` has left only the name xml."""
    names = sorted({name for each in _codes(code) for name in each.co_names})
    found = [value.__name__ for value in captured.values() if isinstance(value, types.ModuleType)]
    for package in found:
        found += [f"{package}.{name}" for name in names if f"{package}.{name}" in sys.modules]
    return found


def reduce_function(function, captured):
    """For pickle; None where its source is not known."""
    code = function.__code__
    text = "".join(linecache.getlines(code.co_filename))
    nodes = [node for node in _nodes_in(text)
             if getattr(node, "name", "<lambda>") == code.co_name and _first_line(node) == code.co_firstlineno]
    # What it takes from an enclosing function becomes a global.
    if len(nodes) != 1 or (code.co_freevars and any(isinstance(each, ast.Nonlocal) for each in ast.walk(nodes[0]))):
        return None
    state = (captured, _submodules(code, captured), function.__defaults__, function.__kwdefaults__)
    return _make_function, (_text_of(nodes[0], text), code.co_filename), state, None, None, _fill_function


def _remember(source, file):
    """For tracebacks."""
    lines = linecache.cache.get(file, (0, None, []))[2:3]
    lines = list(lines[0]) if lines else []
    for number, line in enumerate(source.splitlines(True)):
        if number == len(lines):
            lines.append(line)
        elif line.strip() not in ("", "if 1:"):
            lines[number] = line
    linecache.cache[file] = (0, None, lines, file)


def _make_function(source, file):
    _remember(source, file)
    node = ast.parse(source, file).body[0]
    node = node.body[0] if isinstance(node, ast.If) else node
    # All that was evaluated where it was defined.
    function = node.value if isinstance(node, ast.Expr) else node
    function.decorator_list, function.args.defaults = [], []
    function.args.kw_defaults = [None] * len(function.args.kwonlyargs)
    names = {"__name__": "__main__"}
    if function is not node:
        return eval(compile(ast.Expression(function), file, "eval"), names)
    exec(compile(ast.Module([node], []), file, "exec", __future__.annotations.compiler_flag), names)
    return names.pop(node.name)


def _fill_function(function, state):
    captured, modules, function.__defaults__, function.__kwdefaults__ = state
    for name in modules:
        importlib.import_module(name)
    function.__globals__.update(captured)


def reduce_class(cls):
    """Of a notebook: from the last cell that defines one of that name. None where there is none."""
    for file, entry in reversed(list(linecache.cache.items())) if cls.__module__ == "__main__" else ():
        text = "".join(entry[2]) if len(entry) == 4 and entry[1] is None else ""
        for node in reversed(_nodes_in(text)) if cls.__name__ in text else ():
            if isinstance(node, ast.ClassDef) and node.name == cls.__qualname__:
                source, around = _text_of(node, text), vars(sys.modules["__main__"])
                code = compile(source, file, "exec")
                captured = {name: around[name] for name in _globals_of(code) if name in around and name != node.name}
                return _make_class, (source, file, node.name, captured, _submodules(code, captured))
    return None


_classes = {}


def _make_class(source, file, name, captured, modules):
    """Once, so that what a function is given is of the class that it knows."""
    for module in modules:
        importlib.import_module(module)
    names = _classes.setdefault((source, file), {})
    names.update(captured, __name__="__main__")
    if name not in names:
        _remember(source, file)
        exec(compile(source, file, "exec"), names)
    setattr(sys.modules["__main__"], name, names[name])  # its objects go back by that name
    return names[name]

"""Functions and classes that cannot be imported by name, those of notebooks above all: they travel as their source."""
import __future__

import ast
import contextlib
import dis
import enum
import functools
import importlib
import itertools
import linecache
import sys
import types
import warnings

on_worker = False  # then what arrives is found by its name in __main__, as it was at home
received = {}  # those things, by name


@functools.lru_cache(maxsize=64)
def _nodes_in(text):
    try:
        return [node for node in ast.walk(ast.parse(text))
                if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda, ast.ClassDef))]
    except SyntaxError:
        return []


def statements_in(path: str) -> "list[ast.stmt]":
    try:
        with warnings.catch_warnings():  # The compiler has printed them.
            warnings.simplefilter("ignore")
            return ast.parse("".join(linecache.getlines(path))).body
    except (SyntaxError, ValueError):
        return []


def is_guard(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.If) and "'__name__'" in ast.dump(statement.test)


@functools.lru_cache(maxsize=None)
def names_under_guard(script: str) -> "set[str]":
    """Return the functions and classes that a script defines only when it runs as the main program."""
    statements = statements_in(script)
    names = {name for each in statements for node in ast.walk(each) if isinstance(node, ast.Global) for name in node.names}
    names -= {getattr(each, "name", "") for each in statements}
    pending: "list[ast.AST]" = list(filter(is_guard, statements))
    while pending:
        node = pending.pop()
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
            names.add(node.name)
        else:
            pending += ast.iter_child_nodes(node)
    return names


def _first_line(node):
    return min(each.lineno for each in [node, *getattr(node, "decorator_list", [])])


def _text_of(node, text):
    """Only its own lines, each where it was."""
    lines, first = text.split("\n"), _first_line(node)
    if isinstance(node, ast.Lambda):
        return "\n" * (first - 1) + "(" + ast.get_source_segment(text, node) + ")"
    before = "if 1:" if node.col_offset else ""
    return before + "\n" * (first - 1) + "\n".join(lines[first - 1:node.end_lineno]) + "\n"


def codes_in(code):
    yield code
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from codes_in(constant)


@functools.lru_cache(maxsize=4096)
def globals_of(code, operations=("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")):
    return sorted({step.argval for each in codes_in(code) for step in dis.get_instructions(each) if step.opname in operations})


def resolved(value: object) -> object:
    """Complete a lazy import (PEP 810), whose placeholder stays in the globals until its first use."""
    return getattr(value, "resolve")() if type(value) is getattr(types, "LazyImportType", None) else value


def captured_by(function):
    """The values that it takes from around it, by name."""
    code = function.__code__
    found = {name: resolved(function.__globals__[name]) for name in globals_of(code) if name in function.__globals__}
    for name, cell in zip(code.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError):  # A lazy annotation may name a variable that is not assigned.
            found[name] = cell.cell_contents
    return found


def _submodules(code, captured):
    """`import xml.dom` has left only the name xml."""
    names = sorted({name for each in codes_in(code) for name in each.co_names})
    found = [value.__name__ for value in captured.values() if isinstance(value, types.ModuleType)]
    for package in found:
        for lazy in list(getattr(sys, "lazy_modules", ())):
            if lazy.startswith(package + ".") and (name := lazy[len(package) + 1:].partition(".")[0]) in names:
                with contextlib.suppress(ImportError):  # The function may never get there.
                    getattr(sys.modules.get(package), name, None)
        found += [f"{package}.{name}" for name in names if f"{package}.{name}" in sys.modules]
    return found


def reduce_function(function, captured, names):
    """For pickle, with `names` for its globals; None where its source is not known."""
    code = function.__code__
    text = "".join(linecache.getlines(code.co_filename))
    nodes = [node for node in _nodes_in(text)
             if getattr(node, "name", "<lambda>") == code.co_name and _first_line(node) == code.co_firstlineno]
    # Its cells become its own.
    if len(nodes) != 1 or (code.co_freevars and any(isinstance(each, ast.Nonlocal) for each in ast.walk(nodes[0]))):
        return None
    made_of = (_text_of(nodes[0], text), code.co_filename, function.__qualname__, code.co_freevars, names)
    state = (captured, _submodules(code, captured), function.__defaults__, function.__kwdefaults__)
    return _make_function, made_of, state, None, None, _fill_function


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


def _child_code(code: types.CodeType, name: str) -> types.CodeType:
    """Select by name, because the compiler adds functions of its own, such as __annotate__ (PEP 649)."""
    return next(each for each in reversed(code.co_consts) if isinstance(each, types.CodeType) and each.co_name == name)


def _make_function(source, file, name, free, names):
    _remember(source, file)
    node = ast.parse(source, file).body[0]
    node = node.body[0] if isinstance(node, ast.If) else node
    # All that was evaluated where it was defined.
    inner = node.value if isinstance(node, ast.Expr) else node
    inner.decorator_list, inner.args.defaults, inner.type_params = [], [], []
    inner.args.kw_defaults = [None] * len(inner.args.kwonlyargs)
    own = "pass" if inner is not node or node.name in free else f"global {node.name}"
    around = ast.parse(f"def around({', '.join(free)}): {own}")
    around.body[0].body.append(node)
    module = compile(around, file, "exec", __future__.annotations.compiler_flag)
    code = _child_code(_child_code(module, "around"), getattr(inner, "name", "<lambda>"))
    names["__name__"], names["__builtins__"] = "__main__", __builtins__
    function = types.FunctionType(code, names, closure=tuple(types.CellType() for _ in code.co_freevars))
    function.__qualname__ = name
    return _known(function)


def _known(thing):
    name, main = thing.__qualname__, sys.modules["__main__"]
    # A script's own definitions are never replaced.
    if on_worker and name.isidentifier() and (not hasattr(main, "__file__") or vars(main).get(name, received.get(name)) is received.get(name)):
        received[name] = thing
        setattr(main, name, thing)
    return thing


def _fill_function(function, state):
    captured, modules, function.__defaults__, function.__kwdefaults__ = state
    for name in modules:
        importlib.import_module(name)
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        if name in captured:
            cell.cell_contents = captured.pop(name)
    function.__globals__.update(captured)


def _definition_of(cls, script):
    """From the cell of its methods, or else the last one that defines one of that name."""
    own = [each.__code__.co_filename for each in vars(cls).values() if isinstance(each, types.FunctionType)]
    for file in [*own, *filter(None, [script]), *reversed(list(linecache.cache))]:
        entry = linecache.cache.get(file, ())
        text = "".join(entry[2]) if len(entry) == 4 and (entry[1] is None or file.startswith("<") or "ipykernel_" in file) else ""
        if file == script:
            text = "".join(linecache.getlines(file))
        for node in reversed(_nodes_in(text)) if cls.__name__ in text else ():
            if isinstance(node, ast.ClassDef) and node.name == cls.__qualname__:
                return _text_of(node, text), file
    return None


def _annotation_names(bodies: "list[types.CodeType]", around: "dict[str, object]", class_name: str) -> "list[str]":
    """Return the globals that lazy annotations need while the class is made, as when a dataclass looks for ClassVar.

    Forward references are left out, because two classes may name each other.
    """
    earlier = set(itertools.takewhile(class_name.__ne__, list(around)))
    return [name for body in bodies for each in body.co_consts
            if isinstance(each, types.CodeType) and each.co_name == "__annotate__" for name in globals_of(each)
            if name in earlier or name in ("ClassVar", "InitVar", "KW_ONLY") or isinstance(around.get(name), types.ModuleType)]


def reduce_class(cls, script):
    """Of a notebook or a main block: its definition is run again, and then it is made as it is now. None where there is none."""
    around, (outer, _, name) = vars(sys.modules["__main__"]), cls.__qualname__.rpartition(".")
    if outer and getattr(around.get(outer), name, None) is cls:
        return getattr, (around[outer], name)
    # A class that has arrived as source has globals of its own.
    definition, around = next((each for each in list(_classes.items()) if each[1].get(name) is cls
                               and any(getattr(node, "name", "") == name for node in _nodes_in(each[0][0]))), (None, around))
    definition = definition or (cls.__module__ in ("__main__", "__mp_main__") and _definition_of(cls, script))
    if not definition:
        return None
    code = compile(*definition, "exec", dont_inherit=True)
    captured = {each: resolved(around[each]) for each in globals_of(code) if each in around and each != name}
    # What only methods name comes later: it may name this class.
    bodies = [each for each in codes_in(code) if not each.co_flags & 1 or each.co_name.startswith("<")]
    early = {each: captured[each] for body in bodies for each in body.co_names if each in captured}
    early.update({each: captured[each] for each in _annotation_names(bodies, around, name) if each in captured})
    values, defaults = {}, {}
    for key, value in () if issubclass(cls, enum.Enum) else vars(cls).items():
        is_function = isinstance(value, types.FunctionType)
        if is_function and (key.startswith("__annotate") or (key.startswith("__") and value.__module__ == "dataclasses")):
            continue  # The receiving Python generates its own, which differ between versions.
        if is_function and "." in value.__qualname__:
            if all(type(each).__module__ != "dataclasses" for each in value.__defaults__ or ()):
                defaults[key] = value.__defaults__
        elif is_function or not (key.startswith(("__", "_abc_")) or hasattr(value, "__get__")):
            values[key] = value
    made_of = (*definition, name, early, _submodules(code, captured))
    return _make_class, made_of, (definition, captured, values, defaults), None, None, _fill_class


_classes = {}


def _make_class(source, file, name, captured, modules):
    """Once, so that what a function is given is of the class that it knows."""
    for module in modules:
        importlib.import_module(module)
    names = _classes.setdefault((source, file), {})
    names.update(captured, __name__="__main__")
    if name not in names:
        _remember(source, file)
        try:
            exec(compile(source, file, "exec"), names)
        except (NameError, TypeError):  # Its module may have had `from __future__ import annotations`.
            exec(compile(source, file, "exec", __future__.annotations.compiler_flag), names)
    return _known(names[name])


def _fill_class(cls, state):
    definition, captured, values, defaults = state
    _classes[definition].update(captured)
    for key, value in values.items():
        setattr(cls, key, value)
    for key in defaults.keys() & vars(cls).keys():
        vars(cls)[key].__defaults__ = defaults[key]

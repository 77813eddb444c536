"""Definitions that are sent as source, under Pythons with lazy annotations (3.14) and lazy imports (3.15)."""
import sys

import pytest
from pythons import Venv, installed_pythons
from test_functions import script, with_package


def find_python(minor):
    [found] = [path for path in installed_pythons() if path.endswith(minor)]
    return found


@pytest.fixture(params=["3.14", "3.15"])
def python(request):
    return find_python(request.param)


@pytest.fixture
def caller(peer):
    return with_package(peer.place)


def test_annotated_functions_run(caller, python):
    script(caller, """
        def main():
            offset = 3
            def add(x: int) -> int: return x + offset
            def around(x: Undefined) -> Undefined: return x + 3
            def generic[T: int, *Ts, **P](x: T) -> T: return x + len([T, Ts, P])
            async def awaited(x: int) -> int: return x + 3
            def nested(x: int, step=lambda: 3):
                def inner(y: Later) -> Later: return y + step()
                return inner(x)
            for each in (add, around, generic, awaited, nested, lambda x: add(x)):
                assert gpulayer.function(each).remote(1) == 4, each
            assert list(gpulayer.function(add).map([1, 2])) == [4, 5]
            def count(n: int) -> Iterator[int]: yield from range(n)
            assert list(gpulayer.function(count).stream(2)) == [0, 1]
            assert gpulayer.function(lambda: sys.version).remote() == sys.version
            Later = int
        """, """
        main()""", python)


def test_classes_keep_the_meaning_of_their_annotations(caller, python):
    script(caller, """
        from dataclasses import KW_ONLY, InitVar, dataclass, fields
        from typing import ClassVar, NamedTuple
        """, """
        @dataclass
        class Tree:
            scale: InitVar[int] = 1
            count: ClassVar[int] = 0
            leaf: Leaf | None = None
            def __post_init__(self, scale: int = 0) -> None: self.size = scale
        @dataclass
        class Leaf:
            _: KW_ONLY
            tree: Tree
        class Pair[T](NamedTuple):
            first: T
            second: int = 2
        def describe(): return [each.name for each in fields(Tree) + fields(Leaf)], Tree(5).size, Pair(1)
        assert gpulayer.function(describe).remote() == describe()
        @gpulayer.actor
        class Box[T]:
            item: T
            def __init__(self, item: T) -> None: self.item = item
            async def get(self, other: Box | None = None) -> T: return self.item
        with Box.remote(Leaf(tree=Tree())) as box:
            assert box.get.remote() == Leaf(tree=Tree())""", python)


def test_annotated_definitions_pass_between_old_and_new_pythons(caller, python):
    for number, (here, there) in enumerate([(python, sys.executable), (sys.executable, python)]):
        script(caller, """
            from dataclasses import dataclass, fields
            from typing import ClassVar
            """, f"""
            @dataclass
            class Point:
                count: ClassVar[int] = 0
                x: int = 3
            @gpulayer.function(environment="{Venv(caller.home / str(number), there).root}")
            def add(x: int) -> int: return x + Point().x * len(fields(Point))
            assert add.remote(1) == 4""", here)


def test_a_function_uses_a_process_pool_with_the_default_start_method(caller, python):
    script(caller, """
        import multiprocessing
        def square(x): return x * x
        @gpulayer.function
        def squares():
            with multiprocessing.Pool(1) as pool: return pool.map(square, [2, 3])
        """, """
        assert squares.remote() == [4, 9]""", python)


def test_a_function_uses_lazy_imports(caller):
    script(caller, """
        lazy import colorsys
        lazy import xml.dom.minidom
        lazy from fractions import Fraction
        """, """
        def use(): return str(Fraction(1, 2)), colorsys.__name__, xml.dom.minidom.__name__
        assert gpulayer.function(use).remote() == use()""", find_python("3.15"))

"""map(..., kwargs={...}) of functions and of actors' methods."""
from namespaces import needs_namespaces
from test_functions import pair, script  # noqa: F401

pytestmark = needs_namespaces


def test_constants_reach_every_call_and_cross_the_network_once(pair):  # noqa: F811
    script(pair[0], """
        @gpulayer.function
        def use(x, *, a, b=None):
            a.append(0)  # Each call has its own copy.
            return x is a or x, len(a), b is a
        @gpulayer.actor
        class User:
            def use(self, x, **constants): return use(x, **constants)
        def sent(): return int(open("/proc/net/dev").read().split("eth0:")[1].split()[8])
        def check(mapper):
            for size, is_shared in (50_000, False), (1_000_000, False), (1_000_000, True):
                a, before = [os.urandom(size)], sent()
                results = mapper(range(100), kwargs={"a": a, "b": a if is_shared else 1})
                assert list(results) == [(x, 2, is_shared) for x in range(100)]
                assert sent() - before < size + 1_500_000, (size, sent() - before)
            assert list(mapper([a, 5], kwargs={"a": a})) == [(True, 2, False), (5, 2, False)]
            assert list(mapper([seven, 8], kwargs={"a": letters})) == [(7, 4, False), (8, 4, False)]
            try: mapper([1], kwargs={1: 2})
            except TypeError as error: assert "parameter names" in str(error)
            else: assert False
        """, """
        seven, letters = gpulayer.function(abs).submit(-7), gpulayer.function(list).submit("abc")
        check(lambda inputs, kwargs: use.map(inputs, kwargs=kwargs, chunksize=50))
        with User.remote() as user: check(user.use.map)""")

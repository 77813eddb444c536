"""Streams and async actors with real torch, and with the oldest and newest supported Python."""
import os

import pytest
from test_functions import script, with_package
from test_generators import check_async_actor, check_method_streams
from test_real_programs import PYTHON, lab  # noqa: F401


def test_a_torch_model_on_another_host_streams_to_eight_callers_at_once(lab):  # noqa: F811
    script(lab[0], """
        import concurrent.futures, itertools, threading, torch
        @gpulayer.actor(on="two", concurrency=8)
        class Model(torch.nn.Module):
            def __init__(self, path=None):
                super().__init__()
                torch.set_num_threads(1)
                self.embed, self.head = torch.nn.Embedding(100, 32), torch.nn.Linear(32, 100)
                self.cell, self.active = torch.nn.GRUCell(32, 32), set()
                if path: self.load_state_dict(torch.load(path))
            def generate(self, prompt):
                token, state, random = torch.tensor(prompt), None, torch.Generator().manual_seed(prompt)
                self.active.add(prompt)
                try:
                    with torch.no_grad():
                        while True:
                            state = self.cell(self.embed(token), state)
                            assert not state.requires_grad
                            token = torch.multinomial(self.head(state).softmax(0), 1, generator=random)[0]
                            yield token
                finally: self.active.remove(prompt)
            def status(self): return os.environ["GPL_PEER"], len(self.active)
        """, """
        def take(tokens, count): return [int(token) for token in itertools.islice(tokens, count)]
        reference, together = Model(), threading.Barrier(8, timeout=50)
        torch.save(reference.state_dict(), "weights.pt")
        with Model.remote("weights.pt") as model, concurrent.futures.ThreadPoolExecutor(8) as callers:
            def read(prompt):
                with model.generate.stream(prompt) as stream:
                    tokens = take(stream, 10)
                    together.wait()
                    assert model.status.remote() == ("two", 8)
                    together.wait()
                    return tokens + take(stream, 290)
            assert list(callers.map(read, range(8))) == [take(reference.generate(n), 300) for n in range(8)]
            assert model.status.remote() == ("two", 0)""", PYTHON)


@pytest.mark.parametrize("minor", ["3.8", "3.15"])
@pytest.mark.parametrize("check", [check_async_actor, check_method_streams])
def test_streams_and_event_loops_work_in_this_python(run, check, minor):
    check(with_package(run), f"{os.environ['GPL_FUNCTIONS_ENV']}-{minor}/bin/python{minor}")

"""The threads of an actor: the main one, which has the event loop, and a pool for calls that overlap."""
from __future__ import annotations

import contextlib
import queue
import threading
from typing import TYPE_CHECKING, Any, Callable, Coroutine, Iterator

if TYPE_CHECKING:
    import asyncio

Work = Callable[[], object]

_ASYNC_CODE_FLAGS = 0x80 | 0x200  # CO_COROUTINE and CO_ASYNC_GENERATOR; inspect is slow to import
_MAX_WRAPPERS = 16
_CLEANUP_SECONDS = 10


def is_async(function: Any) -> bool:
    """Whether it was defined with `async def`, below any decorators."""
    for _ in range(_MAX_WRAPPERS):
        function = getattr(function, "__func__", function)
        flags = getattr(getattr(function, "__code__", None), "co_flags", None)
        if not isinstance(flags, int):
            break
        if flags & _ASYNC_CODE_FLAGS:
            return True
        function = getattr(function, "__wrapped__", None)
    return False


class MainThread:
    """Runs posted work in order, and the event loop in between. Only `post` may be called from other threads.

    Posted work runs while the loop is stopped, so it may call asyncio.run. Both use one thread, because constructors
    set up thread-local state, such as the current GPU or a sqlite3 connection.
    """

    def __init__(self) -> None:
        self._work: queue.SimpleQueue[Work] = queue.SimpleQueue()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._is_in_loop = self._needs_waking = False
        self._thread = threading.get_ident()

    @contextlib.contextmanager
    def constructing(self, cls: type) -> Iterator[None]:
        """If the class has async methods, let its constructor create tasks on the stopped loop.

        Running the constructor in the loop would need no patch, but it could then not call asyncio.run.
        """
        members = (member for base in cls.__mro__ for member in vars(base).values())
        if not any(is_async(each) for each in members if type(each) in (type(is_async), staticmethod, classmethod)):
            yield
            return
        import asyncio
        self.loop()
        original, is_active = asyncio.events.get_running_loop, True

        def running_or_own_loop() -> asyncio.AbstractEventLoop:
            is_stopped = threading.get_ident() == self._thread and not asyncio._get_running_loop()
            return self.loop() if is_active and is_stopped else original()
        # asyncio.create_task looks up this name. The public asyncio.get_running_loop stays as it is, because programs
        # use it to decide whether they may call asyncio.run.
        asyncio.events.get_running_loop = running_or_own_loop
        try:
            yield
        finally:
            is_active = False  # A module may have imported or wrapped the patch.
            if asyncio.events.get_running_loop is running_or_own_loop:
                asyncio.events.get_running_loop = original

    def loop(self) -> asyncio.AbstractEventLoop:
        """Return the stopped loop. It is replaced only if a method has closed it, or runs it in another thread."""
        import asyncio
        if not self._loop or self._loop.is_closed() or self._loop.is_running():
            self._loop = asyncio.new_event_loop()
        asyncio.set_event_loop(self._loop)  # asyncio.run clears it.
        return self._loop

    def start_task(self, coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        return self.loop().create_task(coroutine)

    def post(self, work: Work) -> None:
        self._work.put(work)
        if self._needs_waking and self._loop:
            self._needs_waking = False
            if threading.get_ident() == self._thread:
                return self._leave_loop()
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._loop.call_soon_threadsafe(self._leave_loop)

    def _leave_loop(self) -> None:
        if self._is_in_loop and self._loop:  # Otherwise a method is in run_until_complete.
            self._loop.stop()

    def run_once(self) -> None:
        """Wait for work and run it."""
        if not self._loop:
            self._work.get()()
            return
        loop = self.loop()
        self._is_in_loop = self._needs_waking = True
        if not self._work.empty():
            loop.stop()  # It still runs one iteration.
        try:
            loop.run_forever()
        finally:
            self._is_in_loop = self._needs_waking = False
        for _ in range(self._work.qsize()):
            self._work.get()()

    def close(self) -> None:
        """Cancel the remaining tasks, and give them time to clean up."""
        if not self._loop:
            return
        import asyncio
        with contextlib.closing(self.loop()) as loop:
            tasks = asyncio.all_tasks(loop)
            for task in tasks:
                task.cancel()
            if tasks:
                loop.run_until_complete(asyncio.wait(tasks, timeout=_CLEANUP_SECONDS))
            closing = loop.create_task(loop.shutdown_asyncgens())
            loop.run_until_complete(asyncio.wait([closing], timeout=_CLEANUP_SECONDS))
        asyncio.set_event_loop(None)


class ThreadPool:
    """Starts work at once. Unlike ThreadPoolExecutor, it has no limit and does not delay the process's exit."""

    def __init__(self) -> None:
        self._idle: list[queue.SimpleQueue[Work]] = []

    def start(self, work: Work) -> None:
        """Only one thread may call this."""
        if self._idle:
            return self._idle.pop().put(work)
        inbox: queue.SimpleQueue[Work] = queue.SimpleQueue()
        inbox.put(work)
        threading.Thread(target=self._run, args=(inbox,), name="gpulayer", daemon=True).start()

    def _run(self, inbox: queue.SimpleQueue[Work]) -> None:
        while True:
            inbox.get()()
            self._idle.append(inbox)

"""Runs coroutines concurrently, and from synchronous code."""

import asyncio
import concurrent.futures
import contextlib
import functools
import sys
import threading
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterable, Iterator
from typing import Any, Concatenate, ParamSpec, TypeVar

from . import loop

Item = TypeVar('Item')
Result = TypeVar('Result')
Parameters = ParamSpec('Parameters')

# How long a failed or interrupted call waits for the work that it has started.
_GRACE_SECONDS = 5


async def each(function: Callable[[Item], Awaitable[Result]], items: Iterable[Item], limit: int = 16) -> list[Result]:
    """Calls `function` for up to `limit` items at a time, and returns the results in order.

    After an error, no further call starts. Short calls can still finish, so that their effects can be undone.
    """
    numbered = list(enumerate(items))
    waiting = numbered[::-1]
    results: dict[int, Result] = {}

    async def work() -> None:
        while waiting:
            number, item = waiting.pop()
            results[number] = await function(item)

    if min(limit, len(waiting)) <= 1:
        await work()
    else:
        workers = [asyncio.create_task(work()) for _ in waiting[:limit]]
        try:
            await asyncio.gather(*workers)
        except Exception:
            waiting.clear()
            await asyncio.wait(workers, timeout=_GRACE_SECONDS)
            raise
        finally:
            for worker in workers:
                worker.cancel()
            await asyncio.gather(*workers, return_exceptions=True)
    return [results[number] for number, _ in numbered]


async def in_thread(function: Callable[[], Result]) -> Result:
    """Runs blocking code. Once Python exits, its executors take no more work, and this blocks the loop instead."""
    future = None
    if not sys.is_finalizing():
        with contextlib.suppress(RuntimeError):
            future = asyncio.get_running_loop().run_in_executor(None, function)
    return await future if future else function()


@functools.cache
def _final_loop() -> asyncio.AbstractEventLoop:
    """`new_event_loop` may need an import, which is no longer possible."""
    return asyncio.SelectorEventLoop()


class Job:
    """A coroutine that runs in the package's event loop, for a caller in another thread.

    Python stops that loop's thread before it runs the last finalizers. Their jobs run in the caller's thread.
    """

    def __init__(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        self._has_ended = threading.Event()
        self._future: asyncio.Future[Any] | concurrent.futures.Future[Any]
        if sys.is_finalizing():
            self._future = _final_loop().create_task(self._run(coroutine))
            _final_loop().run_until_complete(asyncio.wait([self._future]))
        else:
            running = self._run(coroutine)
            # If the job is cancelled before it starts, Python would warn that the coroutine was never awaited.
            weakref.finalize(running, coroutine.close).atexit = False
            self._future = asyncio.run_coroutine_threadsafe(running, loop.get_loop())

    async def _run(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        try:
            return await coroutine
        finally:
            self._has_ended.set()

    def result(self) -> Any:
        """Waits for the coroutine. Unlike fsspec's `sync`, Ctrl-C cancels it, so that a write cannot commit later."""
        if sys.is_finalizing() and not self._future.done():
            raise OSError('Python has exited during a request')
        try:
            if loop.is_current():
                raise RuntimeError('a blocking method was called in its own event loop; await its coroutine instead')
            # On Windows, a wait without a timeout cannot be interrupted.
            while not self._has_ended.wait(1):
                pass
        except BaseException:
            self.cancel()
            self._has_ended.wait(_GRACE_SECONDS)
            raise
        return self._future.result()

    def wait(self, seconds: float) -> None:
        """Leaves the outcome to `result`."""
        if isinstance(self._future, concurrent.futures.Future):
            concurrent.futures.wait([self._future], seconds)

    def cancel(self) -> None:
        """Does not wait."""
        self._future.cancel()


def iterate(items: AsyncIterator[Item]) -> Iterator[Item]:
    """The synchronous form of an iterator that never yields `None`."""

    async def step() -> Item | None:
        return await anext(items, None)

    while (item := Job(step()).result()) is not None:
        yield item


def blocking(
    method: Callable[Concatenate[Any, Parameters], Coroutine[Any, Any, Result]],
) -> Callable[Concatenate[Any, Parameters], Result]:
    """The synchronous form of a file system's coroutine."""

    @functools.wraps(method)
    def call(self: Any, /, *args: Parameters.args, **kwargs: Parameters.kwargs) -> Result:
        return Job(method(self, *args, **kwargs)).result()

    return call

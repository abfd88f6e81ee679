"""The event loop of the blocking methods.

It is not fsspec's loop, which an exit handler stops while other exit handlers may still write.
"""

import asyncio
import contextlib
import os
import threading

_loop: asyncio.AbstractEventLoop | None = None
_lock = threading.Lock()


def get_loop() -> asyncio.AbstractEventLoop:
    """Starts the loop on first use. Its thread runs until Python has run all exit handlers."""
    global _loop
    if not _loop:
        with _lock:
            _loop = _loop or _start()
    return _loop


def is_current() -> bool:
    """Whether the caller runs in that loop, and therefore must not wait for it."""
    with contextlib.suppress(RuntimeError):
        return asyncio.get_running_loop() is _loop
    return False


def _start() -> asyncio.AbstractEventLoop:
    # A native loop of the program's choice, such as uvloop, can crash an interpreter that it outlives.
    loop = asyncio.SelectorEventLoop()
    threading.Thread(target=loop.run_forever, name='ingestd', daemon=True).start()
    return loop


def _forget() -> None:
    """A forked process does not have its parent's thread."""
    global _loop, _lock
    _loop = None
    _lock = threading.Lock()


if hasattr(os, 'register_at_fork'):
    os.register_at_fork(after_in_child=_forget)

"""Makes the process exit with 1 if it has lost a write, and no exception could report that."""

import contextlib
import multiprocessing
import multiprocessing.util
import os
import sys
import threading
from collections.abc import Iterator
from types import FrameType

# The message for each write that is not stored yet.
_pending: dict[object, bytes] = {}
_watched_children: set[int] = set()


def expect(description: str) -> object:
    """Notes a write that must be stored before the process exits. Returns the key for `settle`."""
    key = object()
    _pending[key] = f'ingestd: {description}\n'.encode(errors='backslashreplace')
    if not sys.is_finalizing():
        _watch_child()
    return key


def settle(key: object) -> None:
    """The write has been stored or discarded, or the program is getting an exception for it."""
    _pending.pop(key, None)


def is_normal_end(error: BaseException | None) -> bool:
    """Whether a block that this exception leaves has done its work. Python reports none of these."""
    return error is None or isinstance(error, GeneratorExit) or isinstance(error, SystemExit) and not error.code


@contextlib.contextmanager
def reporting(description: str, is_finalizer: bool = False) -> Iterator[None]:
    """For the code that stores a write. Python ignores its exception if a finalizer has called it."""
    is_finalizer = is_finalizer or isinstance(sys.exception(), GeneratorExit)
    try:
        yield
    except BaseException as error:
        if is_finalizer or sys.is_finalizing() or _is_below_finalizer(sys._getframe()):
            expect(f'{description}: {error!r}')
        raise


def _is_below_finalizer(frame: FrameType | None) -> bool:
    while frame and frame.f_code.co_name != '__del__':
        frame = frame.f_back
    return frame is not None


class _Guard:
    """Checks when it is deleted. Every module is empty by then, so it keeps what it needs."""

    def __init__(self) -> None:
        self._pending = _pending
        self._write = os.write
        self._exit = os._exit

    def __del__(self) -> None:
        if self._pending:
            try:
                self._write(2, b''.join(self._pending.values()))
            finally:
                self._exit(1)


def _watch_child() -> None:
    """A process that `multiprocessing` has forked exits without deleting its objects."""
    is_forked = multiprocessing.parent_process() and multiprocessing.get_start_method(allow_none=True) != 'spawn'
    if is_forked and os.getpid() not in _watched_children:
        _watched_children.add(os.getpid())
        multiprocessing.util.Finalize(None, _check_child, exitpriority=-sys.maxsize)


def _check_child() -> None:
    # Another thread may still close its file.
    if all(thread.daemon or thread is threading.current_thread() for thread in threading.enumerate()):
        for stream in filter(None, [sys.stdout, sys.stderr]):
            with contextlib.suppress(OSError, ValueError):
                stream.flush()
        _Guard()


# An exit handler or a finalizer may still close a file. Python clears `sys` after all of them have run.
vars(sys)['_ingestd_exit_guard'] = _Guard()

if hasattr(os, 'register_at_fork'):
    os.register_at_fork(after_in_child=_pending.clear)

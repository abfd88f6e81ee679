"""Compiles the SHA-256 kernels and compares their CPU time with libcrypto."""

import ctypes
import pathlib
import random
import tempfile
import time

from harness.results import Series, Table
from harness.service import GIB, output

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "Sources/CSHA256"
# The feature bits of CSHA256.h.
LIBCRYPTO, SHA_NI, AVX512 = 0, 1, 2
# Larger than the processor's caches.
BLOCK_COUNT, BLOCK_SIZE, BATCH_SIZE = 1024, 256 << 10, 16
# Section heads leave the blocks of a CAR unaligned.
STRIDE = BLOCK_SIZE + 39
# ingestd_sha256_message: three pairs of address and length.
Message = ctypes.c_size_t * 6


def load_kernels() -> ctypes.CDLL:
    with tempfile.TemporaryDirectory() as directory:
        path = f"{directory}/kernels.so"
        output("clang", "-O2", "-shared", "-fPIC", f"-I{SOURCES}/include", *map(str, SOURCES.glob("*.c")),
               "-lcrypto", "-o", path)
        kernels = ctypes.CDLL(path)
    kernels.ingestd_sha256_batch.argtypes = [ctypes.c_uint, ctypes.c_void_p, ctypes.c_size_t, ctypes.c_void_p]
    return kernels


def hash_blocks(kernels: ctypes.CDLL, features: int, address: int) -> tuple[float, bytes]:
    """CPU seconds per GiB, and the digests."""
    messages = (Message * BLOCK_COUNT)(*(Message(address + n * STRIDE, BLOCK_SIZE) for n in range(BLOCK_COUNT)))
    digests = ctypes.create_string_buffer(32 * BLOCK_COUNT)
    start = time.thread_time()
    for first in range(0, BLOCK_COUNT, BATCH_SIZE):
        kernels.ingestd_sha256_batch(
            features, ctypes.byref(messages[first]), BATCH_SIZE, ctypes.byref(digests, 32 * first))
    return (time.thread_time() - start) * GIB / (BLOCK_COUNT * BLOCK_SIZE), digests.raw


def measure(table: Table, runs: int) -> None:
    """Adds a row for each kernel."""
    kernels = load_kernels()
    available = kernels.ingestd_sha256_available_features()
    data = ctypes.create_string_buffer(b"".join(random.randbytes(STRIDE) for _ in range(BLOCK_COUNT)))
    costs = {features: Series() for features in (LIBCRYPTO, SHA_NI, AVX512) if features & available == features}
    digests = set()
    for _ in range(runs):
        for features, series in costs.items():
            cost, digest = hash_blocks(kernels, features, ctypes.addressof(data))
            series.add(cost)
            digests.add(digest)
    if len(digests) != 1:
        raise SystemExit("the kernels disagree with libcrypto; run Tests/SHA256Kernels/run")
    for name, features in ("2 lanes with SHA-NI", SHA_NI), ("16 lanes with AVX-512", AVX512):
        label = f"SHA-256 CPU, {name}"
        if features not in costs:
            table.add(label, "not available on this processor")
            continue
        table.add_cost_ratio(label, costs[features], "libcrypto", costs[LIBCRYPTO])

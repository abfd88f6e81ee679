"""Bounded memory, at a size that a debug build handles in seconds."""
from concurrent.futures import ThreadPoolExecutor

from catalog import mark
from daemon import expect
from forms import Entry, add, random_bytes
from s3_clients import listening

MIB = 1 << 20


def upload_memory_does_not_grow_with_the_upload(bench):
    filler, peaks = random_bytes('memory', MIB - 8), []
    with bench.daemon() as daemon:
        for size in 32, 256:
            chunks = (b'%4d%4d' % (size, number) + filler for number in range(size))
            added = add(daemon.api, [Entry('f', chunks)], is_chunked=True, chunker=f'size-{MIB}', raw_leaves=True)
            expect(added.root, 'the upload of %d MiB failed: %s', size, added)
            peaks.append(daemon.peak_memory // MIB)
    bench.note = f'peak of {peaks[0]} MiB after uploading 32 MiB, {peaks[1]} MiB after 256 MiB'
    expect(peaks[1] - peaks[0] < 64, bench.note)


@mark('ci')
def uploads_that_wait_stay_within_the_memory_budget(bench):
    environment, listener = listening()
    content = random_bytes('waiting', 2 * MIB)
    sizes = [MIB, 2 * MIB] * 100
    with bench.daemon('--max-uploads', '4', environment=environment | {'INGESTD_DATA_MEMORY': '128MiB'}) as daemon:
        def put(number):
            # On a busy machine, a request may give up waiting.
            while (status := listener.request('PUT', f'/bucket/{number}', body=content[:sizes[number]]).status) == 503:
                pass
            return status

        expect(listener.request('PUT', '/bucket').status == 200, 'cannot create the bucket')
        idle = daemon.peak_memory
        with ThreadPoolExecutor(len(sizes)) as pool:
            expect(set(pool.map(put, range(len(sizes)))) == {200}, 'an upload failed')
        growth = (daemon.peak_memory - idle) // MIB
    bench.note = f'{len(sizes)} concurrent uploads took {growth} MiB'
    # The resident size also includes the program's pages, and free ones that the allocator keeps.
    expect(growth < 128 + 48, bench.note)


CHECKS = [upload_memory_does_not_grow_with_the_upload, uploads_that_wait_stay_within_the_memory_budget]

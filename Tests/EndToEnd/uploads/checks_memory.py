"""Bounded memory, at a size that a debug build handles in seconds."""
from daemon import expect
from forms import Entry, add, random_bytes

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


CHECKS = [upload_memory_does_not_grow_with_the_upload]

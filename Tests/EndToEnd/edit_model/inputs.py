"""Random paths, contents and options."""
import itertools

from cluster import MIB
from dataset_model import REDUNDANCIES
from edit_model.model import Attributes, Change
from s3_requests import etag_of

KIB = 1 << 10
# Files and directories never share a name, so no operation has a type conflict.
DIRECTORIES = ['', 'd0/', 'd1/', 'd2/', 'd0/e0/', 'd1/e0/', 'd1/e1/']
SIZES = [100, 100, 5000, 5000, 70 * KIB, 300 * KIB, MIB + 5000]
LARGE_FILE = 'bulk/large'


def is_bulk(path):
    """Whether a file only exists to make its dataset share layers."""
    return path.startswith('bulk/')


class Inputs:
    def __init__(self, generator, redundancies=REDUNDANCIES):
        self.random, self._redundancies = generator, redundancies
        # A version shares layers above 1,024 blocks, which takes either small chunks or many files.
        self.chunk_bytes = generator.choice([4 * KIB, MIB])
        self._contents, self._numbers = [b''], itertools.count(1)

    def chance(self, probability):
        return self.random.random() < probability

    def new_name(self, prefix):
        return f'{prefix}{next(self._numbers)}'

    def new_content(self):
        self._contents.append(self._bytes(self.random.choice(SIZES)))
        return self._contents[-1]

    def content(self):
        """Often an earlier file or a part of one, whose blocks may be unused or compacted by now."""
        if self.chance(0.35):
            return self.random.choice(self._contents)
        return self.random.choice(self._contents)[:MIB] * self.chance(0.15) + self.new_content()

    def file_path(self):
        return f'{self.random.choice(DIRECTORIES)}f{self.random.randrange(4)}'

    def tree(self, is_large):
        tree = {self.file_path(): self.content() for _ in range(5)} | {'f0': self.new_content()}
        if is_large:
            tree[LARGE_FILE] = self._bytes(5 * MIB)
            if self.chunk_bytes == MIB:
                tree |= {f'bulk/{number % 20}/{number}': self.random.randbytes(20) for number in range(1030)}
        return tree

    def entry(self, tree):
        """An existing file or directory, and a destination of the same kind that is not inside it. None if empty."""
        if not (files := sorted(path for path in tree if not is_bulk(path))):
            return None
        source = self.random.choice(files)
        if '/' not in source or self.chance(0.6):
            return source, self.file_path()
        source = source.rsplit('/', 1)[0]
        return source, self.random.choice([path for path in DIRECTORIES[1:] if not path.startswith(source + '/')])[:-1]

    def draft(self):
        return self.random.choice([None, None, 'work'])

    def other_redundancy(self, current):
        return self.random.choice([redundancy for redundancy in self._redundancies if redundancy != current])

    def metadata(self):
        """Its value identifies it on the disks."""
        return {'marker': self.random.randbytes(24).hex()}

    def object(self, key=None, content=None):
        content = content or self.content()
        return Change(key or self.file_path(), content, Attributes(etag_of(content), self.metadata()))

    def first_part(self):
        """Only a part that ends on a chunk boundary is reused by the completion."""
        return self._bytes(5 * MIB + self.random.choice([0, 0, 7]))

    def _bytes(self, count):
        return self.random.randbytes(count)


class CompressibleInputs(Inputs):
    def metadata(self):
        """Too short to be looked for on the disks, where compression would hide it."""
        return {'marker': self.random.randbytes(8).hex()}

    def _bytes(self, count):
        """Repetitions halve it. Its end is random, so that zstd stores that literally and it can be found."""
        pieces = [self.random.randbytes(61) * 16 + self.random.randbytes(1001) for _ in range(count // 1977 + 1)]
        return b''.join(pieces)[-count:]

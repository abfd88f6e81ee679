"""Applies random calls to the package and to a local directory.

Each call has the same result in both, or it raises and changes nothing. It raises only where the model allows that.
MODEL_EXAMPLES and MODEL_SEED select the examples.
"""
import os
import posixpath
import tempfile
import uuid

import fsspec
import hypothesis
import pytest
from hypothesis import strategies
from local_model import Link, LocalModel, join, tar_of, tree_at, tree_of_tar, write_tree

SEED = int(os.environ.get('MODEL_SEED', 0))
# Most of the patterns match another name. Two names differ only in their normalization, and two are Latin-1.
NAMES = ['a', 'ab', 'a[b]', 'a?', 'a*', '*', ' %41#+\n', 'x@1', '\xe9', 'e\u0301', '\udce4', '\udcf6']
# Zarr and fsspec's mappers take these for an absent key.
ABSENT = (FileNotFoundError, IsADirectoryError, NotADirectoryError)
READS = ['cat', 'cat_list', 'read', 'info', 'exists', 'ls', 'find', 'walk', 'glob', 'get']
CHANGES = ['pipe', 'write', 'put', 'makedirs', 'mkdir', 'rmdir', 'rm', 'cp', 'mv', 'rm', 'cp', 'mv']


class Example:
    """A dataset and its model. Each call returns one function for the package, and one for the model."""

    def __init__(self, random, directory, admin, team):
        self.random, self.directory, self.admin = random, directory, admin
        self.fs = fsspec.filesystem('ingestd')
        self.dataset = self.top = f'lab-{uuid.uuid4().hex[:12]}'
        self.names = random.sample(NAMES, 3) + ['ab']
        self.model = LocalModel(f'{directory}/model')
        self.model.tree = self.random_tree(has_links=True)
        self.has_failed = False
        team('PUT', f'/add/{self.dataset}/?format=tar', tar_of(self.model.tree))

    def stored(self):
        return tree_of_tar(self.admin('GET', f'/ipfs/{self.dataset}?format=tar', raw=True))

    def run(self, kind, *, may_refuse=False, may_defer=False):
        """Returns whether the call has succeeded. With `may_defer`, a write can leave its error to the commit."""
        before, self.model.may_refuse = self.model.tree, may_refuse
        call, model_call = getattr(self, kind)()
        try:
            expected = model_call()
        except OSError as error:
            expected = error
        try:
            result = call()
        except (OSError, ValueError) as error:
            hypothesis.note(f'  raised {error!r}')
            # A call that has failed midway can leave an invalid write in the transaction's batch.
            if may_defer and self.has_failed and 'one of its earlier writes has failed' in str(error):
                self.is_error_deferred = True
                return False
            self.model.tree, self.has_failed = before, True
            assert isinstance(expected, OSError) or self.model.may_refuse, 'a valid call was refused'
            if kind in READS or kind == 'rm':
                assert isinstance(expected, OSError) or not isinstance(error, ABSENT), 'it looks like an absent path'
            return False
        # A copy passes through the client, as a write, if one of its paths is not UTF-8.
        has_raw_name = any('\udc80' <= character <= '\udcff' for character in ''.join(self.names))
        is_write = kind in ('pipe', 'write', 'put') or kind in ('cp', 'mv') and has_raw_name
        if may_defer and is_write and isinstance(expected, OSError):
            self.is_error_deferred = True
            return False
        assert not isinstance(expected, OSError), f'it returned {result!r}'
        assert kind in CHANGES or result == expected
        return True

    # Inputs

    def random_tree(self, has_links):
        random, tree = self.random, {'': None}
        for number in range(random.randint(2, 8)):
            parent = random.choice([path for path in tree if tree[path] is None])
            path = join(parent, random.choice(self.names))
            kind = random.choice(['file', 'file', 'directory', 'directory', 'link' if has_links else 'file'])
            if kind == 'link':
                inside = posixpath.relpath('/' + random.choice(list(tree)), '/' + parent)
                tree.setdefault(path, Link(random.choice([inside] * 6 + ['missing', '../' * 9 + 'missing', '/'])))
            else:
                tree.setdefault(path, b'content %d' % number if kind == 'file' else None)
        return tree

    def source(self, missing='missing'):
        """Usually an existing path below the top directory."""
        path = self.random.choice(self.model.paths())
        return path if path and self.random.random() < 0.9 else join(path, missing)

    def removed(self):
        """An absent name without a star must not be taken for a pattern."""
        return self.source(self.random.choice(['a[b]', 'a?']))

    def destination(self):
        path = self.random.choice(self.model.paths())
        if not path or self.random.random() < 0.6:
            path = join(self.random.choice([path, posixpath.dirname(path)]), self.random.choice(self.names + ['new']))
        return path

    def several(self, choose):
        return [choose() for _ in range(self.random.randint(1, 3))]

    def sources_and_targets(self, choose):
        form = self.random.choice(['one', 'one', 'into', 'list', 'lists'])
        sources = self.several(choose) if form.startswith('list') else choose()
        if form == 'lists':
            return sources, [self.destination() for _ in sources]
        return sources, self.destination() + ('' if form == 'one' else '/')

    def full(self, paths):
        return [self.full(path) for path in paths] if isinstance(paths, list) else f'{self.top}/{paths}'

    def relative(self, name):
        return name.removeprefix(self.top).removeprefix('/')

    def noted(self, call, *arguments):
        hypothesis.note(f'{call}{arguments!a}')
        return arguments if len(arguments) > 1 else arguments[0]

    def listed(self, call):
        return self.noted(call, self.random.choice(['', self.source()]))

    # Reads

    def cat(self):
        path = self.noted('cat', self.source())
        return lambda: self.fs.cat(self.full(path)), lambda: self.model.cat(path)

    def cat_list(self):
        paths = self.noted('cat', self.several(self.source))
        return (lambda: {self.relative(name): data for name, data in self.fs.cat(self.full(paths)).items()},
                lambda: self.model.cat(paths))

    def read(self):
        path = self.noted('read', self.source())
        return lambda: self.fs.tail(self.full(path), 5), lambda: self.model.cat(path)[-5:]

    def info(self):
        path = self.noted('info', self.source())
        return lambda: tuple(map(self.fs.info(self.full(path)).get, ['type', 'size'])), lambda: self.model.info(path)

    def exists(self):
        path = self.noted('exists', self.source())
        return lambda: self.fs.exists(self.full(path)), lambda: self.model.exists(path)

    def ls(self):
        path = self.listed('ls')
        return (lambda: {self.relative(info['name']): info['type'] for info in self.fs.ls(self.full(path))},
                lambda: self.model.ls(path))

    def find(self):
        path = self.listed('find')
        return lambda: sorted(map(self.relative, self.fs.find(self.full(path)))), lambda: self.model.find(path)

    def walk(self):
        path = self.listed('walk')

        def files():
            levels = self.fs.walk(self.full(path))
            return sorted(self.relative(join(top, name)) for top, _, names in levels for name in names)
        return files, lambda: self.model.find(path)

    def glob(self):
        path = self.listed('glob')
        return (lambda: sorted(map(self.relative, self.fs.glob(self.full(join(path, '*'))))),
                lambda: self.model.glob(path))

    def get(self):
        sources = self.noted('get', self.several(self.source))
        target = tempfile.mkdtemp(dir=self.directory)

        def download():
            self.fs.get(self.full(sources if len(sources) > 1 else sources[0]), target, recursive=True)
            return tree_at(target)
        return download, lambda: self.model.get(sources)

    # Changes

    def pipe(self):
        path, content = self.noted('pipe', self.destination(), self.random.randbytes(3))
        return lambda: self.fs.pipe(self.full(path), content), lambda: self.model.write(path, {'': content})

    def write(self):
        path = self.noted('write', self.destination())
        return lambda: self.fs.write_text(self.full(path), 'text'), lambda: self.model.write(path, {'': b'text'})

    def put(self):
        tree = self.random.choice([{'': b'uploaded'}, self.random_tree(has_links=False)])
        name, tree, target = self.noted('put', self.random.choice(self.names), tree, self.destination())
        directory = tempfile.mkdtemp(dir=self.directory)
        write_tree({'ab': b'a sibling'} if name != 'ab' else {}, directory)
        write_tree(tree, f'{directory}/{name}')
        return (lambda: self.fs.put(f'{directory}/{name}', self.full(target), recursive=True),
                lambda: self.model.put(name, tree, target))

    def makedirs(self):
        path = self.noted('makedirs', self.destination())
        return lambda: self.fs.makedirs(self.full(path), exist_ok=True), lambda: self.model.makedirs(path)

    def mkdir(self):
        path = self.noted('mkdir', self.destination())
        return lambda: self.fs.mkdir(self.full(path)), lambda: self.model.mkdir(path)

    def rmdir(self):
        path = self.noted('rmdir', self.removed())
        return lambda: self.fs.rmdir(self.full(path)), lambda: self.model.rmdir(path)

    def rm(self):
        paths = self.random.choice([self.removed(), self.several(self.removed)])
        paths, recursive = self.noted('rm', paths, self.random.random() < 0.7)
        return lambda: self.fs.rm(self.full(paths), recursive), lambda: self.model.rm(paths, recursive)

    def cp(self):
        sources, targets = self.noted('cp', *self.sources_and_targets(self.source))
        return (lambda: self.fs.cp(self.full(sources), self.full(targets), recursive=True),
                lambda: self.model.cp(sources, targets))

    def mv(self):
        sources, targets = self.noted('mv', *self.sources_and_targets(self.removed))
        return lambda: self.fs.mv(self.full(sources), self.full(targets)), lambda: self.model.mv(sources, targets)

    # Scenarios

    def calls(self):
        return self.random.choices(READS + CHANGES, k=self.random.randint(2, 5))

    def separate_calls(self):
        for kind in self.calls():
            self.run(kind)
            assert kind in READS or self.stored() == self.model.tree

    def transaction(self):
        before, self.is_error_deferred = self.model.tree, False
        try:
            with self.fs.transaction:
                for kind in self.calls():
                    self.run(kind, may_defer=True)
                    if self.is_error_deferred:
                        break
        except OSError as error:
            assert self.is_error_deferred or self.has_failed and 'failed midway' in str(error)
            self.model.tree = before
        else:
            assert not self.is_error_deferred, 'an invalid write was committed'
        assert self.stored() == self.model.tree

    def prune(self):
        self.top = f'{self.dataset}@1'
        self.fs.pipe(f'{self.dataset}/later', b'')
        self.after(lambda: self.admin('DELETE', f'/catalog/{self.dataset}/versions/1?owner=lab&keep-for=none'), READS)

    def rename(self):
        request = f'/catalog/{self.dataset}/rename?owner=lab&to={self.dataset}-2'
        self.after(lambda: self.admin('POST', request), READS + CHANGES)
        self.dataset += '-2'
        assert self.stored() == self.model.tree

    def revoke(self):
        (token,) = self.admin('POST', f'/tokens?name={self.dataset}&scopes=read')
        self.fs = fsspec.filesystem('ingestd', token=token['token'], skip_instance_cache=True)
        self.after(lambda: self.admin('DELETE', f'/tokens/{token["id"]}'), READS)

    def after(self, event, kinds):
        """The model does not see the event, so a call must raise or give the previous result."""
        self.fs.info(self.top)
        event()
        for kind in self.random.choices(kinds, k=3):
            assert not self.run(kind, may_refuse=True) or kind in READS, 'it has changed another dataset'


@pytest.mark.filterwarnings('error')
@hypothesis.seed(SEED)
@hypothesis.settings(
    max_examples=int(os.environ.get('MODEL_EXAMPLES', 30)), database=None, deadline=None,
    # An example is short, and each attempt to shrink it would take dozens of requests.
    phases=[hypothesis.Phase.generate], report_multiple_bugs=False, suppress_health_check=list(hypothesis.HealthCheck))
@hypothesis.given(strategies.randoms(use_true_random=True))
def test_the_package_equals_a_local_directory(admin, team, random):
    # Hypothesis prefers the same small numbers under every seed.
    random.seed(f'{SEED} {random.random()}')
    scenario = random.choice(['separate_calls'] * 6 + ['transaction'] * 4 + ['prune', 'rename', 'revoke'])
    with tempfile.TemporaryDirectory() as directory:
        example = Example(random, directory, admin, team)
        hypothesis.note(f'{scenario} on {example.model.tree!a}')
        getattr(example, scenario)()

"""Random operations on one dataset, its source bucket and its mirror, compared with the model."""

import email.utils
import itertools
import random
import time
import urllib.parse

from attribute_model.model import JOB, LIVE, Amendment, Dataset, File, identities
from calls import Refused, call, successful
from client import DONE, PARTIAL, REFUSED
from daemon import CheckFailed, eventually, expect
from s3_requests import etag_of, metadata_of
from wire import query

KEYS = ['a', 'b', 'd/c']
# Keeps the directory, whose own key the model does not have.
ANCHOR = 'd/anchor'
WEIGHTS = {
    'put_object': 4, 'delete_object': 1, 'tag': 4, 'relabel': 2, 'copy_object': 1, 'commit': 6, 'discard': 1,
    'put': 2, 'touch': 2, 'move': 2, 'copy': 2, 'remove': 1, 'withdraw': 2, 'roll_back': 2,
    'import_source': 3, 'mirror': 2, 'tag_the_mirror': 2, 'mirror_a_reversion': 2,
}  # fmt: skip


def _headers(file):
    headers = {'x-amz-meta-note': file.fields['note']} if 'note' in file.fields else {}
    return headers | {'x-amz-tagging': urllib.parse.urlencode(file.tags)}


class Sequence:
    """Each operation returns False if it does not apply."""

    def __init__(self, seed, origin, copy, source):
        """`source`: the objects of the bucket `b`, which all sequences share."""
        self._seed, self._name, self._random = seed, f'set{seed}', random.Random(seed)
        self._origin, self._copy, self._source = origin, copy, source
        self._model, self._objects, self._values = Dataset(), {}, itertools.count()
        self._log, self._began = [], 0
        # By (daemon, key): the bytes and the time that a live bucket has last shown.
        self._seen = {}
        # The mirror's versions as they were first read, and the tags that were set there.
        self._mirrored, self._mirror_tags = {}, {}
        self._mirrored_identities, self._mirrored_number = {}, 0
        # Whether the mirror can have something that the origin lacks.
        self._has_diverged = False
        # Few kinds of operations in one sequence meet more often.
        self._kinds = ['commit', *self._random.sample(sorted(WEIGHTS), self._random.randint(4, 9))]

    def begin(self):
        self._origin.s3.request('PUT', self._name)
        for key in ANCHOR, *self._random.sample(KEYS, 2):
            self._write(LIVE, key, self._file())
        self._commit(LIVE, False)

    def step(self):
        self._guarded(self._step)

    def finish(self):
        self._guarded(self._finish)

    def _guarded(self, action):
        try:
            action()
        except CheckFailed as failure:
            raise CheckFailed(f'seed {self._seed}: {failure}; after {", ".join(self._log)}') from failure

    def _step(self):
        self._began = int(time.time())
        while True:
            kind = self._random.choices(self._kinds, [WEIGHTS[kind] for kind in self._kinds])[0]
            self._log.append(kind)
            if getattr(self, kind)() is not False:
                return self._expect_bucket(self._origin, self._name, self._model.view(LIVE))
            self._log.pop()
            self._kinds += ['put_object'] * ('put_object' not in self._kinds)

    def _finish(self):
        self._expect_bucket(self._origin, self._bucket(JOB), self._model.view(JOB))
        listed = [line['version'] for line in self._origin.api.get_lines(f'/catalog/{self._name}/versions')]
        expect(sorted(listed) == sorted(self._model.versions), 'the versions are %s', listed)
        for number, tree in self._model.versions.items():
            self._expect_bucket(self._origin, f'{self._name}--{number}', tree)
        for number, tree in self._mirrored.items():
            self._expect_bucket(self._copy, f'{self._name}--{number}', tree)

    # S3

    def put_object(self):
        self._write(self._draft(), self._key(), self._file())

    def delete_object(self):
        draft = self._draft()
        if not (key := self._existing(self._model.view(draft))):
            return False
        self._origin.s3.request('DELETE', f'{self._bucket(draft)}/{key}')
        self._model.stage(draft, key, None)

    def tag(self):
        draft = self._draft()
        if not (key := self._existing(view := self._model.view(draft))):
            return False
        file = view[key].but(fields=view[key].fields | {self._random.choice('xy'): self._value()})
        if view[key].tags and self._note(self._random.random() < 0.3):
            file = file.but(fields={name: value for name, value in file.fields.items() if name not in file.tags})
        self._origin.s3.put_tags(f'{self._bucket(draft)}/{key}', file.tags)
        self._model.amend(draft, key, file.fields)

    def relabel(self):
        draft, note = self._draft(), self._value()
        if not (key := self._existing(view := self._model.view(draft))):
            return False
        path = f'{self._bucket(draft)}/{key}'
        headers = {'x-amz-copy-source': path, 'x-amz-metadata-directive': 'REPLACE', 'x-amz-meta-note': note}
        self._origin.s3.request('PUT', path, headers=headers)
        self._model.amend(draft, key, view[key].fields | {'note': note})

    def copy_object(self):
        number, draft, target = self._number(), self._draft(), self._key()
        if not (key := self._existing(tree := self._model.versions[number])):
            return False
        headers = {'x-amz-copy-source': f'{self._name}--{number}/{key}'}
        self._origin.s3.request('PUT', f'{self._bucket(draft)}/{target}', headers=headers)
        self._model.stage(draft, target, File(tree[key].content, fields=tree[key].fields))

    def commit(self):
        draft, is_new_version = self._draft(), self._note(self._random.random() < 0.2)
        is_amended = self._model.current != self._model.versions[max(self._model.versions)]
        if not self._model.drafts[draft] and not (is_new_version and is_amended):
            return False
        self._commit(draft, is_new_version)

    def discard(self):
        if not self._model.drafts[draft := self._draft()]:
            return False
        call(self._origin.api, 'DELETE', '/drafts', name=self._name, draft=draft)
        self._model.drafts[draft] = {}

    # Versions

    def put(self):
        self._put(self._key(), self._content(), None)

    def touch(self):
        key = self._existing(self._model.current)
        # An amendment in a draft names its file by the CID.
        if not key or any(isinstance(changes.get(key), Amendment) for changes in self._model.drafts.values()):
            return False
        self._put(key, self._model.current[key].content, 1_000_000 + next(self._values))

    def move(self):
        key, target = self._existing(self._model.current), self._key()
        if key in (None, target):
            return False
        if self._edit({key: None, target: self._model.current[key]}, 'move', to=target, **{'from': key}):
            self._model.move(key, target)

    def copy(self):
        number, target = self._note(self._random.choice([None, max(self._model.versions), self._number()])), self._key()
        tree = self._model.versions[number] if number else self._model.current
        if not (key := self._existing(tree)):
            return False
        source = f'{self._name}{f"@{number}" if number else ""}/{key}'
        if self._edit({target: tree[key]}, 'copy', to=target, **{'from': source}):
            self._model.write(target, tree[key])

    def remove(self):
        if not (key := self._existing(self._model.current)):
            return False
        if self._edit({key: None}, 'remove', path=key):
            self._model.edit({other: file for other, file in self._model.current.items() if other != key})

    def withdraw(self):
        if len(self._model.versions) < 2:
            return False
        call(self._origin.api, 'DELETE', f'/catalog/{self._name}/versions/latest', keep_for='none')
        del self._model.versions[max(self._model.versions)]
        self._has_diverged = True

    def roll_back(self):
        self._roll_back_to(self._number())

    def _roll_back_to(self, number):
        is_hidden = self._model.hides(dict.fromkeys(self._model.current) | self._model.versions[number])
        words = 'pin', 'add', '--name', self._name, f'{self._name}@{number}'
        self._origin.client.run(*words, status=REFUSED if is_hidden else DONE)
        if not is_hidden:
            self._model.edit(self._model.versions[number])

    # Imports and mirrors

    def import_source(self):
        for key in self._random.sample(KEYS, self._random.randint(0 if self._objects else 2, 2)):
            old, new = self._objects.get(key) or self._model.current.get(key), self._file()
            self._objects[key] = new.but(content=old.content) if old and self._random.random() < 0.7 else new
            self._source.store(f'{self._name}/{self._note(key)}', self._objects[key])
        # Which of these keys the import writes depends on what its last run has recorded.
        if self._model.writes(LIVE).keys() & self._objects.keys():
            self._commit(LIVE, False)
        api, target = self._origin.api, query('/imports', name=self._name, target='/')
        job = successful(target, api.request('POST', target, body=f's3://b/{self._name}/'.encode())).json['id']
        states = ('done', 'failed', 'incomplete')
        ended = eventually(lambda: (d := api.get_json(f'/imports/{job}'))['state'] in states and d, 'the import runs')
        expect(ended['state'] == 'done', 'the import has ended as %s', ended)
        self._model.import_from(self._objects)

    def mirror(self):
        words = 'mirror', self._name, '--from', self._origin.api.url, '--to', self._copy.api.url
        status = PARTIAL if self._model.drafts[LIVE] else (DONE, PARTIAL) if self._has_diverged else DONE
        warnings, shown = self._origin.client.run(*words, status=status)[1], self._read(self._copy, self._name)
        expected = dict(self._model.current)
        for key, (identity, tags) in list(self._mirror_tags.items()):
            if key not in expected or expected[key].identity != identity:
                del self._mirror_tags[key]
            elif 'warning' in warnings or shown[key].tags == tags or self._has_changed_in_between(key, identity):
                expected[key] = expected[key].but(fields=shown[key].fields)
                self._mirror_tags[key] = identity, shown[key].tags
            else:
                expect(False, 'the mirror has silently lost the tags %s of %s', tags, key)
        self._expect_tree('the mirror', shown, expected)
        self._mirrored_identities = identities(self._model.current)
        copies = self._copy.api.get_lines(f'/catalog/{self._name}/versions')
        for number in {line['version'] for line in copies} - set(self._mirrored):
            self._mirrored[number] = self._read(self._copy, f'{self._name}--{number}')
        trees = [_shown(tree) for tree in self._mirrored.values()]
        for number, tree in self._model.versions.items():
            expect(_shown(tree) in trees, 'no version of the mirror equals version %d', number)
        self._mirrored_number = max(self._model.versions)

    def tag_the_mirror(self):
        if not self._mirrored or not (key := self._existing(self._mirrored_identities)):
            return False
        self._mirror_tags[key] = self._mirrored_identities[key], {'own': self._value()}
        self._has_diverged = True
        self._copy.s3.put_tags(f'{self._name}/{key}', self._mirror_tags[key][1])
        call(self._copy.api, 'POST', '/drafts/commit', name=self._name)

    def mirror_a_reversion(self):
        """The mirror's copy of an amendment does not return to an origin that has undone it."""
        if self._has_diverged or self._model.drafts[LIVE] or not (key := self._existing(self._model.current)):
            return False
        before = self._model.current[key]
        self._commit_tags(key, before.but(fields=before.fields | {'x': self._value()}))
        self.mirror()
        if self._note(self._random.random() < 0.5):
            self._commit_tags(key, before)
        else:
            self._roll_back_to(max(self._model.versions))
        self._origin.client.run('mirror', self._name, '--from', self._copy.api.url, '--to', self._origin.api.url)

    def _commit_tags(self, key, file):
        self._origin.s3.put_tags(f'{self._name}/{key}', file.tags)
        self._model.amend(LIVE, key, file.fields)
        self._commit(LIVE, False)

    def _has_changed_in_between(self, key, identity):
        later = (tree for number, tree in self._model.versions.items() if number > self._mirrored_number)
        return any(identities(tree).get(key) != identity for tree in later)

    # Comparisons

    def _read(self, site, bucket):
        tree = {}
        for key in site.s3.objects(bucket):
            response = site.s3.request('GET', f'{bucket}/{key}')
            tags = site.s3.tags(f'{bucket}/{key}') if 'x-amz-tagging-count' in response.headers else {}
            tree[key] = File(response.body, fields=metadata_of(response) | tags)
            etag = response.headers['etag'].strip('"')
            expect('-' in etag or etag == etag_of(response.body), '%s/%s has a wrong ETag', bucket, key)
            version = bucket.partition('--')[2] or None
            expect(response.headers.get('x-ingestd-version') == version, '%s names another version', bucket)
            if bucket == self._name:
                self._check_time(site, key, response)
        return tree

    def _check_time(self, site, key, response):
        modified = email.utils.parsedate_to_datetime(response.headers['last-modified']).timestamp()
        content, earlier = self._seen.get((site, key), (response.body, 0))
        expect(modified >= earlier, 'the time of %s has fallen by %d s', key, earlier - modified)
        expect(content == response.body or modified >= self._began, '%s has other bytes, but an old time', key)
        self._seen[site, key] = response.body, modified

    def _expect_bucket(self, site, bucket, tree):
        self._expect_tree(bucket, self._read(site, bucket), tree)

    @staticmethod
    def _expect_tree(name, found, tree):
        found, wanted = _shown(found), _shown(tree)
        wrong = {key: (found.get(key), wanted.get(key)) for key in found | wanted if found.get(key) != wanted.get(key)}
        expect(not wrong, '%s differs, as {key: (found, expected)}: %s', name, wrong)

    # Steps and choices

    def _write(self, draft, key, file):
        self._origin.s3.request('PUT', f'{self._bucket(draft)}/{key}', headers=_headers(file), body=file.content)
        self._model.stage(draft, key, file)

    def _commit(self, draft, is_new_version):
        options = {'new_version': 'true'} if is_new_version else {}

        def send():
            call(self._origin.api, 'POST', '/drafts/commit', name=self._name, draft=draft, **options)

        if draft == JOB and self._model.job_conflicts:
            _expect_refusal('commit-conflict', send)
            options['overwrite'] = 'true'
        if self._write_version(self._model.writes(JOB) if draft == JOB else {}, send):
            self._model.commit(draft, is_new_version)

    def _put(self, key, content, mtime):
        target = query('/add', name=self._name, target=key, **({'mtime': mtime} if mtime else {}))
        body = b'--b\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\n%s\r\n--b--\r\n' % content
        headers = [('Content-Type', 'multipart/form-data; boundary=b')]
        file, api = File(content, mtime, is_bare=True), self._origin.api
        if self._write_version({key: file}, lambda: successful(target, api.request('POST', target, headers, body))):
            self._model.write(key, file)

    def _edit(self, writes, verb, **parameters):
        api = self._origin.api
        return self._write_version(writes, lambda: call(api, 'POST', '/edits/' + verb, name=self._name, **parameters))

    def _write_version(self, writes, send):
        """Returns whether the request succeeds, which it must unless a pending object would hide it."""
        if self._note(self._model.hides(writes)):
            _expect_refusal('uncommitted-objects', send)
            return False
        send()
        return True

    def _bucket(self, draft):
        return self._name if draft == LIVE else f'{self._name}_draft_{draft}'

    def _note(self, choice):
        if self._log:
            self._log[-1] += f' {choice}'
        return choice

    def _draft(self):
        return self._note(self._random.choice([LIVE, LIVE, JOB]))

    def _key(self):
        return self._note(self._random.choice(KEYS))

    def _existing(self, tree):
        keys = [key for key in KEYS if key in tree]
        return self._note(self._random.choice(keys)) if keys else None

    def _number(self):
        return self._note(self._random.choice(sorted(self._model.versions)))

    def _value(self):
        return f'v{next(self._values)}'

    def _content(self):
        return b'%d of %d' % (self._note(self._random.randrange(4)), self._seed)

    def _file(self):
        names = self._random.sample(['note', 'x', 'y'], self._random.randint(0, 2))
        return File(self._content(), fields={name: self._value() for name in names})


def _expect_refusal(code, send):
    try:
        send()
    except Refused as refusal:
        expect(refusal.status == 409 and code.encode() in refusal.body, 'the refusal is not %s: %s', code, refusal)
    else:
        raise CheckFailed(f'a request has succeeded instead of getting {code}')


def _shown(tree):
    return {key: (file.content, file.fields) for key, file in tree.items()}

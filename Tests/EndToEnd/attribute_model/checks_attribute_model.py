"""Every route shows a version's bytes and attributes as the model does, and no key's time falls."""

import contextlib
import email.utils
import itertools
import time
import urllib.parse

from attribute_model.sequence import Sequence
from catalog import mark
from client import Client
from cluster_version import expect_newest_version
from daemon import CheckFailed, expect
from imports.sources import Source, etag, settings
from s3_clients import listening
from s3_requests import S3Client

STEPS = 10
# Sequences take turns, so that whole seconds pass between the steps of each.
SEQUENCES_PER_DAEMON = 50


class Site:
    def __init__(self, bench, daemon, listener):
        expect_newest_version(daemon)
        self.api, self.s3, self.client = daemon.api, S3Client(listener), Client(bench, daemon.api)


class Bucket(Source):
    """A source whose objects have metadata, tags and a new date after each write."""

    def __init__(self):
        super().__init__({})
        self.hook, self._objects, self._dates = self._respond, {}, itertools.count(1_700_000_000)

    def store(self, key, file):
        self._objects[key] = file, next(self._dates)

    def _respond(self, handler, key):
        parameters = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(handler.path).query, keep_blank_values=True))
        if not key:
            rows = ''.join(
                f'<Contents><Key>{name}</Key><Size>{len(file.content)}</Size><ETag>{etag(file.content)}</ETag>'
                f'<LastModified>{date}</LastModified></Contents>'
                for name, (file, date) in sorted(self._objects.items())
                if name.startswith(parameters['prefix'])
            )
            listing = f'<ListBucketResult><IsTruncated>false</IsTruncated>{rows}</ListBucketResult>'
            return handler.respond(200, listing.encode())
        file, date = self._objects[key]
        if 'tagging' in parameters:
            tags = ''.join(f'<Tag><Key>{name}</Key><Value>{value}</Value></Tag>' for name, value in file.tags.items())
            return handler.respond(200, f'<Tagging><TagSet>{tags}</TagSet></Tagging>'.encode())
        headers = {'ETag': etag(file.content), 'Last-Modified': email.utils.formatdate(date, usegmt=True)}
        headers['x-amz-tagging-count'] = len(file.tags)
        if 'note' in file.fields:
            headers['x-amz-meta-note'] = file.fields['note']
        return handler.respond(200, file.content, headers)


@contextlib.contextmanager
def site(bench, directory, source):
    environment, listener = listening()
    with bench.daemon(directory=directory, environment=environment | settings(bench, source.url, 's3://b')) as daemon:
        yield Site(bench, daemon, listener)


def run(bench, seeds):
    """Returns the failures."""
    directory, failures = bench.directory / f'from-{seeds[0]}', []
    directory.mkdir()
    with Bucket() as source, site(bench, directory / 'a', source) as one, site(bench, directory / 'b', source) as other:
        sequences = [Sequence(seed, one, other, source) for seed in seeds]
        for action in Sequence.begin, *[Sequence.step] * STEPS, Sequence.finish:
            second = int(time.time())
            for sequence in list(sequences):
                try:
                    action(sequence)
                except CheckFailed as failure:
                    failures.append(str(failure))
                    sequences.remove(sequence)
            time.sleep(max(0, second + 1 - time.time()))
    return failures


@mark('full', reduced=True, timeout=7200)
def buckets_show_what_the_attribute_model_does(bench):
    seeds = range(bench.options.seed, bench.options.seed + bench.scaled(bench.options.sequences, reduced=12))
    failures = []
    for start in range(0, len(seeds), SEQUENCES_PER_DAEMON):
        failures += run(bench, seeds[start : start + SEQUENCES_PER_DAEMON])
    expect(not failures, '%d of %d seeds fail:\n%s', len(failures), len(seeds), '\n'.join(failures[:30]))
    bench.note = f'{len(seeds)} seeds'


CHECKS = [buckets_show_what_the_attribute_model_does]

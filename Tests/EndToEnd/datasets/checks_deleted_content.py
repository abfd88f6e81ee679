"""A restricted token reaches no content of a deleted version, although later versions share its layers."""
import archives
from client import Client
from daemon import expect
from datasets.checks_reuse import KIB, blocks_of, edited, first_version, partial_car, upload
from forms import Entry, add
from wire import API

ADMIN, RESTRICTED = 'a-token-of-the-operator', 'a-restricted-token-of-the-lab'
# With more than 64 shards, a base shares its layers.
SETTINGS = {'name': 'data', 'shard_size': 5 * KIB}


def a_restricted_token_cannot_read_or_reuse_a_deleted_file(bench):
    tokens = bench.directory / 'tokens'
    tokens.write_text(f'{ADMIN} admin\n{RESTRICTED} read,ingest,manage owner=lab dataset=data\n')
    old = first_version(count=70, size=4 * KIB)
    new = edited(old, 'second', [0])
    deleted, kept = (archives.text_of_cid(archives.block_of(archives.RAW, old[name])[0])
                     for name in ('file-0', 'file-1'))
    with bench.daemon('--token-file', str(tokens), headers=[('Authorization', 'Bearer ' + ADMIN)]) as daemon:
        lab = API(daemon.api.host, daemon.api.port, [('Authorization', 'Bearer ' + RESTRICTED)])
        first = upload(lab, old, **SETTINGS)['cid']
        directory = archives.cid_from_text(first)
        archive = partial_car(first, {directory: blocks_of(daemon, first)[directory]})
        second = upload(lab, new, base='data', **SETTINGS)['cid']
        expect(lab.get(f'/ipfs/{deleted}').body == old['file-0'], 'a file of a live version cannot be read')
        response = lab.request('DELETE', '/catalog/data/versions/1?keep-for=none')
        expect(response.status == 200, 'cannot delete the first version: %s', response)
        expect(daemon.api.get(f'/ipfs/{deleted}?root={second}').status == 200, 'the versions share no layer')

        for path in deleted, f'{deleted}?root={second}', f'{first}/file-0':
            expect(lab.get(f'/ipfs/{path}').status == 404, '%s is still readable', path)
        added = add(lab, [Entry('car', archive)], format='car', base='data', **SETTINGS)
        expect('base-block-missing' in str(added), 'a CAR takes the deleted file from its base: %s', added)
        expect(lab.get(f'/ipfs/{kept}').body == old['file-1'], 'a live file cannot be read by its CID')
        Client(bench, lab).run('get', 'data', '--include', 'file-1*', '-o', bench.directory / 'copy')


CHECKS = [a_restricted_token_cannot_read_or_reuse_a_deleted_file]

"""Edits and drafts where real tools, several peers, a restart or an older cluster version matter."""
import concurrent.futures
import json
import subprocess
import urllib.parse

from catalog import mark
from cluster import Cluster, copies
from daemon import expect
from forms import Entry, add, random_bytes
from wire import query


def parts(files):
    return [Entry(path, content) for path, content in sorted(files.items())]


def put(api, files, **parameters):
    added = add(api, parts(files), **parameters)
    expect(added.root, 'the put failed: %s', added)
    return added


def edit(api, route, **parameters):
    answer = api.request('POST', route + '?' + urllib.parse.urlencode(parameters))
    expect(answer.status == 200, '%s: %s', route, answer)
    return answer.json


def expect_root(bench, root, files):
    with bench.daemon() as other:
        imported = add(other.api, parts(files), wrap_with_directory=True).root
    expect(root == imported, 'the edits gave %s, but an import gives %s', root, imported)


def curl_adds_files_to_a_dataset(bench):
    files = {'small': b'text', 'large': random_bytes('curl', 1_500_000)}
    for name, content in files.items():
        (bench.directory / name).write_bytes(content)
    with bench.daemon() as daemon:
        for form, target in ((['-F', 'file=@small'], 'first'), (['-F', 'file=@small', '-F', 'file=@large'], 'dir/')):
            url = daemon.api.url + query('/add', name='d', target=target)
            output = subprocess.check_output(['curl', '-sSf', '--noproxy', '*', *form, url], cwd=bench.directory)
        last = json.loads(output.splitlines()[-1])
        expect((last['edit']['version'], last['edit']['added']) == (2, 2), 'the last line is %s', last)
        daemon.expect_reads('d/dir/large', files['large'])
    expect_root(bench, last['cid'], {'first': b'text', 'dir/small': b'text', 'dir/large': files['large']})


@mark('ci')
def concurrent_edits_of_a_stack_through_three_peers_all_succeed(bench):
    files = {'base/%d' % number: b'%d' % number for number in range(1100)}
    with Cluster(bench, peers=3) as cluster:
        apis = [peer.api for peer in cluster.running]
        put(apis[0], files, name='d', target='/', **copies(2))

        def work(number):
            api, name = apis[number % 3], 'new-%d' % number
            put(api, {name: b'direct'}, name='d', target='/', is_chunked=number % 2 == 1)
            put(api, {name: b'drafted'}, name='d', target='draft/', draft='w')
            edit(api, '/edits/remove', name='d', path='base/%d' % number)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(work, range(4)))
        result = edit(apis[1], '/drafts/commit', name='d', draft='w')
        expect(result['version'] == 10, 'the commit gave %s', result)
        for number in range(4):
            del files['base/%d' % number]
            files.update({'new-%d' % number: b'direct', 'draft/new-%d' % number: b'drafted'})
        newest = apis[2].get_lines('/catalog/d/versions')[0]['pin']
        expect(newest['files'] == len(files), 'the version is listed as %s', newest)
        cluster.running[2].expect_reads('d/draft/new-0', b'drafted')
    expect_root(bench, result['root'], files)


def an_erasure_coded_dataset_is_edited_with_its_policy(bench):
    content = random_bytes('coded', 300_000)
    with Cluster(bench, peers=3) as cluster:
        api = cluster.running[0].api
        put(api, {'a': content}, name='d', target='/', erasure='2+1')
        put(api, {'b': b'drafted'}, name='d', target='/', draft='w')
        edit(api, '/edits/move', name='d', to='moved', **{'from': 'a'})
        root = edit(api, '/drafts/commit', name='d', draft='w')['root']
        cluster.running[1].expect_reads('d/b', b'drafted')
        cluster.running[0].kill()
        cluster.running[0].expect_reads(root + '/moved', content)
        cluster.running[0].expect_reads(root + '/b', b'drafted')


def a_resumable_put_continues_after_a_crash(bench):
    content = random_bytes('resumed', 1_500_000)
    half = len(content) // 2
    with bench.daemon() as daemon:
        put(daemon.api, {'old': b'old'}, name='d', target='/', profile='unixfs-v1-2025')
        opened = daemon.api.request(
            'POST', query('/uploads', name='d', target='new'), [('Upload-Complete', '?0')], content[:half])
        expect(opened.status == 201, 'the upload was not opened: %s', opened)
        daemon.kill()
        daemon.start()
        put(daemon.api, {'between': b'between'}, name='d', target='/')
        headers = [
            ('Content-Type', 'application/partial-upload'), ('Upload-Offset', str(half)), ('Upload-Complete', '?1')]
        answer = daemon.api.request('PATCH', opened.headers['location'], headers, content[half:])
        expect(answer.status == 200 and answer.json['edit']['version'] == 3, 'the upload ended with %s', answer)
        imported = add(
            daemon.api, parts({'old': b'old', 'between': b'between', 'new': content}), wrap_with_directory=True,
            profile='unixfs-v1-2025').root
        expect(answer.json['cid'] == imported, 'the resumed put gave %s, not %s', answer.json['cid'], imported)


CHECKS = [
    curl_adds_files_to_a_dataset,
    concurrent_edits_of_a_stack_through_three_peers_all_succeed,
    an_erasure_coded_dataset_is_edited_with_its_policy,
    a_resumable_put_continues_after_a_crash,
]

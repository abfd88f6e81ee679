"""Writes that pause after the daemon has resolved their dataset's name, so that a check can change the dataset."""
import contextlib
import dataclasses
from collections.abc import Callable

from calls import Refused, successful
from daemon import expect
from datasets.checks_edits import parts
from edit_model.model import Change, without_attributes
from forms import Added, Form
from s3_requests import metadata_headers
from uploads.checks_resume import Resumable
from wire import Exchange, WireError, query


@dataclasses.dataclass
class HeldWrite:
    # Sends the rest. Raises `Refused` if the write fails.
    finish: Callable
    # Records the acknowledged write in the model, given the redundancy that it must have already.
    record: Callable


class HeldWrites:
    """Each method begins one kind of write, and returns None if that does not apply."""

    def __init__(self, comparison, inputs, writes):
        self._comparison, self._service, self._inputs, self._writes = comparison, comparison.service, inputs, writes

    @property
    def kinds(self):
        return [self.add, self.put, self.draft_put, self.resumable_put, self.put_object, self.put_part]

    def add(self, dataset):
        tree = without_attributes(dataset.view()) | {self._inputs.file_path(): self._inputs.new_content()}
        self._comparison.make_way(dataset, tree)
        # The CID options of the client.
        options = {'profile': 'unixfs-v1-2025', 'chunker': f'size-{self._inputs.chunk_bytes}'}
        return HeldWrite(
            self._hold_form(tree, name=dataset.name, wrap_with_directory=True, **options),
            lambda minimum: self._comparison.record_version(dataset, tree, minimum=minimum))

    def put(self, dataset, **parameters):
        change = Change(self._inputs.file_path(), self._inputs.new_content())
        if 'draft' not in parameters:
            self._comparison.make_way(dataset, [change.path])
        finish = self._hold_form({'file': change.content}, name=dataset.name, target=change.path, **parameters)
        return HeldWrite(finish, self._recorder(dataset, parameters.get('draft'), change))

    def draft_put(self, dataset):
        return self.put(dataset, draft='work')

    def resumable_put(self, dataset):
        change, draft = Change(self._inputs.file_path(), self._inputs.new_content()), self._inputs.draft()
        parameters = {'draft': draft} if draft else {}
        if not draft:
            self._comparison.make_way(dataset, [change.path])
        upload = Resumable(self._service.endpoint(), name=dataset.name, target=change.path, **parameters)
        half = len(change.content) // 2
        successful('the first half', upload.patch(0, change.content[:half]))
        return HeldWrite(
            lambda: successful('the second half', upload.patch(half, change.content[half:], is_last=True)),
            self._recorder(dataset, draft, change))

    def put_object(self, dataset):
        change = self._inputs.object(content=self._inputs.new_content())
        headers = metadata_headers(change.attributes.metadata)
        finish = self._hold_put(f'{dataset.name}/{change.path}', None, headers, change.content)
        return HeldWrite(finish, self._recorder(dataset, 's3', change))

    def put_part(self, dataset):
        if dataset.upload:
            return None
        upload, part = self._writes.begin_upload(dataset), self._inputs.first_part()
        parameters = {'uploadId': upload.id, 'partNumber': 1}

        def record(minimum):
            upload.parts.append(part)
            self._comparison.expect_stored({'the part': part}, minimum)
        return HeldWrite(self._hold_put(f'{dataset.name}/{upload.key}', parameters, None, part), record)

    def _hold_put(self, path, parameters, headers, body):
        s3 = self._service.endpoint().s3
        return _hold(s3.api, 'PUT', *s3.prepare('PUT', path, parameters, headers, body), body)

    def _recorder(self, dataset, draft, change):
        def record(minimum):
            self._comparison.expect_stored({change.path: change.content}, minimum)
            self._comparison.record_edit(dataset, draft, [change], minimum)
        return record

    def _hold_form(self, files, **parameters):
        form = Form(parts(files))
        send_rest = _hold(self._service.endpoint().api, 'POST', query('/add', **parameters), [form.header], form.bytes)

        def finish():
            # An error that follows the first line of the response has the status 200.
            if (added := Added(send_rest())).error:
                raise Refused('POST /add', dataclasses.replace(added.answer, status=added.error.get('code', 500)))
        return finish


def _hold(api, method, target, headers, body):
    """Sends half of the body once the daemon has requested it. Returns the function that sends the rest."""
    exchange = Exchange(api, method, target, [*headers, ('Content-Length', len(body)), ('Expect', '100-continue')])
    status, _ = exchange.any_head()
    expect(status == 100, '%s %s returned %d before its body', method, target, status)
    half = len(body) // 2
    exchange.send(body[:half])

    def finish():
        with exchange:
            # The daemon may have refused the request already, which its response shows.
            with contextlib.suppress(WireError):
                exchange.send(body[half:])
            return successful(f'{method} {target}', exchange.answer())
    return finish

"""Steps of the lifetime test that issue and revoke tokens, and the model of what each token may do."""
import dataclasses

from calls import Refused, call, with_token
from cluster import MIB, expect_in_time
from daemon import expect
from dataset_model import WIDE_CODE
from edit_model.comparison import expect_equal
from edit_model.inputs import KIB
from forms import Entry, add
from trees import read_tree
from wire import query

QUOTA_BYTES = 2 * MIB
REFERENCE_FILES = {'table': b'a table for every team'}


@dataclasses.dataclass(eq=False)
class Team:
    """An owner with a quota and one dataset of its own name, whose token is restricted to that dataset."""
    name: str
    # A dataset of the operator that the token can only read. Before cluster version 9 there is none.
    reference: str = None
    token: str = None
    token_id: str = None
    files: dict = dataclasses.field(default_factory=dict)


class Access:
    def __init__(self, sequence):
        self._comparison, self._service = sequence.comparison, sequence.comparison.service
        self._inputs, self._random = sequence.inputs, sequence.inputs.random
        self._teams, self._revoked = [], []
        # {token: ID} of those that a recovery has lost, but that nobody has revoked.
        self._lost = {}

    @property
    def steps(self):
        return [self.add_team, self.exceed_quota, self.replace_token, self.write_to_foreign_name]

    @property
    def tokens(self):
        """The valid ones."""
        return {team.token for team in self._teams}

    def add_team(self, _):
        self._teams.append(team := Team(self._inputs.new_name('team')))
        self._comparison.other_names.add(team.name)
        if self._service.get('/health/report')[0]['cluster_version'] >= 9:
            team.reference = team.name + '-reference'
            self._comparison.other_names.add(team.reference)
            for name, content in REFERENCE_FILES.items():
                self._service.upload('PUT', query(f'/add/{team.reference}/{name}', **WIDE_CODE.parameters), content)
        self._issue(team, quota=QUOTA_BYTES)
        self._write(team)
        return f'add {team.name}'

    def write_to_foreign_name(self, _):
        """A team writes to what it can only read, and the operator to the team's name."""
        if not (teams := [team for team in self._teams if team.reference]):
            return None
        team, endpoint = self._random.choice(teams), self._service.endpoint()
        attempts = [(with_token(endpoint, team.token), team.reference, 403), (endpoint.api, team.name, 409)]
        for api, name, status in attempts:
            response = api.request('PUT', f'/add/{name}/mistake', body=b'a mistake')
            expect(response.status == status, 'a write to %s of another owner: %s', name, response)
        self.expect_modelled([endpoint])
        return f'write to foreign names beside {team.name}'

    def exceed_quota(self, _):
        if not self._teams:
            return None
        team = self._random.choice(self._teams)
        # Random bytes, because a quota counts what compression leaves.
        added = self._put(team, 'too-large', self._random.randbytes(2 * QUOTA_BYTES))
        expect(not added.root and 'quota' in str(added), '%s exceeded its quota: %s', team.name, added)
        self._write(team)
        return f'{team.name} exceeds its quota'

    def replace_token(self, _):
        """The new token gets the owner's dataset and quota through its name."""
        if not self._teams:
            return None
        team = self._random.choice(self._teams)
        previous = team.token
        listed, = [line for line in self._service.get('/tokens') if line.get('name') == team.name]
        self._issue(team)
        self._service.change('DELETE', '/tokens/' + listed['id'])
        self._revoked.append(previous)
        self._write(team)
        return f'replace the token of {team.name}'

    def restore(self, saved_tokens):
        """After a recovery in place, recreates the tokens that its backup lacks, and revokes replaced ones."""
        for token in self._lost.keys() & saved_tokens:
            self._service.change('DELETE', '/tokens/' + self._lost.pop(token))
            self._revoked.append(token)
        for team in self._teams:
            if team.token not in saved_tokens:
                self._lost[team.token] = team.token_id
                self._issue(team, quota=QUOTA_BYTES)

    def expect_modelled(self, endpoints):
        for endpoint in endpoints:
            for token in [*self._revoked, *self._lost]:
                expect_in_time(lambda: _status_other_than(401, with_token(endpoint, token)))
            for team in self._teams:
                api = with_token(endpoint, team.token)
                names = [entry['name'] for entry in call(api, 'GET', '/catalog').lines]
                visible = {team.name: team.files} | ({team.reference: REFERENCE_FILES} if team.reference else {})
                expect(names == list(visible), '%s sees the datasets %s', team.name, names)
                for name, files in visible.items():
                    root = call(api, 'GET', '/resolve', ref=name).json['root']
                    expect_equal(f'the files of {name}', read_tree(api, root), files, False)
                if team.reference:
                    self._expect_own_health(team, api)
                hidden = api.get('/ipfs/' + self._comparison.datasets[0].newest.root)
                expect(hidden.status == 404, '%s reads the dataset of another owner: %s', team.name, hidden.status)
        quotas = {line.get('name'): line.get('quota_bytes') for line in self._service.get('/tokens')}
        expect_equal('the quotas', quotas, {team.name: QUOTA_BYTES for team in self._teams})

    def _expect_own_health(self, team, api):
        report = call(api, 'GET', '/health/report').json
        named = {root['name'] for issue in report['issues'] for root in issue['roots']}
        fitting = sum(tier['bytes'] for tier in report['capacity']['tiers'])
        expect(named <= {team.name, team.reference} and fitting < QUOTA_BYTES, '%s gets %s', team.name, report)

    def _issue(self, team, **options):
        if team.reference:
            options['read_dataset'] = team.reference
        created, = self._service.change(
            'POST', '/tokens', name=team.name, scopes='read,ingest', dataset=team.name, **options)
        team.token, team.token_id = created['token'], created['id']

    def _write(self, team):
        name, content = self._inputs.new_name('f'), self._random.randbytes(70 * KIB)
        expect((added := self._put(team, name, content)).root, '%s cannot write: %s', team.name, added)
        team.files[name] = content

    def _put(self, team, name, content):
        api = with_token(self._service.endpoint(), team.token)
        # The servers' defaults have a judge of their own.
        return add(api, [Entry('file', content)], name=team.name, target=name, **WIDE_CODE.parameters)


def _status_other_than(status, api):
    try:
        call(api, 'GET', '/catalog')
    except Refused as refusal:
        return None if refusal.status == status else str(refusal)
    return 'a revoked token is accepted'

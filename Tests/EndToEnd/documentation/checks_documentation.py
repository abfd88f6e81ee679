"""Checks the links, setting names and terminology of user-facing text."""
import re

from daemon import expect
from manual import CODE_BLOCK, REPOSITORY, files, pages

# Preferred term -> expressions to avoid. Words that also have a standard meaning, such as "end", are not checked.
TERMINOLOGY = {
    'capacity, free space': r'lends?|lent|(no|has|have|with|without|enough|make) room',
    'resume, continue': r'(go|goes|going|went|gone) on',
    'in progress': r'under way',
    'revoke, restore, release': r'(takes?|taken|brings?|brought|gives?|given) (it |them )?back',
    'repair': r'mend(s|ed|ing)?|(makes?|made) (it |them )?good',
    'corrupt, intact': r'rots?|rotted|(is|are|not|read) whole',
    'under-replicated': r'lacks? copies|short of copies',
    'standalone': r'(is|are) alone',
    'quorum': r'most (of (the|its) )?voters',
    'unreachable, respond': r'(is|are) silent|(does|do|did) not answer',
    'timeout': r'patience',
    'valid, permanent': r'good for|for good',
    'concurrently, immediately': r'at once',
    'periodically, again': r'again and again|anew',
    'duration': r'span of time',
    'the client, the peer, the operator': r'nobody|somebody|whoever',
}
AVOIDED = re.compile(
    r'\b(?:%s)\b' % '|'.join(TERMINOLOGY.values()).replace(' ', r'[\s\\]+'), re.IGNORECASE)
SWIFT_STRING = r'"(?:\\\((?:[^()\n]|\([^()\n]*\))*\)|\\.|[^"\\\n])*"'
SWIFT_ASSERTION = r'\b(?:assert|precondition|preconditionFailure)\((?:[^"\n]|(?<=[(,])\n)*' + SWIFT_STRING
# Comments and assertions address developers. They are matched only so that they can be skipped.
SWIFT_TOKEN = re.compile(rf'//[^\n]*|{SWIFT_ASSERTION}|""".*?"""|{SWIFT_STRING}', re.DOTALL)
INTERPOLATED_NAME = re.compile(r'\\\([\w.]+')


def prose(page):
    return CODE_BLOCK.sub('', page.read_text())


def anchors(page):
    headings = re.findall(r'(?m)^#+ (.*)', prose(page))
    return {re.sub(r'[^\w -]', '', heading.lower()).replace(' ', '-') for heading in headings}


def user_facing_text():
    """Yields (path, text) for the documentation and the messages of the programs."""
    for path in pages() + files('Sources/WebAssets/Description/*', 'packaging/monitoring/*'):
        yield path, path.read_text()
    for path in files('Sources/WebAssets/WebUI/*'):
        yield path, re.sub(r'(?s)/\*.*?\*/|(?<!:)//[^\n]*', '', path.read_text())
    for path in files('Scripts/*', 'packaging/*'):
        yield path, re.sub(r'(?m)^\s*#.*', '', path.read_text())
    for path in files('Sources/**/*.swift'):
        for token in SWIFT_TOKEN.findall(path.read_text()):
            if token.startswith('"'):
                yield path, INTERPOLATED_NAME.sub('(', token)


def links_and_anchors_resolve(bench):
    problems, linked = [], {REPOSITORY / 'README.md'}
    for page in pages():
        for link in re.findall(r'\]\((?!https?:)([^)]+)\)', prose(page)):
            path, _, anchor = link.partition('#')
            target = (page.parent / path).resolve() if path else page
            if not target.exists() or anchor and anchor not in anchors(target):
                problems.append(f'{page}: broken link {link}')
            if target != page:
                linked.add(target)
    problems += [f'{page}: no other page links to it' for page in pages() if page not in linked]
    expect(not problems, '%s', '\n'.join(problems))


def the_manual_names_only_existing_settings(bench):
    settings = set(re.findall(r'(?m)^\| `([\w.-]+)`', (REPOSITORY / 'docs/reference/configuration.md').read_text()))
    expect('api.listen' in settings, 'cannot read the settings in docs/reference/configuration.md')
    sections = '|'.join({setting.partition('.')[0] for setting in settings})
    file_names = {'api.crt', 'api.key', 'api.next', 'api.tokens', 'cluster.json', 'cluster.secret', 'storage.id'}
    problems = [
        f'{page}: unknown setting {name}' for page in pages()
        for name in re.findall(rf'`((?:{sections})\.[a-z-]+)[`:]', prose(page)) if name not in settings | file_names]
    expect(not problems, '%s', '\n'.join(problems))


def user_facing_text_uses_standard_terms(bench):
    problems = []
    for path, text in user_facing_text():
        for match in AVOIDED.finditer(text):
            found = re.sub(r'[\s\\]+', ' ', match[0].lower())
            preferred = next(term for term, pattern in TERMINOLOGY.items() if re.fullmatch(pattern, found))
            context = text[max(match.start() - 40, 0):match.end() + 40]
            problems.append(f'{path}: "{found}" in {context!r}; prefer: {preferred}')
    expect(not problems, '%s', '\n'.join(problems))


CHECKS = [links_and_anchors_resolve, the_manual_names_only_existing_settings, user_facing_text_uses_standard_terms]

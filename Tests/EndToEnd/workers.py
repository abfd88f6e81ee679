"""The background workers of a daemon."""


def is_idle(daemon, name=None):
    """Whether a worker has no pending work; by default every worker but the scrub, whose pass takes days."""
    workers = daemon.api.get_lines('/workers')
    selected = [worker for worker in workers if (worker['name'] == name if name else worker['name'] != 'scrub')]
    return not any(worker['state'] == 'busy' or worker['backlog'] for worker in selected)

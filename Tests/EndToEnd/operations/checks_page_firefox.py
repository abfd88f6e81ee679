"""The checks of the web UI again, in Firefox."""
from catalog import mark
from operations import checks_page, checks_page_actions, checks_page_conditions, checks_page_datasets, checks_page_edits

IN_CI = [checks_page_conditions.a_file_that_changes_after_its_selection_fails_the_upload]
OTHERS = [
    checks_page.the_page_asks_for_the_token, *checks_page_actions.CHECKS, *checks_page_conditions.CHECKS,
    *checks_page_datasets.CHECKS, *checks_page_edits.CHECKS]


def in_firefox(check):
    def run(bench):
        bench.browser = 'firefox'
        check(bench)
    # The errors that the check expects.
    vars(run).update(vars(check))
    run.__name__ = check.__name__ + '_in_firefox'
    # CI has no time to repeat them all.
    return (mark('ci') if check in IN_CI else mark('full', release_build=True))(run)


CHECKS = [in_firefox(check) for check in dict.fromkeys(IN_CI + OTHERS)]

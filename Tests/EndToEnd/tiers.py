"""Tiers of checks, by function or module name. `catalog.mark` overrides these lists; see CONTRIBUTING.md."""

CI = {'checks_kubo', 'checks_machines', 'checks_readme', 'checks_turns'}
FULL = {'checks_disk', 'checks_load', 'checks_package', 'checks_soak'}
EXCLUSIVE = {'checks_load', 'checks_machines', 'checks_soak'}

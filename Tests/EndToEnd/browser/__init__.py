"""Headless browsers. They reach only this machine, and Selenium drives them."""
import contextlib
import importlib
import os
import sys

from browser import chromium, firefox
from daemon import expect
from packages import install

SELENIUM = 'selenium==4.51.0'
BROWSERS = {'chromium': chromium, 'firefox': firefox}


@contextlib.contextmanager
def open_browser(bench):
    """Yields a `Page` in the bench's browser, or else in that of WEB_BROWSER. Downloads go to `downloads`."""
    name = bench.browser or os.environ.get('WEB_BROWSER', 'chromium')
    expect(name in BROWSERS, 'WEB_BROWSER must be one of %s', list(BROWSERS))
    python = install(SELENIUM)
    places = [str(path) for path in python.parents[1].glob('lib/python*/site-packages')]
    sys.path += places
    try:
        with BROWSERS[name].open_page(importlib.import_module('selenium.webdriver'), bench) as page:
            yield page
    finally:
        for place in places:
            sys.path.remove(place)

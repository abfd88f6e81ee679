"""A page in headless Chromium, as somebody with a mouse or a keyboard uses it."""
import contextlib
import importlib
import json
import shutil
import sys

from daemon import CheckFailed, eventually, expect
from packages import install

SELENIUM = 'selenium==4.51.0'


class Page:
    def __init__(self, driver, pictures):
        self._driver, self._pictures = driver, pictures

    def open(self, address):
        # What differs after the # alone is no other page to a browser.
        self._driver.get('about:blank')
        self._driver.get(address)

    def run(self, script, *arguments):
        return self._driver.execute_script(script, *arguments)

    def run_async(self, script):
        """What the script gives to the function that is its argument."""
        return self._driver.execute_async_script(script)

    def text(self, selector):
        return self.run('return document.querySelector(arguments[0])?.innerText ?? ""', selector)

    def texts(self, selector):
        return self.run('return [...document.querySelectorAll(arguments[0])].map(one => one.innerText)', selector)

    def click(self, selector):
        def is_clicked():
            # What the page shows may be made anew in between.
            errors = importlib.import_module('selenium.common.exceptions')
            with contextlib.suppress(errors.StaleElementReferenceException, errors.NoSuchElementException):
                found = self._driver.find_element('css selector', selector)
                self.run('arguments[0].scrollIntoView({block: "center"})', found)
                found.click()
                return True
        eventually(is_clicked, 'there is no %s to click' % selector)

    def press(self, selector, *keys):
        """`keys`: of selenium's Keys, or text."""
        names = importlib.import_module('selenium.webdriver').Keys
        self._driver.find_element('css selector', selector).send_keys(*[getattr(names, key, key) for key in keys])

    def expect_text(self, selector, *words):
        """What the page says there must come to hold the words."""
        try:
            eventually(lambda: all(word in self.text(selector) for word in words), 'other words')
        except CheckFailed:
            raise CheckFailed('%s says %r, not %r' % (selector, self.text(selector), words)) from None

    def drop(self, *paths):
        """Drags files or directories from the desktop onto the page."""
        data = {'items': [], 'files': [str(path) for path in paths], 'dragOperationsMask': 1}
        for kind in ('dragEnter', 'dragOver', 'drop'):
            self.devtools('Input.dispatchDragEvent', type=kind, x=300, y=200, data=data)

    def download(self, selector, path):
        """Clicks a link that must save `path`, and returns the content."""
        self.devtools('Browser.setDownloadBehavior', behavior='allow', downloadPath=str(path.parent))
        self.click(selector)
        eventually(lambda: path.exists() and path.stat().st_size, '%s was not downloaded' % path.name)
        return path.read_bytes()

    def resize(self, width, height):
        self.devtools('Emulation.setDeviceMetricsOverride', width=width, height=height, deviceScaleFactor=1, mobile=False)

    def devtools(self, command, **parameters):
        return self._driver.execute_cdp_cmd(command, parameters)

    def picture(self, name):
        self._pictures.mkdir(parents=True, exist_ok=True)
        # Once all is drawn that was asked for.
        self.run_async('requestAnimationFrame(() => requestAnimationFrame(arguments[0]))')
        self._driver.save_screenshot(str(self._pictures / (name + '.png')))

    def expect_fit(self, name):
        """Nothing may need horizontal scrolling on a phone. Takes a picture at that width and at the usual one."""
        self.picture(name)
        self.resize(390, 844)
        self.picture(name + '-narrow')
        wide = self.run('''return [document.documentElement, ...document.querySelectorAll(".rows")]
            .filter(one => one.scrollWidth > one.clientWidth).map(one => one.id || one.tagName)''')
        expect(not wide, '%s overflows a phone screen: %s', name, wide)
        self.devtools('Emulation.clearDeviceMetricsOverride')

    def expect_no_complaints(self, *refused):
        """`refused`: API paths that may respond with an error."""
        faults = [entry['message'] for entry in self._driver.get_log('browser') if entry['level'] == 'SEVERE'
                  and not (entry['source'] == 'network' and any(path in entry['message'] for path in refused))]
        expect(not faults, 'the browser complains: %s', json.dumps(faults))


@contextlib.contextmanager
def open_browser(bench, *arguments):
    """Ends the browser with the block; pictures go to the directory of `--pictures`."""
    programs = [shutil.which(name) for name in ('chromium', 'chromedriver')]
    expect(all(programs), 'there is no Chromium; install it with: Scripts/prerequisites chromium chromium-driver')
    python = install(SELENIUM)
    places = [str(path) for path in python.parents[1].glob('lib/python*/site-packages')]
    sys.path += places
    try:
        webdriver = importlib.import_module('selenium.webdriver')
        options = webdriver.ChromeOptions()
        options.binary_location = programs[0]
        options.set_capability('goog:loggingPrefs', {'browser': 'ALL'})
        # A container has no room for shared memory, and root no sandbox.
        for argument in ('--headless=new', '--no-sandbox', '--disable-dev-shm-usage', '--window-size=1400,1100',
                         '--force-prefers-reduced-motion', *arguments):
            options.add_argument(argument)
        driver = webdriver.Chrome(options=options, service=webdriver.ChromeService(programs[1]))
        try:
            yield Page(driver, bench.options.pictures)
        finally:
            driver.quit()
    finally:
        for place in places:
            sys.path.remove(place)

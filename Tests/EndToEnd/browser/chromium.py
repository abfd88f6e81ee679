"""Chromium, through chromedriver and the DevTools protocol."""
import contextlib
import shutil

from browser.page import Page
from daemon import expect

ARGUMENTS = (
    '--headless=new', '--window-size=1400,1100', '--force-prefers-reduced-motion',
    # A container has little shared memory, and root cannot use the sandbox.
    '--no-sandbox', '--disable-dev-shm-usage',
    '--disable-background-networking', '--disable-component-update', '--disable-domain-reliability',
    '--disable-breakpad', '--disable-sync', '--no-pings', '--no-proxy-server',
    # The rule also applies to addresses, so it stops whatever traffic remains.
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.*')


class ChromiumPage(Page):
    def devtools(self, command, **parameters):
        return self._driver.execute_cdp_cmd(command, parameters)

    def drop(self, *paths):
        data = {'items': [], 'files': [str(path) for path in paths], 'dragOperationsMask': 1}
        for kind in ('dragEnter', 'dragOver', 'drop'):
            self.devtools('Input.dispatchDragEvent', type=kind, x=300, y=200, data=data)

    def resize(self, width, height):
        self.devtools(
            'Emulation.setDeviceMetricsOverride', width=width, height=height, deviceScaleFactor=1, mobile=False)

    def _restore_size(self):
        self.devtools('Emulation.clearDeviceMetricsOverride')

    def _errors(self, refused):
        return [entry['message'] for entry in self._driver.get_log('browser') if entry['level'] == 'SEVERE'
                and not (entry['source'] == 'network' and any(path in entry['message'] for path in refused))]


@contextlib.contextmanager
def open_page(webdriver, bench):
    browser, service = (shutil.which(name) for name in ('chromium', 'chromedriver'))
    expect(browser and service, 'there is no Chromium; install it with: Scripts/prerequisites chromium chromium-driver')
    options = webdriver.ChromeOptions()
    options.binary_location = browser
    options.set_capability('goog:loggingPrefs', {'browser': 'ALL'})
    for argument in ARGUMENTS:
        options.add_argument(argument)
    with webdriver.Chrome(options=options, service=webdriver.ChromeService(service)) as driver:
        page = ChromiumPage(driver, bench.options.pictures)
        page.devtools('Browser.setDownloadBehavior', behavior='allow', downloadPath=str(bench.directory / 'downloads'))
        yield page

"""Firefox, through geckodriver."""
import contextlib
import os
import re
import shutil
import socket

from browser.page import Page
from daemon import expect
from packages import conda_program

# Debian does not package it.
GECKODRIVER = 'geckodriver=0.37.1'
PREFERENCES = {
    'app.update.disabledForTesting': True, 'app.normandy.enabled': False, 'extensions.update.enabled': False,
    'media.gmp-manager.updateEnabled': False, 'datareporting.policy.dataSubmissionEnabled': False,
    'datareporting.healthreport.uploadEnabled': False, 'toolkit.telemetry.enabled': False,
    'network.captive-portal-service.enabled': False, 'network.connectivity-service.enabled': False,
    # Whatever traffic remains goes to a proxy that refuses it. Loopback addresses bypass a proxy.
    'network.proxy.type': 1, 'network.proxy.http': '127.0.0.1', 'network.proxy.ssl': '127.0.0.1',
    'network.proxy.failover_direct': False, 'network.proxy.allow_bypass': False, 'network.dns.disabled': True,
    'ui.prefersReducedMotion': 1, 'browser.download.folderList': 2, 'browser.download.alwaysOpenPanel': False}

# WebDriver cannot drag from the desktop, so a file input supplies the files. It takes no directories, so the files
# of a directory get their paths as names.
ADD_INPUT = '''document.body.append(
    Object.assign(document.createElement("input"), {id: "dragged", type: "file", multiple: true, hidden: true}))'''
DROP = '''
    const [input, dataTransfer] = [document.getElementById("dragged"), new DataTransfer()];
    arguments[0].forEach((name, index) => dataTransfer.items.add(new File([input.files[index]], name)));
    input.remove();
    document.body.dispatchEvent(new DragEvent("drop", {dataTransfer, bubbles: true, cancelable: true}));'''


class FirefoxPage(Page):
    def __init__(self, driver, pictures, log):
        super().__init__(driver, pictures)
        self._log = log

    def drop(self, *paths):
        files = {str(file.relative_to(path.parent)): str(file)
                 for path in paths for file in (path, *path.rglob('*')) if file.is_file()}
        self.run(ADD_INPUT)
        self.press('#dragged', '\n'.join(files.values()))
        self.run(DROP, list(files))

    def resize(self, width, height):
        self._set_viewport({'width': width, 'height': height})

    def _restore_size(self):
        self._set_viewport(None)

    def _set_viewport(self, size):
        # A window cannot be as narrow as a phone.
        self._driver.browsing_context.set_viewport(context=self._driver.current_window_handle, viewport=size)

    def _errors(self, refused):
        # Firefox does not log error responses.
        return re.findall(r'(?m)^JavaScript error: http://.*', self._log.read_text(errors='replace'))


@contextlib.contextmanager
def open_page(webdriver, bench):
    browser = shutil.which('firefox-esr')
    expect(browser, 'there is no Firefox; install it with: Scripts/prerequisites firefox-esr')
    program = shutil.which('geckodriver') or str(conda_program(GECKODRIVER, 'geckodriver'))
    (home := bench.directory / 'firefox').mkdir(exist_ok=True)
    service = webdriver.FirefoxService(
        program, log_output=str(home / 'log'), service_args=['--profile-root', str(home)],
        env=os.environ | {'HOME': str(home), 'MOZ_CRASHREPORTER_DISABLE': '1'})
    options = webdriver.FirefoxOptions()
    options.binary_location = os.path.realpath(browser)
    options.enable_bidi = True
    for argument in ('--headless', '--width=1400', '--height=1100'):
        options.add_argument(argument)
    with socket.socket() as refusing:
        refusing.bind(('127.0.0.1', 0))
        port = refusing.getsockname()[1]
        own = {'network.proxy.http_port': port, 'network.proxy.ssl_port': port,
               'browser.download.dir': str(bench.directory / 'downloads')}
        for name, value in (PREFERENCES | own).items():
            options.set_preference(name, value)
        with webdriver.Firefox(options=options, service=service) as driver:
            yield FirefoxPage(driver, bench.options.pictures / 'firefox', home / 'log')

"""A page, as a user with a mouse or a keyboard operates it."""
import abc
import contextlib
import importlib
import json

from daemon import CheckFailed, eventually, expect


class Page(abc.ABC):
    def __init__(self, driver, pictures):
        self._driver, self._pictures = driver, pictures

    @abc.abstractmethod
    def drop(self, *paths):
        """Drags files or directories from the desktop onto the page."""

    @abc.abstractmethod
    def resize(self, width, height):
        """Sets the size of the viewport."""

    @abc.abstractmethod
    def _restore_size(self):
        """Undoes `resize`."""

    @abc.abstractmethod
    def _errors(self, refused):
        """The errors in the console, apart from error responses of these API paths."""

    def open(self, address):
        # A browser does not reload if only the fragment differs.
        self._driver.get('about:blank')
        self._driver.get(address)

    def run(self, script, *arguments):
        return self._driver.execute_script(script, *arguments)

    def run_async(self, script):
        """Returns the value that the script passes to the function in its first argument."""
        return self._driver.execute_async_script(script)

    def text(self, selector):
        # Firefox returns nothing if the page reloads meanwhile, as it does after a sign-in.
        return self.run('return document.querySelector(arguments[0])?.innerText', selector) or ''

    def texts(self, selector):
        return self.run('return [...document.querySelectorAll(arguments[0])].map(one => one.innerText)', selector)

    def click(self, selector):
        def is_clicked():
            # The page can replace the element at any time.
            errors = importlib.import_module('selenium.common.exceptions')
            with contextlib.suppress(errors.StaleElementReferenceException, errors.NoSuchElementException):
                found = self._driver.find_element('css selector', selector)
                self.run('arguments[0].scrollIntoView({block: "center"})', found)
                found.click()
                return True
        eventually(is_clicked, f'there is no {selector} to click')

    def press(self, selector, *keys):
        """Each key is a text, or a name in Selenium's Keys."""
        names = importlib.import_module('selenium.webdriver').Keys
        self._driver.find_element('css selector', selector).send_keys(*[getattr(names, key, key) for key in keys])

    def expect_text(self, selector, *words):
        """Waits until the element contains the words."""
        try:
            eventually(lambda: all(word in self.text(selector) for word in words), 'other words')
        except CheckFailed:
            raise CheckFailed(f'{selector} says {self.text(selector)!r}, not {words!r}') from None

    def download(self, selector, path):
        """Clicks a link that must save `path`, and returns the content."""
        self.click(selector)
        eventually(lambda: path.exists() and path.stat().st_size, f'{path.name} was not downloaded')
        return path.read_bytes()

    def picture(self, name):
        self._pictures.mkdir(parents=True, exist_ok=True)
        # Waits until all changes are drawn.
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
        self._restore_size()

    def expect_no_complaints(self, *refused):
        """`refused`: API paths that may respond with an error."""
        errors = self._errors(refused)
        expect(not errors, 'the browser complains: %s', json.dumps(errors))

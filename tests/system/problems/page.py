"""Reads the console of any node in one headless browser. The class is thread-safe."""

import threading

from tests.system.console.browser import Browser


class Page(Browser):
    """Its tab is blank between two readings."""

    def __init__(self) -> None:
        super().__init__()
        self._lock = threading.Lock()

    def read(self, address: str) -> str:
        """Returns the headline and the problems, as soon as the page has asked for them."""
        with self._lock:
            self.open(address)
            self.await_text("#headline", r"^(?!Asking the node|\d+ stores? serve)\w")
            text = str(self.text("#headline, #problems"))
            self.open("about:blank")
            return text

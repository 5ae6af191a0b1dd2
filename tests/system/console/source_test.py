#!/usr/bin/python3
"""The files of the page are small, and have no way to turn text into markup or code."""

import pathlib
import re
import unittest

FILES = {path.name: path.read_text("utf-8")
         for path in pathlib.Path("api/console/page").iterdir()}
BYTES_MAX = 145_000

FORBIDDEN = {
    ".js": r"innerHTML|outerHTML|insertAdjacentHTML|setHTML|parseHTML|document\.write|DOMParser|"
           r"createContextualFragment|srcdoc|\beval\b|\bFunction\(|\bimport\(|trustedTypes|cssText|"
           r"\bhref\b|\bsrc\b|XMLHttpRequest|sendBeacon|WebSocket|\bmethod:",
    ".html": r"<style|<form|\sstyle=|\son\w+=|<script(?![^>]* src=)|(?:href|src)=\"(?:/|https?:)",
    ".css": r"@import|url\((?!#)",
}


def findings(name, text):
    return re.findall(FORBIDDEN[pathlib.Path(name).suffix], text)


class Source(unittest.TestCase):
    def test_all_files_together_stay_below_145_kb(self):
        self.assertLessEqual({"index.html", "app.js", "style.css"}, set(FILES))
        self.assertLess(sum(len(text.encode()) for text in FILES.values()), BYTES_MAX)

    def test_no_file_writes_markup_or_names_another_host(self):
        for name, text in FILES.items():
            self.assertEqual(findings(name, text), [], name)

    def test_the_patterns_find_what_they_forbid(self):
        for name, text in (("a.js", "cell.innerHTML = key"), ("a.js", "eval(key)"),
                           ("a.html", "<script>run()</script>"), ("a.html", '<p onclick="run()">'),
                           ("a.css", "p { background: url(//other.invalid) }")):
            self.assertTrue(findings(name, text), text)

    def test_only_one_file_writes_text(self):
        writes = r"\.(textContent|innerText|nodeValue) [+]?= |setAttribute|createElement"
        self.assertEqual([name for name, text in FILES.items() if re.search(writes, text)],
                         ["dom.js"])


if __name__ == "__main__":
    unittest.main()

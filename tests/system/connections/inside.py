"""Runs a file of tests in namespaces of its own: network, and mounts.

Nothing else is on the loopback there, and the only name server is the test's. Without the right to
make namespaces all cases are reported as skipped.
"""

import os
import socket
import subprocess
import sys
import threading
import unittest
import xml.sax.saxutils

FOLDER = os.path.abspath(os.environ.get("TEST_TMPDIR", "_rasputin_connections"))
_HOSTS = os.path.join(FOLDER, "hosts")
_RESOLVERS = os.path.join(FOLDER, "resolv.conf")
_INSIDE = "RASPUTIN_INSIDE"


class NameServer:
    """Knows `names` as 127.0.0.1, and no others (RFC 1035, 4.1)."""

    def __init__(self):
        self.names = ()
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind(("127.0.0.1", 53))
        threading.Thread(target=self._serve, name="names", daemon=True).start()

    def _serve(self):
        while True:
            query, client = self._socket.recvfrom(512)
            labels = []
            end = 12
            while query[end] != 0:
                labels.append(query[end + 1:end + 1 + query[end]].decode())
                end += query[end] + 1
            known = ".".join(labels).lower() in self.names
            # An address of IPv4 was asked for; a known name has none of IPv6.
            found = known and query[end + 2] == 1
            answer = query[:2] + (b"\x84\x00" if known else b"\x84\x03") + b"\0\1\0"
            answer += (b"\1" if found else b"\0") + b"\0\0\0\0" + query[12:end + 5]
            if found:
                answer += b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton("127.0.0.1")
            self._socket.sendto(answer, client)


def _report_skipped(case, reason):
    """Tells bazel's reader of results that no case was run, and why."""
    print(reason)
    path = os.environ.get("XML_OUTPUT_FILE")
    if path is None:
        return
    cases = "".join(
        "<testcase name=%s classname=\"%s\"><skipped message=%s/></testcase>" %
        (xml.sax.saxutils.quoteattr(name), case.__name__, xml.sax.saxutils.quoteattr(reason))
        for name in unittest.defaultTestLoader.getTestCaseNames(case))
    with open(path, "w", encoding="utf-8") as out:
        out.write("<testsuites><testsuite name=\"%s\">%s</testsuite></testsuites>" %
                  (case.__name__, cases))


def main(case, setup="true"):
    """Exit code of the tests of `case`, run after the shell command `setup` within."""
    if _INSIDE in os.environ:
        unittest.main(module="__main__")
    os.makedirs(FOLDER, exist_ok=True)
    with open(_HOSTS, "w", encoding="ascii") as hosts:
        hosts.write("127.0.0.1 localhost\n::1 localhost\n")
    with open(_RESOLVERS, "w", encoding="ascii") as resolvers:
        resolvers.write("nameserver 127.0.0.1\n")
    prepare = ("mount --bind '%s' /etc/hosts && mount --bind '%s' /etc/resolv.conf && "
               "ip link set lo up && %s" % (_HOSTS, _RESOLVERS, setup))
    enter = ["unshare", "--mount", "--net", "sh", "-c"]
    if subprocess.run(enter + [prepare], check=False).returncode != 0:
        _report_skipped(case, "no rights to make namespaces")
        return 0
    return subprocess.run(enter + ["%s && exec '%s'" % (prepare, os.path.abspath(sys.argv[0]))],
                          check=False, env=dict(os.environ, **{_INSIDE: "1"})).returncode

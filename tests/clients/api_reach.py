"""Finds the calls and fields of the data API that a library neither reaches nor excuses [L-24].

A call or a field of a request is reached if a node has received it. A field that only responses
have is reached if the library's code names it. That is weaker: fields with one name count together.
"""

import fnmatch
import re

from tests.clients.languages import ROOT
from tests.harness.callers import PROTOS, RPCS

_SERVICES = ("Kv", "Txn", "Change", "Lease", "Lock", "Log", "Object", "Timeseries", "Collection")
_CPP = ("*.cc", "*.h", "internal/*.cc", "recipes/*.cc", "streams/*.cc")
_SOURCES = dict(python=["python/src/**/*.py"], go=["go/*.go"], java=["java/src/main/**/*.java"],
                node=["node/src/*.js"], ruby=["ruby/lib/**/*.rb"], c=["c/src/*", *_CPP], cpp=_CPP)
_COMMENTS = re.compile(r'""".*?"""|(?<!\S)(/\*.*?\*/|(//|# )[^\n]*)', re.S)
_RESPONSES = "responses "


def _short(full_name):
    return full_name.removeprefix("rasputin.").replace(".v1.", ".")


def _inner(field):
    """Returns the type of a field whose own fields count."""
    inner = field.message_type
    is_plain = inner is None or inner.GetOptions().map_entry
    # The scenarios of [L-5] and [L-6] cover the detail of an error.
    return None if is_plain or inner.name == "ErrorDetail" else inner


def _fields(message, enters=lambda field: True):
    for field in message.fields:
        yield field
        if _inner(field) and enters(field):
            yield from _fields(_inner(field), enters)


def _set_fields(message):
    for field, value in message.ListFields():
        yield field.full_name
        if _inner(field):
            for part in value if field.label == field.LABEL_REPEATED else [value]:
                yield from _set_fields(part)


def _methods():
    """Yields each call's name at a proxy, its name in an excuse, its request and its response."""
    for name, rpc in RPCS.items():
        if name.partition("Service/")[0] in _SERVICES:
            yield (name.replace("Service/", "/"), _short(f"{rpc.service}.{rpc.method.name}"),
                   *(PROTOS.message(one[1:]).DESCRIPTOR
                     for one in (rpc.method.input_type, rpc.method.output_type)))


def words_of(language):
    """Returns the identifiers of a library, in lower case and without underscores."""
    files = [file for pattern in _SOURCES[language] for file in (ROOT / "client").glob(pattern)]
    code = " ".join(_COMMENTS.sub("", file.read_text()) for file in files
                    if not file.stem.endswith("_test"))
    return set(re.findall(r"\w+", code.lower().replace("_", "")))


def _unreached(calls, words):
    called = {call.name for call in calls}
    sent = {name for call in calls for request in call.requests for name in _set_fields(request)}
    of_requests = {field.full_name for _, _, request, _ in _methods() for field in _fields(request)}

    def is_named(field):
        return any(before + field.name.replace("_", "") + after in words
                   for before in ("", "get", "mutable") for after in ("", "list", "map", "value"))

    for name, excusable, request, response in _methods():
        if name not in called:
            yield excusable
            continue
        for field in _fields(request, lambda field: field.full_name in sent):
            if field.full_name not in sent:
                yield _short(field.full_name)
        for field in _fields(response, is_named):
            if field.full_name not in of_requests and not is_named(field):
                yield _RESPONSES + _short(field.full_name)


def _excuses(folder):
    file = ROOT / "tests/clients" / folder / "excused.txt"
    for line in re.sub(r"\n +", " ", file.read_text() if file.exists() else "").splitlines():
        if line and not line.startswith("#"):
            pattern, _, reason = line.partition(":")
            assert reason.strip(), f"{file} gives no reason for {pattern}"
            yield _RESPONSES + "*" if pattern == _RESPONSES.strip() else pattern


def _covers(pattern, name):
    return any(fnmatch.fnmatchcase(one, pattern) for one in (name, name.removeprefix(_RESPONSES)))


def complaints(language, calls, words):
    """Returns what is neither reached nor excused, and each excuse that excuses nothing."""
    unreached = set(_unreached(calls, words))
    shared, own = list(_excuses("")), list(_excuses(language))
    known = {name for _, call, *messages in _methods() for message in messages
             for name in (call, *(_short(field.full_name) for field in _fields(message)))}
    needless = [f"the excuse {one} is needless"
                for some, names in ((shared, known), (own, unreached))
                for one in some if not any(_covers(one, name) for name in names)]
    return needless + sorted(name for name in unreached
                             if not any(_covers(one, name) for one in shared + own))

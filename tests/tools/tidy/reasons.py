"""Finds code that branches on the words of a message, instead of on an `api::Reason`.

It knows a message by the name of its variable or method. The functions are pure.
"""

import re

import cpp_text
from source_file import Finding, SourceFile

# Only these files may read a message, for the reasons above them.
BOUNDARIES = (
    # It has the frozen phrases of our own releases.
    "api/text/reason.h",
    # A stored verdict names the damaged place.
    "server/node/recovery/store_verifier.cc",
    # RocksDB, the system, OpenSSL, gRPC and the JSON parser tell some failures only in words.
    "kv/engine/rocks_",
    "server/net/peer/outbound_stream.cc",
    "server/status/inspection/survey.h",
    "client/status.cc",
    "client/cli/commands/keys/json_rows.cc",
    # The API of etcd prescribes the texts of its errors.
    "server/front/services/etcd/link/etcd_errors.cc",
    "server/net/gateway/gateway_route.cc",
    "client/cli/etcd/etcd_link.cc",
)

_TEST_CODE = re.compile(r"^tests/|/testing/|_test\.cc$")
_MESSAGE = r"(?:message|failure|reason|refusal|verdict|damage|note|not_ready|why)_?(?:\(\))?"
_BRANCH = re.compile(
    r"absl::(?:StrContains|StartsWith|EndsWith|ConsumePrefix|ConsumeSuffix)\w*\("
    rf"[^,;]*(?:{_MESSAGE}|ToString\(\)),"
    rf"|{_MESSAGE}\.(?:starts_with|ends_with|contains)\("
    rf"|{_MESSAGE}\.r?find\(\"\"\)\s*[!=]="
    r"|message(?:\(\))?\s*[!=]=\s*(?:\"|(?:\w+::)*k[A-Z])")
_ADVICE = "do not branch on the words of a message: give it a reason in api/text/reason.h"


def check_reasons(source: SourceFile) -> list[Finding]:
    is_product = source.path.endswith((".cc", ".h")) and not _TEST_CODE.search(source.path)
    if not is_product or source.path.startswith(BOUNDARIES):
        return []
    code = cpp_text.without_comments(source.text)
    return [source.finding(code.count("\n", 0, found.start()) + 1, "reason", _ADVICE)
            for found in _BRANCH.finditer(code)]

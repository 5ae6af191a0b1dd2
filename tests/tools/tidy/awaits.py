"""Finds the statements with co_await that g++ 12 compiles wrongly.

server/front/tasks/README.md describes the fault. The functions are pure.
"""

import itertools
import re

import cpp_text
from source_file import Finding, SourceFile

_CONDITION_END = re.compile(r"\)\s*[\w{]")
_ADVICE = "g++ 12 miscompiles braces, lambdas and ?: beside co_await: put them into a variable"
_LOOP_ADVICE = ("g++ 12 lets `continue` skip a co_await in the condition of `do` or the head of "
                "`for`: await in the loop's body")


def _is_plain_before(code: str, position: int) -> bool:
    start = max(code.rfind(sign, 0, position) for sign in ";{}") + 1
    return not re.search(r"^[,).]|\?", code[start:position])


def _is_plain_behind(code: str, position: int) -> bool:
    depth = 0
    for index in range(position, len(code)):
        if code[index] in "{}?":
            return False
        depth += {"(": 1, ")": -1}.get(code[index], 0)
        if code[index] == ";" or (depth < 0 and _CONDITION_END.match(code, index)):
            break
    return True


def _is_in_loop_head(code: str, position: int) -> bool:
    for head in re.finditer(r"\} while \(|\bfor \(", code[:position]):
        inside = code[head.end():position]
        depths = itertools.accumulate({"(": 1, ")": -1}.get(sign, 0) for sign in inside)
        if all(depth >= 0 for depth in depths):
            return True
    return False


def check_awaits(source: SourceFile) -> list[Finding]:
    if not source.path.endswith((".cc", ".h")) or "co_await" not in source.text:
        return []
    code = cpp_text.without_comments(source.text)
    positions = [found.start() for found in re.finditer(r"(?<!operator )\bco_await\b", code)]
    findings = []
    for position in positions:
        line = code.count("\n", 0, position) + 1
        if not (_is_plain_before(code, position) and _is_plain_behind(code, position)):
            findings.append(source.finding(line, "await", _ADVICE))
        elif _is_in_loop_head(code, position):
            findings.append(source.finding(line, "await", _LOOP_ADVICE))
    return findings

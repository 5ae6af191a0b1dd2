"""Lists what a C++ file declares directly in a namespace.

It relies on the layout of clang-format, where exactly those declarations begin in the first column.
The functions are pure.
"""

import re
from typing import Iterator, NamedTuple, Optional

import cpp_text


class Declaration(NamedTuple):
    name: str
    kind: str  # It is "type", "alias", "function", "variable" or "test suite".
    detail: str  # It is what an alias stands for, or the types of a function's parameters.
    namespace: str  # Each of its parts ends with "::".
    is_local: bool  # It lies in an unnamed namespace, or is static.
    is_merged: bool  # It is a definition of which the linker keeps any one, and says nothing.
    line: int


_START = re.compile(r"^(?:[A-Za-z_\[][^;{}]*[;{]|\}namespace)", re.MULTILINE)
_NAMESPACE_END = re.compile(r"^\}  // namespace.*", re.MULTILINE)
_DECORATION = re.compile(r"\[\[.*?\]\]|\b(?:alignas|decltype)\([^()]*\)|__attribute__\(\(.*?\)\)"
                         r"|\bABSL_\w+ |\brequires\b.*?(?=\b(?:class|struct) )")
_INLINE = re.compile(r"\b(?:inline|template|constexpr)\b")
_ARGUMENTS = re.compile(r"<[^<>]*>")
_TYPE = re.compile(r"(?:class|struct|union|enum class|enum) ([\w:]+)(?: final)?(?: : .*)? \{")
_ALIAS = re.compile(r"(?:using|namespace) (\w+) = (.*);")
_USING = re.compile(r"using ([\w:]*::(\w+));")
_VALUE = re.compile(r"(?!class |struct |enum |using |typedef |.*operator)"
                    r"(?:[\w:*&]+ )+(\w+)(\(|[\[{;]| =)")


def _target(text: str) -> str:
    return re.sub(r"^(::)?(rasputin::)?", "", text)


def _parameters(head: str, name: str) -> str:
    listed = head.partition(name + "(")[2].rpartition(")")[0]
    return re.sub(r" \w+( = [^,]*)?(?=,|$)", "", listed.strip())


def _read(head: str) -> Optional[tuple[str, str, str]]:
    """Returns name, kind and detail of the declaration that begins with `head`."""
    if found := _ALIAS.fullmatch(head):
        return found[1], "alias", _target(found[2])
    if found := _USING.fullmatch(head):
        return found[2], "alias", _target(found[1])
    if found := re.match(r"(TEST(?:_[FP])?)\( ?(\w+),", head):
        return found[2], "test suite", found[1]
    if re.match(r"template <.*?> (?:struct|class) \w+<|template <>", head):
        return None  # A specialisation declares no name.
    if found := re.search(r"(?<!:)\b(operator[^\w (]+)\(", head):
        parameters = _parameters(head, found[1])
        return f"{found[1]}({parameters})", "function", parameters
    plain, count = _DECORATION.sub("", head), 1
    while count:
        plain, count = _ARGUMENTS.subn("", plain)
    plain = " ".join(plain.removeprefix("template ").split())
    if found := _TYPE.fullmatch(plain):
        return found[1], "type", ""
    if found := _VALUE.match(plain):
        if found[2] == "(":
            return found[1], "function", _parameters(head, found[1])
        return found[1], "variable", ""
    return None


def declarations(text: str) -> Iterator[Declaration]:
    """Yields the declarations, but for types that are only announced."""
    code = cpp_text.without_preprocessor(
        cpp_text.without_comments(_NAMESPACE_END.sub("}namespace", text))).replace("= {}", "= 0")
    scopes: list[str] = []
    for start in _START.finditer(code):
        head = " ".join(start[0].split())
        if head == "}namespace":
            del scopes[-1:]
        elif opened := re.fullmatch(r"(?:inline )?namespace ([\w:]*) ?\{", head):
            if not re.match(r"\n?[^\n]*\n\}\n|\}", code[start.end():start.end() + 200]):
                scopes.append(opened[1])  # A namespace of one line ends without a comment.
        elif found := _read(head):
            defined = head.endswith("{") or found[1] == "variable"
            merged = found[1] == "type" or (defined and bool(_INLINE.search(head)))
            yield Declaration(*found, "".join(scope + "::" for scope in scopes if scope),
                              "" in scopes or head.startswith("static "), merged,
                              code.count("\n", 0, start.start()) + 1)

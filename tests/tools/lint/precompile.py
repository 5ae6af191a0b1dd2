"""Precompiles a header without the bodies of its functions: precompile.py OUTPUT HEADER FLAG...

Only libclang can skip the bodies. It keeps those that the compiler needs, of constexpr functions
and of functions whose type is deduced. This is a program, so that its memory is freed at its end.
"""

import ctypes
import os
import sys

import pinned

# These are CXTranslationUnit_Incomplete, _ForSerialization and _SkipFunctionBodies.
_OPTIONS = 0x02 | 0x10 | 0x40


def main(output: str, header: str, *flags: str) -> int:
    clang = ctypes.CDLL(pinned.path("libclang.so"))
    clang.clang_createIndex.restype = clang.clang_parseTranslationUnit.restype = ctypes.c_void_p
    words = (ctypes.c_char_p * len(flags))(*map(os.fsencode, flags))
    index = ctypes.c_void_p(clang.clang_createIndex(0, 1))
    unit = ctypes.c_void_p(clang.clang_parseTranslationUnit(
        index, os.fsencode(header), words, len(words), None, 0, _OPTIONS))
    if not unit or clang.clang_getNumDiagnostics(unit):
        return 1
    return int(clang.clang_saveTranslationUnit(unit, os.fsencode(output), 0))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))

"""Compiles the sources of a driver quickly: as one translation unit, and without optimisation."""

load("//third_party/cc:defs.bzl", "cc_library")

# GCC takes each included source for a header, whose classes must not use local types. The first
# option lets clang ignore the second.
_JOINED = [
    "-Wno-unknown-warning-option",
    "-Wno-subobject-linkage",
]

def joined_library(name, srcs, copts = [], **kwargs):
    """A library of `srcs`, which has the sources and their headers."""
    native.genrule(
        name = name + "_unit",
        testonly = True,
        srcs = srcs,
        outs = [name + "_unit.cc"],
        cmd = "printf '#include \"%s\"\\n' $(SRCS) | grep '[.]cc\"' >$@",
    )
    cc_library(
        name = name,
        testonly = True,
        srcs = [name + "_unit.cc"],
        copts = _JOINED + copts,
        optimised = False,
        precompiled = False,
        textual_hdrs = srcs,
        **kwargs
    )

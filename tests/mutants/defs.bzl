"""Rules that link a program with patched copies of the sources, which contain the mutants.

An aspect visits the program and its libraries. It compiles a copy of each source that has a patch
or may include a patched header. All other object files come from the ordinary build, and all
programs share the copies. README.md explains the limits of patching a header.
"""

load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")
load("//third_party/cc:defs.bzl", "cc_binary", "cc_test")
load("//third_party/cc:unit.bzl", "UnitInfo", "join_sources")

_PATCH_PATH = "tests/mutants/patches/%s.patch"
_LIBRARIES = ("cc_library", "hot_first")

_PatchedInfo = provider(
    doc = "The result of patching a target and everything that it depends on.",
    fields = {
        "patched_headers": "A depset of the original headers that have a patch.",
        "untouched_files": "A depset of the sources and headers that see no patched header.",
        "replacements": "A depset of the LinkerInputs that replace the libraries of their owners.",
        "original_inputs": "A depset of the ordinary LinkerInputs of the dependencies.",
    },
)

def _toolchain_arguments(ctx):
    toolchain = find_cpp_toolchain(ctx)
    return {
        "actions": ctx.actions,
        "cc_toolchain": toolchain,
        "feature_configuration": cc_common.configure_features(
            ctx = ctx,
            cc_toolchain = toolchain,
            requested_features = ctx.features,
            # The copies belong to no module. The ordinary build checks the originals.
            unsupported_features = ctx.disabled_features + ["layering_check", "module_maps"],
        ),
    }

def _copy_and_patch(ctx, originals, patches):
    folder = "_mutated/%s/" % ctx.label.name
    copies = [ctx.actions.declare_file(folder + file.path) for file in originals]
    ctx.actions.run(
        executable = ctx.file._build_step,
        arguments = ["copy", copies[0].path[:-len(originals[0].path)]] +
                    [file.path for file in originals],
        inputs = originals + [patches[file] for file in originals if file in patches],
        tools = ctx.files._build_step_modules,
        outputs = copies,
        mnemonic = "ApplyMutantPatches",
        use_default_shell_env = True,
    )
    return dict(zip(originals, copies))

def _units(ctx):
    """Maps each joined translation unit of the visited target to its sources."""
    return {
        src.files.to_list()[0]: src[UnitInfo].sources
        for src in getattr(ctx.rule.attr, "srcs", [])
        if UnitInfo in src
    }

def _compile(target, ctx, copies):
    headers = [copy for copy in copies.values() if copy.extension == "h"]
    own = [copy for file, copy in copies.items() if file in ctx.rule.files.srcs]
    srcs = [copy for copy in own if copy not in headers]
    for unit, sources in _units(ctx).items():
        if any([file in copies for file in sources]):
            srcs.append(ctx.actions.declare_file("_mutated/" + unit.basename))
            join_sources(ctx, [copies.get(file, file) for file in sources], srcs[-1])
    included = depset(headers + [ctx.file._switch])
    _, outputs = cc_common.compile(
        name = ctx.label.name + ".mutated",
        srcs = srcs,
        compilation_contexts = [
            target[CcInfo].compilation_context,
            cc_common.create_compilation_context(headers = included),
        ],
        user_compile_flags = ctx.rule.attr.copts,
        local_defines = ctx.rule.attr.local_defines,
        **_toolchain_arguments(ctx)
    )
    return outputs.objects or outputs.pic_objects

def _stem(file):
    return file.basename.split(".")[0]

def _replacement(target, ctx, new_objects):
    """Returns a LinkerInput with the target's objects, where `new_objects` replace the old ones."""
    replaced = [_stem(file) for file in new_objects]
    originals = target[OutputGroupInfo].compilation_outputs.to_list()
    kept = [file for file in originals if _stem(file) not in replaced]
    if len(kept) + len(new_objects) != len(originals):
        fail("%s cannot be patched: give its sources distinct file names" % target.label)
    objects = depset(kept + new_objects)
    arguments = _toolchain_arguments(ctx)

    # No symbol refers to the cases of a test, so the program's own objects must all be linked.
    alwayslink = ctx.rule.kind != "cc_library" or ctx.rule.attr.alwayslink
    _, archived = cc_common.create_linking_context_from_compilation_outputs(
        name = ctx.label.name + ".mutated",
        compilation_outputs = cc_common.create_compilation_outputs(
            objects = objects,
            pic_objects = objects,
        ),
        alwayslink = alwayslink,
        disallow_dynamic_library = True,
        **arguments
    )

    # Bazel 4 drops `alwayslink` from the library that the call above returns.
    library = cc_common.create_library_to_link(
        static_library = archived.library_to_link.static_library,
        pic_static_library = archived.library_to_link.pic_static_library,
        alwayslink = alwayslink,
        **arguments
    )
    return cc_common.create_linker_input(
        owner = target.label,
        libraries = depset([library]),
        user_link_flags = depset(ctx.rule.attr.linkopts),
    )

def _patch_aspect_impl(target, ctx):
    is_program = ctx.rule.kind in ("cc_binary", "cc_test")
    if target.label.workspace_name or not (is_program or ctx.rule.kind in _LIBRARIES):
        return []
    deps = [dep[_PatchedInfo] for dep in ctx.rule.attr.deps if _PatchedInfo in dep]
    listed = getattr(ctx.rule.files, "srcs", []) + getattr(ctx.rule.files, "hdrs", [])
    joined = [file for sources in _units(ctx).values() for file in sources]
    files = [file for file in listed + joined if file.is_source]
    by_path = {patch.path: patch for patch in ctx.files._patches}
    patched = [file for file in files if _PATCH_PATH % file.path in by_path]
    own_headers = [file for file in patched if file.extension == "h"]
    all_headers = depset(own_headers, transitive = [dep.patched_headers for dep in deps])

    sources, headers = [file for file in patched if file not in own_headers], []
    folders = tuple([file.dirname + "/" for file in all_headers.to_list()])
    near = [file for file in files if file.extension == "cc" and file.path.startswith(folders)]
    if ctx.rule.kind == "cc_library" and near:
        sources = depset(near + sources).to_list()
        headers = all_headers.to_list()

    objects = []
    if sources:
        patches = {file: by_path[_PATCH_PATH % file.path] for file in patched + headers}
        objects = _compile(target, ctx, _copy_and_patch(ctx, sources + headers, patches))
    needs_library = objects or is_program
    return [_PatchedInfo(
        patched_headers = all_headers,
        untouched_files = depset(
            # Only the copies that are made together with the headers include the patched ones.
            [file for file in files if file not in own_headers + (sources if headers else [])],
            transitive = [dep.untouched_files for dep in deps],
        ),
        replacements = depset(
            [_replacement(target, ctx, objects)] if needs_library else [],
            transitive = [dep.replacements for dep in deps],
        ),
        original_inputs = cc_common.merge_cc_infos(
            cc_infos = [dep[CcInfo] for dep in ctx.rule.attr.deps],
        ).linking_context.linker_inputs,
    )]

_BUILD_STEP_ATTRS = {
    "_build_step": attr.label(default = "//tests/mutants:build_step.py", allow_single_file = True),
    "_build_step_modules": attr.label(
        default = "//tests/mutants:unified_diff.py",
        allow_files = True,
    ),
}

_patch_aspect = aspect(
    implementation = _patch_aspect_impl,
    attr_aspects = ["deps"],
    attrs = dict(
        _BUILD_STEP_ATTRS,
        _cc_toolchain = attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
        _patches = attr.label(default = "//tests/mutants:patch_files"),
        _switch = attr.label(default = "//tests/mutants:switch.h", allow_single_file = True),
    ),
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
)

def _check_includes(ctx, info):
    """Returns a file that can be built only if nothing includes a patched header's original."""
    stamp = ctx.actions.declare_file(ctx.label.name + ".checked")
    arguments = ctx.actions.args()
    arguments.add("check-includes", stamp)
    arguments.add_all("--headers", info.patched_headers)
    arguments.add_all("--files", info.untouched_files)
    ctx.actions.run(
        executable = ctx.file._build_step,
        arguments = [arguments],
        inputs = info.untouched_files,
        tools = ctx.files._build_step_modules,
        outputs = [stamp],
        mnemonic = "CheckMutantIncludes",
        use_default_shell_env = True,
    )
    return stamp

def _patched_objects_impl(ctx):
    info = ctx.attr.program[_PatchedInfo]
    replacements = {input.owner: input for input in info.replacements.to_list()}
    inputs = [replacements[ctx.attr.program.label]]
    inputs += [replacements.get(input.owner, input) for input in info.original_inputs.to_list()]
    inputs.append(cc_common.create_linker_input(
        owner = ctx.label,
        additional_inputs = depset([_check_includes(ctx, info)]),
    ))
    return [CcInfo(linking_context = cc_common.create_linking_context(
        linker_inputs = depset(inputs, order = "topological"),
    ))]

_patched_objects = rule(
    implementation = _patched_objects_impl,
    doc = "Everything that `program` links, with the patched objects in place of the originals.",
    attrs = dict(
        _BUILD_STEP_ATTRS,
        program = attr.label(mandatory = True, aspects = [_patch_aspect]),
    ),
)

def _link(link_rule, name, program = None, srcs = [], deps = [], **kwargs):
    if bool(program) == bool(srcs):
        fail("%s: pass either `program`, or `srcs` and `deps`" % name)
    hidden = {"tags": ["manual"], "testonly": True, "visibility": ["//visibility:private"]}
    if srcs:
        program = name + ".unpatched"
        cc_binary(name = program, srcs = srcs, deps = deps, **hidden)
    _patched_objects(name = name + ".objects", program = program, **hidden)
    link_rule(
        name = name,
        testonly = True,
        linkstatic = True,
        deps = [name + ".objects", "//tests/mutants:startup"],
        **kwargs
    )

def mutants_binary(name, **kwargs):
    """A cc_binary that is linked with the patched sources.

    Args:
      name: the name of the binary.
      **kwargs: either `program`, a cc_binary or cc_test to link again, or `srcs` and `deps`. All
        other arguments go to cc_binary. The `data` of `program` is not taken over.
    """
    _link(cc_binary, name, **kwargs)

def mutants_test(name, **kwargs):
    """A cc_test that is linked with the patched sources. It takes mutants_binary's arguments."""
    _link(cc_test, name, **kwargs)

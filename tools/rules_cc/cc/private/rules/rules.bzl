"""As much of cc_library, cc_binary and cc_test as the project uses, for Bazel 9, which has no C++ rules built in.

They link statically, and ignore --per_file_copt and --custom_malloc. A changed header recompiles every target that depends on it.
"""

load("//cc/common:cc_info.bzl", "CcInfo")
load("//cc/private/toolchain:flags.bzl", "LINK_FLAGS")
load(":toolchain.bzl", "CcToolchainInfo")

def _expand(ctx, options):
    return [ctx.expand_make_variables("options", ctx.expand_location(option, ctx.attr.deps), {}) for option in options]

def _with_extension(files, *extensions):
    return [file for file in files if file.extension in extensions]

def _dependencies(ctx):
    return [dep[CcInfo] for dep in ctx.attr.deps if CcInfo in dep]

def _compile(ctx, headers):
    """Returns the objects, and the headers and macros that dependent targets get."""
    toolchain = ctx.attr._toolchain[CcToolchainInfo]
    sources = _with_extension(ctx.files.srcs, "cc", "cpp")
    contexts = [dep.compilation_context for dep in _dependencies(ctx)]
    context = struct(
        headers = depset(headers + _with_extension(ctx.files.srcs, "h", "hpp", "inc"), transitive = [c.headers for c in contexts]),
        defines = depset(ctx.attr.defines, transitive = [c.defines for c in contexts]),
    )
    options = toolchain.flags + ["-D" + macro for macro in context.defines.to_list() + ctx.attr.local_defines]
    options += ["-iquote", ".", "-iquote", ctx.bin_dir.path]
    options += ctx.fragments.cpp.copts + ctx.fragments.cpp.cxxopts + _expand(ctx, ctx.attr.copts)
    objects = []
    for source in sources:
        objects.append(ctx.actions.declare_file("_objs/%s/%s.o" % (ctx.label.name, source.short_path)))
        ctx.actions.run(
            executable = toolchain.compiler,
            arguments = options + ["-c", source.path, "-o", objects[-1].path],
            inputs = depset([source], transitive = [context.headers]),
            outputs = [objects[-1]],
            use_default_shell_env = True,
            mnemonic = "CppCompile",
            progress_message = "Compiling " + source.short_path,
        )
    return objects, context

def _link_inputs(ctx, archives):
    """Each library precedes those that it needs."""
    scripts = _with_extension(ctx.files.deps, "lds")
    own = struct(label = ctx.label, archives = tuple(archives), scripts = tuple(scripts), options = tuple(_expand(ctx, ctx.attr.linkopts)))
    inherited = [dep.link_inputs for dep in _dependencies(ctx) if hasattr(dep, "link_inputs")]
    return depset([own], transitive = inherited, order = "topological")

def _runfiles(ctx):
    return ctx.runfiles(ctx.files.data).merge_all([target[DefaultInfo].default_runfiles for target in ctx.attr.data + ctx.attr.deps])

def _library(ctx):
    objects, context = _compile(ctx, ctx.files.hdrs + ctx.files.textual_hdrs)
    archives = []
    if objects:
        archives.append(ctx.actions.declare_file("lib%s.%s" % (ctx.label.name, "lo" if ctx.attr.alwayslink else "a")))
        ctx.actions.run(
            executable = "/usr/bin/ar",
            arguments = ["rcsD"] + [file.path for file in archives + objects],
            inputs = objects,
            outputs = archives,
            mnemonic = "CppArchive",
        )
    return [
        DefaultInfo(files = depset(archives), runfiles = _runfiles(ctx)),
        CcInfo(compilation_context = context, link_inputs = _link_inputs(ctx, archives)),
    ]

def _program(ctx):
    objects, _ = _compile(ctx, [])
    libraries = _link_inputs(ctx, _with_extension(ctx.files.srcs, "lo")).to_list()
    archives = [archive for library in libraries for archive in library.archives]
    program = ctx.actions.declare_file(ctx.label.name)
    arguments = ["-o", program.path] + LINK_FLAGS + [file.path for file in objects]
    for archive in archives:
        arguments += ["-Wl,--whole-archive", archive.path, "-Wl,--no-whole-archive"] if archive.extension == "lo" else [archive.path]
    ctx.actions.run(
        executable = ctx.attr._toolchain[CcToolchainInfo].compiler,
        arguments = arguments + [option for library in libraries for option in library.options] + ctx.fragments.cpp.linkopts + ["-lstdc++", "-lm"],
        inputs = objects + archives + [script for library in libraries for script in library.scripts],
        outputs = [program],
        use_default_shell_env = True,
        mnemonic = "CppLink",
        progress_message = "Linking " + program.short_path,
    )
    return [DefaultInfo(executable = program, runfiles = _runfiles(ctx)), RunEnvironmentInfo(ctx.attr.env)]

_COMMON = {
    "srcs": attr.label_list(allow_files = True),
    "deps": attr.label_list(allow_files = True),  # libraries and linker scripts
    "data": attr.label_list(allow_files = True),
    "copts": attr.string_list(),
    "defines": attr.string_list(),
    "local_defines": attr.string_list(),
    "linkopts": attr.string_list(),
    "linkstatic": attr.bool(),
    "_toolchain": attr.label(default = ":system"),
}
_LIBRARY = _COMMON | {"hdrs": attr.label_list(allow_files = True), "textual_hdrs": attr.label_list(allow_files = True), "alwayslink": attr.bool()}
_PROGRAM = _COMMON | {"env": attr.string_dict()}

cc_library = rule(implementation = _library, attrs = _LIBRARY, fragments = ["cpp"])
cc_binary = rule(implementation = _program, attrs = _PROGRAM, fragments = ["cpp"], executable = True)
cc_test = rule(implementation = _program, attrs = _PROGRAM, fragments = ["cpp"], test = True)

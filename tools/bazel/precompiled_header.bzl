"""precompiled_header(name, headers, copts): third-party headers, parsed once for all compilations.

A target uses it by depending on it and passing `-include $(GENDIR)/PACKAGE/NAME.hpp`. GCC and Clang both look for
NAME.hpp.gch first. The header is compiled with the toolchain and the options of the current configuration.
"""

# Protobuf adds members to its map fields when it sees the thread sanitizer, but they must keep the layout of Debian's library.
_PROTOBUF_LAYOUT = """#include <memory>
#undef __SANITIZE_THREAD__
#include <google/protobuf/map_field.h>
#define __SANITIZE_THREAD__ 1
"""

def _include(name):
    line = "#include <%s>\n" % name

    # GCC forgets the diagnostic pragmas of a precompiled header, and Debian 13's hash tables need theirs.
    return "#ifdef __clang__\n%s#endif\n" % line if "flat_hash" in name else line

def _precompiled_header(ctx):
    toolchain = ctx.attr._cc_toolchain[cc_common.CcToolchainInfo]
    features = cc_common.configure_features(
        ctx = ctx,
        cc_toolchain = toolchain,
        requested_features = ctx.features,
        unsupported_features = ctx.disabled_features,
    )
    compiler = cc_common.get_tool_for_action(feature_configuration = features, action_name = "c++-compile")
    flags = cc_common.get_memory_inefficient_command_line(
        feature_configuration = features,
        action_name = "c++-compile",
        variables = cc_common.create_compile_variables(
            cc_toolchain = toolchain,
            feature_configuration = features,
            user_compile_flags = ctx.fragments.cpp.copts + ctx.fragments.cpp.cxxopts + ctx.attr.copts,
        ),
    )
    header = ctx.actions.declare_file(ctx.label.name + ".hpp")
    compiled = ctx.actions.declare_file(ctx.label.name + ".hpp.gch")
    prelude = _PROTOBUF_LAYOUT if "-fsanitize=thread" in flags else ""
    text = prelude + "".join([_include(name) for name in ctx.attr.headers])
    ctx.actions.write(header, text)

    # Clang records the path and the time of its input file, which would tie the result to one checkout.
    source = [header.path]
    if "clang" in compiler:
        source = ["-fpch-instantiate-templates", "-Xclang", "-fno-pch-timestamp", "/usr/include/stdc-predef.h"]
        source += [word for name in ctx.attr.headers for word in ("-include", name)]
    ctx.actions.run(
        executable = compiler,
        arguments = flags + ["-x", "c++-header"] + source + ["-o", compiled.path],
        inputs = depset([header], transitive = [toolchain.all_files]),
        outputs = [compiled],
        use_default_shell_env = True,
        mnemonic = "CppPrecompile",
        progress_message = "Precompiling " + header.short_path,
    )
    files = depset([header, compiled])

    # GCC omits a precompiled header from the dependency file. This macro makes Bazel recompile its users when it changes.
    version = "DUNLIN_PCH_%s=%d" % (ctx.label.name.upper(), hash(text + str(ctx.attr.copts)))
    context = cc_common.create_compilation_context(headers = files, defines = depset([version]))
    return [DefaultInfo(files = files), CcInfo(compilation_context = context)]

precompiled_header = rule(
    implementation = _precompiled_header,
    attrs = {
        "headers": attr.string_list(),
        "copts": attr.string_list(),
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
)

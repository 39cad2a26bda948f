# Bazel 8 looks for these targets in this package.
load("@system_compiler//:path.bzl", "COMPILER")
load(":toolchain.bzl", "toolchain_config")

package(default_visibility = ["//visibility:public"])

toolchain_config(
    name = "config",
    compiler = COMPILER,
)

filegroup(name = "empty")

cc_toolchain(
    name = "tools",
    all_files = ":empty",
    compiler_files = ":empty",
    dwp_files = ":empty",
    linker_files = ":empty",
    objcopy_files = ":empty",
    strip_files = ":empty",
    toolchain_config = ":config",
)

toolchain(
    name = "toolchain",
    toolchain = ":tools",
    toolchain_type = "@bazel_tools//tools/cpp:toolchain_type",
)

# Programs that every cc_toolchain depends on. A static build never runs them.
[genrule(
    name = name,
    outs = [name + ".sh"],
    cmd = "echo 'exit 1' >$@",
    executable = True,
) for name in ("grep-includes", "interface_library_builder", "link_dynamic_library")]

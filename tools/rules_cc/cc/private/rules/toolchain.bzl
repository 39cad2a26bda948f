"""The system's compiler as a toolchain for Bazel 9."""

load("@system_compiler//:path.bzl", "COMPILER")
load("//cc/private/toolchain:flags.bzl", "compile_flags")

CcToolchainInfo = provider(fields = ["compiler", "flags", "all_files"])

def _system_toolchain(ctx):
    return [CcToolchainInfo(compiler = COMPILER, flags = compile_flags(ctx), all_files = depset()), platform_common.ToolchainInfo()]

system_toolchain = rule(implementation = _system_toolchain)

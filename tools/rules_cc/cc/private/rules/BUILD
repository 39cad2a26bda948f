load(":toolchain.bzl", "system_toolchain")

package(default_visibility = ["//visibility:public"])

system_toolchain(name = "system")

toolchain(
    name = "toolchain",
    toolchain = ":system",
    toolchain_type = "@bazel_tools//tools/cpp:toolchain_type",
)

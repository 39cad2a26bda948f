"""As much of cc_common as tools/bazel/precompiled_header.bzl uses, for Bazel 9. The toolchain serves as the feature configuration."""

load("//cc/private/rules:toolchain.bzl", "CcToolchainInfo")

cc_common = struct(
    CcToolchainInfo = CcToolchainInfo,
    configure_features = lambda cc_toolchain, **_: cc_toolchain,
    get_tool_for_action = lambda feature_configuration, **_: feature_configuration.compiler,
    create_compile_variables = lambda user_compile_flags, **_: user_compile_flags,
    get_memory_inefficient_command_line = lambda feature_configuration, variables, **_: feature_configuration.flags + variables,
    create_compilation_context = lambda headers, defines: struct(headers = headers, defines = defines),
)

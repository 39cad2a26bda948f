"""The C++ toolchain in use, as a target."""

def current_toolchain(name):
    if hasattr(cc_common, "create_cc_toolchain_config_info"):  # before Bazel 9
        native.cc_toolchain_alias(name = name)
    else:
        native.alias(name = name, actual = "//cc/private/rules:system")

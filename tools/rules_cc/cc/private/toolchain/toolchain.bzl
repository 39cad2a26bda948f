"""The system's compiler as a toolchain for Bazel 8."""

load(":flags.bzl", "LINK_FLAGS", "compile_flags")

def _find_compiler(ctx):
    name = ctx.os.environ.get("CC", "gcc")
    path = name if name.startswith("/") else ctx.which(name)
    if not path:
        fail("the compiler %s is not installed; see tools/setup.sh" % name)
    ctx.file("BUILD")
    ctx.file("path.bzl", "COMPILER = %r\n" % str(path))

find_compiler = repository_rule(implementation = _find_compiler, environ = ["CC"])

def _flags(flags, for_each = None):
    unused = {"expand_if_" + condition: None for condition in ("not_available", "true", "false", "equal")}
    return struct(type_name = "flag_group", flags = flags, flag_groups = [], iterate_over = for_each, expand_if_available = for_each, **unused)

def _feature(name, actions = [], groups = []):
    sets = [struct(type_name = "flag_set", actions = actions, flag_groups = groups, with_features = [])] if actions else []
    return struct(type_name = "feature", name = name, enabled = True, flag_sets = sets, env_sets = [], requires = [], implies = [], provides = [])

def _toolchain_config(ctx):
    tools = {name: "/usr/bin/" + name for name in ("ar", "cpp", "ld", "nm", "objdump", "strip")}
    tools["gcc"] = ctx.attr.compiler
    return cc_common.create_cc_toolchain_config_info(
        ctx = ctx,
        toolchain_identifier = "system",
        target_system_name = "local",
        target_cpu = "local",
        target_libc = "local",
        compiler = "clang" if "clang" in ctx.attr.compiler else "gcc",
        cxx_builtin_include_directories = ["/"],  # the compiler may be anywhere
        tool_paths = [struct(type_name = "tool_path", name = name, path = path) for name, path in tools.items()],
        features = [
            _feature("default_compile_flags", ["c-compile", "c++-compile"], [_flags(compile_flags(ctx))]),
            _feature("user_link_flags", ["c++-link-executable", "c++-link-dynamic-library"], [
                _flags(LINK_FLAGS),
                _flags(["%{user_link_flags}"], for_each = "user_link_flags"),
                _flags(["-lstdc++", "-lm"]),
            ]),
            _feature("supports_start_end_lib"),
        ],
    )

toolchain_config = rule(implementation = _toolchain_config, attrs = {"compiler": attr.string()})

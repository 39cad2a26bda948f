"""The options with which Bazel 4 and 7 optimize and harden a program. Later versions have no toolchain built in."""

_COMPILE = ["-U_FORTIFY_SOURCE", "-fstack-protector", "-Wall", "-Wno-free-nonheap-object", "-fno-omit-frame-pointer"]
_COMPILE_BY_MODE = {
    "opt": ["-g0", "-O2", "-D_FORTIFY_SOURCE=1", "-DNDEBUG", "-ffunction-sections", "-fdata-sections"],
    "dbg": ["-g"],
    "fastbuild": [],
}
LINK_FLAGS = ["-fuse-ld=gold", "-Wl,-no-as-needed", "-Wl,-z,relro,-z,now", "-Wl,--gc-sections"]

def compile_flags(ctx):
    return _COMPILE + _COMPILE_BY_MODE[ctx.var["COMPILATION_MODE"]]

"""The project's C++ rules hold the compiler's flags in one place.

The sources of a target are compiled as one file, because most of a file's time goes to the headers of CAF, Protobuf and
GoogleTest. So what shares these headers shares a library, and the tests of a folder share a program.
"""

COPTS = [
    "-Wall",
    "-Wextra",
    "-Werror",
    "-Wnon-virtual-dtor",
    "-Wno-unused-parameter",
    "-Wno-subobject-linkage",  # it takes the parts of _as_one() for headers
]

def _as_one(name, srcs, is_test = False):
    sources = [s for s in srcs if s.endswith(".cpp")] if type(srcs) == "list" else []  # not a select()
    if len(sources) < 2:
        return srcs

    # The files of a library must not use a name twice. Those of a test may: each gets a namespace of its own.
    copy = """sed "s/^namespace {/namespace $$(basename $$f .cpp) {/" $$f""" if is_test else "cat $$f"
    native.genrule(
        name = name + "_sources",
        srcs = sources,
        outs = [name + ".all.cpp"],
        cmd = """for f in $(SRCS); do echo "#line 1 \\"$$f\\""; %s; done >$@""" % copy,
    )
    return [name + ".all.cpp"] + [s for s in srcs if s not in sources]

def dunlin_library(name, srcs = [], copts = [], **kwargs):
    # Without linkstatic, `bazel build //...` also links a shared object, which nobody uses.
    native.cc_library(name = name, srcs = _as_one(name, srcs), copts = COPTS + copts, linkstatic = True, **kwargs)

def dunlin_binary(name, copts = [], **kwargs):
    native.cc_binary(name = name, copts = COPTS + copts, **kwargs)

def dunlin_test(name, srcs = None, deps = [], copts = [], **kwargs):
    native.cc_test(
        name = name,
        srcs = _as_one(name, srcs or [name + ".cpp"], is_test = True),
        copts = COPTS + copts,
        deps = deps + ["//third_party:gtest_main"],
        **kwargs
    )

def dunlin_fuzz(name, srcs = None, deps = [], copts = [], **kwargs):
    """A fuzzer NAME_fuzz and a short run of it, NAME_fuzz_test.

    The ordinary compiler has no libFuzzer. So the program gets the main() of driver.cpp, which changes the inputs of the
    corpus at random. With --config=fuzz (clang) libFuzzer brings main() and looks for inputs that reach new code.
    """
    native.cc_binary(
        name = name,
        srcs = srcs or [name + ".cpp"],
        copts = COPTS + copts,
        deps = deps + ["//tests/fuzz:driver"],
        testonly = True,
        **kwargs
    )
    corpus = name[:-len("_fuzz")]
    native.sh_test(
        name = name + "_test",
        size = "medium",
        srcs = ["fuzz.sh"],
        args = [name, "$(location :" + name + ")"],
        data = [name, "//proto:config.proto"] + native.glob(["corpus/" + corpus + "/*", "dictionaries/" + corpus + ".dict"]),
    )

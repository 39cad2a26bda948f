"""The project's C++ rules, with the compiler options in one place.

Most of the time for one source file goes to the headers of CAF, Protobuf and GoogleTest and to their templates. So each folder is
one library, and the sources of a target are compiled as one file. An optimized build goes further, and compiles the libraries of
each group in groups.bzl as one file. Other builds, and the tests, have many small files, so they precompile third-party headers.
`--define=separate=FOLDER` compiles the files of that folder one by one, so that an edit recompiles only the edited file.
`--define=separate=all` does so for every folder. Both turn off the groups and their options, so do not benchmark such a build.
"""

load("@installed_libraries//:check.bzl", "COMPILER")
load(":groups.bzl", "GROUPS")

# A later compiler's new warning should not stop a build.
_TESTED_COMPILERS = ["gcc 16", "clang 22"]

# Also for the precompiled headers.
HEADER_COPTS = [
    "-Wno-cpp",  # Debian's Abseil includes <ciso646>, which warns
    # A GCC that was built for glibc before 2.30, such as conda-forge's, lacks this. Its condition variables then wait by the wall
    # clock, so setting that clock back would stop a node's heartbeat and its commits.
    "-D_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1",
]

COPTS = HEADER_COPTS + ["-Wall", "-Wextra"] + (["-Werror"] if COMPILER in _TESTED_COMPILERS else []) + [
    "-Wnon-virtual-dtor",
    "-Wno-unused-parameter",
    "-Wno-subobject-linkage",  # it takes the parts of _as_one() for headers
]

def _if_optimized(values, otherwise = []):
    return select({"//tools/bazel:optimized": values, "//conditions:default": otherwise})

# For the tests' libraries and simulations, which run the same code many times.
SIMULATION = _if_optimized(["-O1"])

# For code that runs rarely, or mostly calls libraries.
RARE = _if_optimized(["-Og"])

# For the tests' own programs, which take longer to compile than to run.
UNOPTIMIZED = _if_optimized(["-O0"])

# Debian's Abseil lacks this header.
_NOT_PRECOMPILED = ["-include", "cstdint"]

# GCC either rejects a header that was precompiled at another level of optimization, or silently adopts that level and its parameters.
def _precompiled(name):
    return ["-include", "$(GENDIR)/tools/bazel/%s.hpp" % name]

def _precompiled_unless_optimized(rule, copts, deps, **kwargs):
    rule(
        copts = COPTS + _if_optimized(_NOT_PRECOMPILED, _precompiled("common")) + copts,
        deps = deps + _if_optimized([], ["//tools/bazel:common"]),
        **kwargs
    )

def _join(name, sources, is_test = False, after = []):
    # The files of a library must not use a name twice. Those of a test may: each gets a namespace of its own.
    copy = """sed "s/^namespace {/namespace $$(basename $$f .cpp) {/" $$f""" if is_test else "cat $$f"
    native.genrule(
        name = name + "_sources",
        srcs = sources + after,
        outs = [name + ".all.cpp"],
        cmd = """for f in $(SRCS); do [[ $$f != *.all.cpp ]] || continue; echo "#line 1 \\"$$f\\""; %s; done >$@""" % copy,
    )

def _as_one(name, srcs, is_test = False):
    sources = [s for s in srcs if s.endswith(".cpp")] if type(srcs) == "list" else []  # not a select()
    if len(sources) < 2:
        return srcs
    _join(name, sources, is_test)
    native.config_setting(name = name + "_separate", define_values = {"separate": native.package_name()})
    return select({
        name + "_separate": srcs,
        "//tools/bazel:all_separate": srcs,
        "//conditions:default": [name + ".all.cpp"] + [s for s in srcs if s not in sources],
    })

def _full_label(label):
    if label.startswith(":"):
        return "//" + native.package_name() + label
    return label if ":" in label else label + ":" + label.split("/")[-1]

_GROUP_OF = {_full_label(member): name for name, group in GROUPS.items() for member in group.members}

def _library(srcs, copts, deps, precompiled = True, **kwargs):
    # Without `linkstatic`, `bazel build //...` also links a shared object, which nobody uses.
    kwargs = dict(kwargs, srcs = srcs, linkstatic = True)
    if not precompiled or srcs == []:
        native.cc_library(copts = COPTS + _NOT_PRECOMPILED + copts, deps = deps, **kwargs)
    elif kwargs.get("testonly"):
        native.cc_library(copts = COPTS + _precompiled("common") + SIMULATION + copts, deps = deps + ["//tools/bazel:common"], **kwargs)
    else:
        _precompiled_unless_optimized(native.cc_library, copts, deps, **kwargs)

def dunlin_library(name, srcs = [], hdrs = [], copts = [], deps = [], visibility = None, **kwargs):
    """A library. Where groups are in use, the name of a member stands for its whole group."""
    group = _GROUP_OF.get(_full_label(":" + name))
    if not group:
        _library(name = name, srcs = _as_one(name, srcs), hdrs = hdrs, copts = copts, deps = deps, visibility = visibility, **kwargs)
        return
    if copts or kwargs:
        fail("the options of %s are those of the group '%s' in tools/bazel/groups.bzl" % (name, group))
    _library(name = name + "_alone", srcs = _as_one(name, srcs), hdrs = hdrs, copts = [], deps = deps, tags = ["manual"])
    native.filegroup(name = name + "_files", srcs = srcs, visibility = ["//tools/bazel:__pkg__"])
    native.cc_library(
        name = name + "_headers",
        hdrs = hdrs,
        deps = [d for d in deps if _GROUP_OF.get(_full_label(d)) != group],
        visibility = ["//tools/bazel:__pkg__"],
    )
    native.alias(
        name = name,
        actual = select({"//tools/bazel:grouped": "//tools/bazel:" + group, "//conditions:default": name + "_alone"}),
        visibility = visibility,
    )

# In KiB and percent. With GCC's own values, it takes a tenth of the time. With these, a compiler stays below 2.5 GiB.
_GARBAGE_COLLECTION = ["--param=ggc-min-heapsize=1200000", "--param=ggc-min-expand=30"]

def dunlin_groups():
    """One library for each group."""
    previous = []
    for name, group in GROUPS.items():
        members = [_full_label(member) for member in group.members]

        # Bazel has no priorities, and starts what is ready first. So the groups' sources become ready in their order.
        _join(name, [member + "_files" for member in members], after = previous)
        previous = [name + ".all.cpp"]
        _library(
            name = name,
            srcs = [name + ".all.cpp"],
            copts = group.copts + _GARBAGE_COLLECTION,
            deps = [member + "_headers" for member in members],
            tags = ["manual"],
        )

def linked_first(groups):
    """For the `srcs` of a program. The linker keeps the first copy of each template instance, which should be the best optimized."""
    for group in groups:
        native.genrule(name = group + "_first", srcs = ["//tools/bazel:" + group], outs = [group + ".lo"], cmd = "cp $< $@", tags = ["manual"])
    return select({"//tools/bazel:grouped": [group + ".lo" for group in groups], "//conditions:default": []})

def dunlin_binary(name, copts = [], deps = [], **kwargs):
    _precompiled_unless_optimized(native.cc_binary, copts, deps, name = name, **kwargs)

def dunlin_program(name, **kwargs):
    """A program that is shipped. Packed relocations, which gold cannot write, keep it small."""
    dunlin_binary(
        name = name,
        features = ["-supports_start_end_lib"],
        linkopts = [
            "-fuse-ld=bfd",
            "-Wl,-z,pack-relative-relocs",
            # Where tools/bundle.sh puts the libraries. An RPATH, unlike a RUNPATH, also holds for those that other libraries need.
            "-Wl,--disable-new-dtags,-rpath,$$ORIGIN/../lib/dunlin",
        ],
        **kwargs
    )

def dunlin_test(name, srcs = None, deps = [], copts = [], compute_bound = False, **kwargs):
    """A GoogleTest program. Most test code runs once, so it is not optimized unless it is `compute_bound`."""
    header = "common" if compute_bound else "test"
    native.cc_test(
        name = name,
        srcs = _as_one(name, srcs or [name + ".cpp"], is_test = True),
        copts = COPTS + _precompiled(header) + (SIMULATION if compute_bound else ["-O0"]) + copts,
        deps = deps + ["//third_party:gtest_main", "//tools/bazel:" + header],
        **kwargs
    )

def dunlin_fuzz(name, runs = 100000, srcs = None, deps = [], copts = [], **kwargs):
    """A fuzzer NAME_fuzz and NAME_fuzz_test, which gives it the corpus and `runs` changed inputs.

    Choose as many as take a few seconds with sanitizers.

    The ordinary compiler has no libFuzzer. So the program gets the main() of driver.cpp, which changes the inputs of the
    corpus at random. With --config=fuzz (clang) libFuzzer brings main() and looks for inputs that reach new code.
    """
    dunlin_binary(
        name = name,
        srcs = srcs or [name + ".cpp"],
        copts = UNOPTIMIZED + copts,
        deps = deps + ["//tests/fuzz:driver"],
        testonly = True,
        **kwargs
    )
    corpus = name[:-len("_fuzz")]
    native.sh_test(
        name = name + "_test",
        size = "medium",
        srcs = ["fuzz.sh"],
        env = {"FUZZ_RUNS": str(runs)},
        args = [name, "$(location :" + name + ")"],
        data = [name, "//proto:config.proto"] + native.glob(["corpus/" + corpus + "/*", "dictionaries/" + corpus + ".dict"], allow_empty = True),
    )

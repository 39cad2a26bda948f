"""A script as a program, for Bazel 8 and 9."""

ATTRIBUTES = {"srcs": attr.label_list(allow_files = True), "data": attr.label_list(allow_files = True), "env": attr.string_dict()}

def link_script(ctx):
    program = ctx.actions.declare_file(ctx.label.name)
    ctx.actions.symlink(output = program, target_file = ctx.files.srcs[0], is_executable = True)
    runfiles = ctx.runfiles(ctx.files.srcs + ctx.files.data).merge_all([d[DefaultInfo].default_runfiles for d in ctx.attr.data])
    return [DefaultInfo(executable = program, runfiles = runfiles), RunEnvironmentInfo(ctx.attr.env)]

sh_binary = rule(implementation = link_script, attrs = ATTRIBUTES, executable = True)

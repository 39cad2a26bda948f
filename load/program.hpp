// The program dunlin-load: see options.cpp for what it does, or run it with --help.
#pragma once

namespace dunlin::load {

// Returns the exit code.
int run_program(int argc, char** argv);

}  // namespace dunlin::load

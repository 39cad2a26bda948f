// dunlin: the command line, and a node that serves until it is told to stop.
#include <filesystem>

#include "broker/cli/cli.hpp"
#include "broker/node/serve.hpp"
#include "load/program.hpp"

int main(int argc, char** argv) {
  // Most of the load generator's code is the node's too, so in the image it is a link to this file.
  if (argc > 0 && std::filesystem::path(argv[0]).filename() == "dunlin-load")
    return dunlin::load::run_program(argc, argv);
  return dunlin::run_cli(argc, argv, dunlin::serve);
}

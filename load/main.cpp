#include "load/program.hpp"

int main(int argc, char** argv) { return dunlin::load::run_program(argc, argv); }

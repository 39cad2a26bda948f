// check MODE FILE: judges a history file. Exit code 0: passed; 1: violations; 2: invalid input.
#include <fstream>
#include <iostream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "tests/history/check.hpp"

int main(int argc, char** argv) {
  using namespace dunlin::history;
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  const std::map<std::string, mode> modes{{"mqtt", mode::mqtt},
                                          {"postgresql", mode::postgresql},
                                          {"disk", mode::disk},
                                          {"memory", mode::memory},
                                          {"unsettled", mode::unsettled},
                                          {"commands", mode::commands},
                                          {"single_node", mode::single_node}};
  const auto chosen = arguments.size() == 2 ? modes.find(arguments[0]) : modes.end();
  if (chosen == modes.end()) {
    std::cerr << "usage: check mqtt|postgresql|single_node|disk|memory|unsettled|commands FILE\n";
    return 2;
  }
  std::ostringstream text;
  if (!(text << std::ifstream(arguments[1]).rdbuf())) {
    std::cerr << arguments[1] << ": cannot be read, or is empty\n";
    return 2;
  }
  const absl::StatusOr<events> all = parse(text.str());
  if (!all.ok()) {
    std::cerr << arguments[1] << ": " << all.status().message() << "\n";
    return 2;
  }
  const report r = check(*all, chosen->second);
  std::cout << r.text();
  if (r.passed()) return 0;
  return r.findings[0].what == violation::invalid_history ? 2 : 1;
}

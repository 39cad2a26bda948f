#include "load/program.hpp"

#include <signal.h>
#include <stdio.h>

#include "load/capacity.hpp"
#include "load/scenarios.hpp"
#include "load/team.hpp"

namespace dunlin::load {
namespace {

void on_signal(int) {
  if (stop_requested()) _Exit(130);
  request_stop();
}

bool write_json(const std::string& path, const std::string& json) {
  if (path == "-") return fputs(json.c_str(), stdout) >= 0;
  FILE* file = fopen(path.c_str(), "w");
  if (file == nullptr) return false;
  const bool written = fputs(json.c_str(), file) >= 0;
  return fclose(file) == 0 && written;
}

}  // namespace

int run_program(int argc, char** argv) {
  const parsed p = parse(argc, argv);
  if (!p.value) {
    fputs(p.message.c_str(), p.exit_code == 0 ? stdout : stderr);
    return p.exit_code;
  }
  signal(SIGPIPE, SIG_IGN);
  signal(SIGINT, on_signal);
  signal(SIGTERM, on_signal);
  team workers(*p.value);
  outcome r;
  r.error = check_capacity(*p.value, raise_limits());
  if (r.error.empty()) r.error = workers.gather();
  if (r.error.empty()) {
    r = run(*p.value, workers);
    workers.merge(r);
  }
  fputs(to_text(*p.value, r).c_str(), p.value->json == "-" ? stderr : stdout);
  if (!p.value->json.empty() && !write_json(p.value->json, to_json(*p.value, r))) {
    fprintf(stderr, "dunlin-load: cannot write %s\n", p.value->json.c_str());
    return failed;
  }
  return judge(*p.value, r);
}

}  // namespace dunlin::load

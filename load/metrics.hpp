// The figures of a running worker in the text format of Prometheus (--metrics).
#pragma once

#include <string>

namespace dunlin::load {

class engine;

// May be called from any thread.
std::string render_metrics(const engine& e);

}  // namespace dunlin::load

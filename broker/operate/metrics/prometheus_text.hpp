// Writes the Prometheus text format 0.0.4: HELP and TYPE once for each name, then its samples.
//
//   text_writer w;
//   w.family("dunlin_connections", metric_type::gauge, "Connections open now.");
//   w.sample({{"reactor", "0"}}, int64_t{12});
//   std::string text = w.take();
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/histogram.hpp"

namespace dunlin::metrics {

enum class metric_type { counter, gauge, histogram };
using label = std::pair<std::string_view, std::string_view>;
using labels = std::vector<label>;

class text_writer {
 public:
  void family(std::string_view name, metric_type type, std::string_view help);
  void sample(const labels& l, double value);  // of the last family
  void sample(const labels& l, int64_t value);
  // The sum of all these, in seconds.
  void sample(const labels& l, const std::vector<const histogram*>& all);
  // A histogram with other bounds. The last of `counts` is that of the values above all bounds.
  void buckets(const labels& l, const std::vector<uint64_t>& bounds_us,
               const std::vector<uint64_t>& counts, uint64_t sum_ns);
  std::string take() { return std::move(out_); }

 private:
  void start(const labels& l, std::string_view suffix = {});
  std::string name_, out_;
};

}  // namespace dunlin::metrics

#include "broker/operate/metrics/prometheus_text.hpp"

#include <charconv>
#include <cmath>

namespace dunlin::metrics {

namespace {

void escape(std::string& out, std::string_view s, bool in_label) {
  for (const char c : s) {
    if (c == '\n')
      out += "\\n";
    else if (c == '\\' || (in_label && c == '"'))
      out.append("\\").append(1, c);
    else
      out += c;
  }
}

std::string seconds(uint64_t us) {
  char text[32];
  const double s = static_cast<double>(us) / 1e6;
  return {text, std::to_chars(text, text + sizeof text, s, std::chars_format::fixed).ptr};
}

std::string number(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  char text[32];
  return {text, std::to_chars(text, text + sizeof text, value).ptr};  // reads back the same
}

}  // namespace

void text_writer::family(std::string_view name, metric_type type, std::string_view help) {
  name_ = name;
  out_.append("# HELP ").append(name).append(" ");
  escape(out_, help, false);
  out_.append("\n# TYPE ")
      .append(name)
      .append(type == metric_type::counter ? " counter\n"
              : type == metric_type::gauge ? " gauge\n"
                                           : " histogram\n");
}

void text_writer::start(const labels& l, std::string_view suffix) {
  out_.append(name_).append(suffix);
  for (size_t i = 0; i < l.size(); ++i) {
    out_.append(i == 0 ? "{" : ",").append(l[i].first).append("=\"");
    escape(out_, l[i].second, true);
    out_ += '"';
  }
  if (!l.empty()) out_ += '}';
  out_ += ' ';
}

void text_writer::sample(const labels& l, double value) {
  start(l);
  out_.append(number(value)).append("\n");
}

void text_writer::sample(const labels& l, int64_t value) {
  start(l);
  out_.append(std::to_string(value)).append("\n");
}

void text_writer::sample(const labels& l, const std::vector<const histogram*>& all) {
  std::vector<uint64_t> counts(histogram::bounds_us.size() + 1);
  uint64_t sum_ns = 0;
  for (const histogram* h : all) {
    sum_ns += h->sum_ns();
    for (size_t i = 0; i < counts.size(); ++i) counts[i] += h->count(i);
  }
  buckets(l, {histogram::bounds_us.begin(), histogram::bounds_us.end()}, counts, sum_ns);
}

void text_writer::buckets(const labels& l, const std::vector<uint64_t>& bounds_us,
                          const std::vector<uint64_t>& counts, uint64_t sum_ns) {
  uint64_t count = 0;
  for (size_t i = 0; i < counts.size(); ++i) {
    count += counts[i];
    const std::string bound = i < bounds_us.size() ? seconds(bounds_us[i]) : "+Inf";
    labels with_bound = l;
    with_bound.emplace_back("le", bound);
    start(with_bound, "_bucket");
    out_.append(std::to_string(count)).append("\n");
  }
  start(l, "_sum");
  out_.append(number(static_cast<double>(sum_ns) / 1e9)).append("\n");
  start(l, "_count");
  out_.append(std::to_string(count)).append("\n");
}

}  // namespace dunlin::metrics

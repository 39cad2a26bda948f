// The main() of a fuzzer where the compiler has no libFuzzer. It runs every input of a corpus and
// then changed copies of them for a number of runs or a time. It does not see which code an input
// reaches: for that, build the same fuzzer with --config=fuzz.
//   topic_fuzz -runs=10000 -seed=1 -artifact_prefix=/tmp/topic- tests/fuzz/corpus/topic
// These are libFuzzer's options; the driver ignores all others. When an input fails, it is written
// to /tmp/topic-failed, and `topic_fuzz /tmp/topic-failed` runs it again.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <random>
#include <string>
#include <vector>

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size);

namespace {

constexpr size_t input_bytes_max = 4096;  // libFuzzer's default

std::string input;  // the one that runs now
std::string failed = "failed";

void run() { LLVMFuzzerTestOneInput(reinterpret_cast<const uint8_t*>(input.data()), input.size()); }

// Writes the input that runs now, then lets the signal end the program. The heap may be broken
// here.
void save_input(int signal) {
  std::signal(signal, SIG_DFL);
  const int file = open(failed.c_str(), O_CREAT | O_TRUNC | O_WRONLY, 0644);
  if (write(file, input.data(), input.size()) >= 0) close(file);
  std::raise(signal);
}

std::vector<std::string> read_inputs(const std::filesystem::path& path) {
  std::vector<std::string> out;
  if (std::filesystem::is_directory(path)) {
    for (const auto& entry : std::filesystem::directory_iterator(path))
      for (auto& text : read_inputs(entry.path())) out.push_back(std::move(text));
    std::sort(out.begin(), out.end());  // the same order on every machine
  } else {
    std::ifstream file(path, std::ios::binary);
    out.emplace_back(std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>());
  }
  return out;
}

// Changes a byte, removes a part, or inserts a part of another input.
void change(std::string& text, const std::string& other, std::mt19937_64& random) {
  const size_t at = random() % (text.size() + 1);
  const size_t length = random() % 16 + 1;
  switch (random() % 4) {
    case 0:
      if (at < text.size()) text[at] = static_cast<char>(random());
      break;
    case 1:
      if (at < text.size()) text[at] ^= static_cast<char>(1 << random() % 8);
      break;
    case 2:
      text.erase(at, length);
      break;
    default:
      text.insert(at, other, random() % (other.size() + 1), length);
  }
  text.resize(std::min(text.size(), input_bytes_max));
}

}  // namespace

int main(int argc, char** argv) {
  std::chrono::seconds time{0};
  uint64_t runs_min = 0;
  uint64_t seed = 1;
  std::vector<std::string> corpus;
  for (const std::string& option : std::vector<std::string>(argv + 1, argv + argc)) {
    const std::string value = option.substr(option.find('=') + 1);
    if (option.starts_with("-max_total_time=")) time = std::chrono::seconds(std::stoi(value));
    if (option.starts_with("-runs=")) runs_min = std::stoull(value);
    if (option.starts_with("-seed=")) seed = std::stoull(value);
    if (option.starts_with("-artifact_prefix=")) failed = value + "failed";
    if (!option.starts_with("-"))
      for (auto& text : read_inputs(option)) corpus.push_back(std::move(text));
  }
  // A sanitizer's own handlers stay.
  for (int signal : {SIGABRT, SIGSEGV, SIGTERM})
    if (auto old = std::signal(signal, save_input); old != SIG_DFL) std::signal(signal, old);

  for (const auto& text : corpus) input = text, run();
  uint64_t runs = 0;
  std::mt19937_64 random(seed);
  const auto end = std::chrono::steady_clock::now() + time;
  for (; !corpus.empty() && (runs < runs_min || std::chrono::steady_clock::now() < end); ++runs) {
    input = corpus[random() % corpus.size()];
    for (size_t changes = random() % 4 + 1; changes > 0; --changes)
      change(input, corpus[random() % corpus.size()], random);
    run();
  }
  std::fprintf(stderr, "%zu inputs of the corpus and %zu changed ones passed, seed %zu\n",
               corpus.size(), size_t{runs}, size_t{seed});
  return corpus.empty() ? 1 : 0;
}

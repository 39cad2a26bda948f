// Writes the file of bans on its own thread. Requests that come during a write share the next one.
//
//   ban_writer w("data/bans", [&] { return write_bans(list.all()); });
//   w.write([](absl::Status s) { answer(s); });
#pragma once

#include <absl/status/status.h>

#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace dunlin::guard {

class ban_writer {
 public:
  using done = std::function<void(absl::Status)>;

  ban_writer(std::string path, std::function<std::string()> text);
  ~ban_writer();  // waits until all requests are written

  void write(done d);  // calls d on the writer's thread after the write
  void write_soon();   // writes within a second
  // Like write(), when the text has gained only this line.
  void append(const std::string& line, done d);

 private:
  void run();
  absl::Status store(const std::string& lines, bool is_whole);

  const std::string path_;
  const std::function<std::string()> text_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::vector<done> waiting_;
  std::string lines_;                    // to append
  bool dirty_ = false, ending_ = false;  // dirty: appending is not enough
  size_t file_bytes_ = 0;                // of the thread; 0: unknown
  std::thread thread_;
};

// Replaces the file. After a crash there is the whole old file or the whole new one.
absl::Status replace_file(const std::string& path, const std::string& text);

}  // namespace dunlin::guard

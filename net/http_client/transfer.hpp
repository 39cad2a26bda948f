// One request as an easy handle of libcurl, and its response. Used only by client.cpp.
#pragma once

#include <curl/curl.h>

#include "net/http_client/client.hpp"

namespace dunlin::http_client {

class transfer {
 public:
  using clock = std::chrono::steady_clock;

  transfer(request what, std::function<void(response)> done);

  clock::time_point deadline() const { return deadline_; }
  // The configured handle, which the transfer owns. Null if the request cannot be made: `done` has
  // then been called.
  CURL* prepare(const options& settings);
  // Each of these calls `done`. The handle must not be in a multi handle any more.
  void finish(CURLcode code);
  void fail(failure why, std::string error);
  void time_out();

 private:
  bool set_headers();
  void set_tls(const options& settings);
  static size_t take_header(char* data, size_t, size_t size, void* self);
  static size_t take_body(char* data, size_t, size_t size, void* self);

  request request_;
  std::function<void(response)> done_;
  clock::time_point deadline_;
  response response_;
  size_t header_bytes_ = 0;
  bool has_all_headers_ = false;
  bool too_large_ = false;
  char error_[CURL_ERROR_SIZE] = {};
  std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> headers_{nullptr,
                                                                       curl_slist_free_all};
  std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy_{nullptr, curl_easy_cleanup};
};

}  // namespace dunlin::http_client

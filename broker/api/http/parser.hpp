// Beast's parser of requests or responses, but a field that is too long for it is the error
// `header_limit`. Beast itself throws, in the middle of an asynchronous read.
#pragma once

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

namespace dunlin::api {

template <bool is_request>
class http_parser : public boost::beast::http::parser<is_request, boost::beast::http::string_body> {
  static constexpr size_t field_bytes_max = 65'533;

  void on_field_impl(boost::beast::http::field known, boost::beast::string_view name,
                     boost::beast::string_view value, boost::beast::error_code& ec) override {
    if (name.size() + value.size() > field_bytes_max)
      ec = boost::beast::http::error::header_limit;
    else
      this->get().insert(known, name, value);
  }
};

}  // namespace dunlin::api

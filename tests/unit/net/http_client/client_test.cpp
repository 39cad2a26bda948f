#include "net/http_client/client.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>

#include "tests/fakes/http_server.hpp"

namespace dunlin::http_client {
namespace {

using namespace std::chrono_literals;
using fakes::http_server;
using testing::HasSubstr;

http_server::handler always(const std::string& bytes) {
  return [bytes](const std::string&) { return bytes; };
}

TEST(HttpClient, SendsHeadersAndBodyOverOneConnection) {
  http_server server(always(http_server::reply(201, "made", "Retry-After:  7 \r\n")));
  client c;
  for (int i = 0; i < 3; ++i) {
    const response r = c.call({.method = "POST",
                               .url = server.url() + "/a?b",
                               .headers = {{"X-Key", "v"}},
                               .body = std::string("x\0y", 3)});
    EXPECT_EQ(r.failed, failure::none) << r.error;
    EXPECT_EQ(r.status, 201);
    EXPECT_EQ(r.body, "made");
    EXPECT_EQ(r.header_value("retry-after"), "7");
  }
  EXPECT_EQ(server.connections(), 1u);
  const std::string seen = server.requests().at(0);
  EXPECT_TRUE(seen.starts_with("POST /a?b HTTP/1.1\r\n")) << seen;
  EXPECT_THAT(seen, HasSubstr("\r\nX-Key: v\r\n"));
  EXPECT_TRUE(seen.ends_with(std::string("\r\n\r\nx\0y", 7)));
}

TEST(HttpClient, DoesNotFollowARedirect) {
  http_server server(always(http_server::reply(302, "", "Location: /other\r\n")));
  EXPECT_EQ(client().call({.url = server.url()}).status, 302);
  EXPECT_EQ(server.requests().size(), 1u);
}

TEST(HttpClient, RejectsOtherSchemesAndMalformedHeaders) {
  http_server server(always(http_server::reply(200, "")));
  client c;
  EXPECT_EQ(c.call({.url = "ftp" + server.url().substr(4)}).failed, failure::invalid);
  EXPECT_EQ(c.call({.url = server.url(), .headers = {{"A", "b\r\nC: d"}}}).failed,
            failure::invalid);
  EXPECT_EQ(server.connections(), 0u);
  EXPECT_EQ(host_of("https://user:secret@app.example/secret"), "app.example:443");
  EXPECT_EQ(host_of("app.example"), std::nullopt);
}

TEST(HttpClient, LimitsTheResponse) {
  http_server server(always(http_server::reply(200, std::string(101, 'x'))));
  client c;
  EXPECT_EQ(c.call({.url = server.url(), .response_bytes_max = 101}).failed, failure::none);
  const response r = c.call({.url = server.url(), .response_bytes_max = 100});
  EXPECT_EQ(r.failed, failure::too_large);
  EXPECT_EQ(r.status, 200);
}

TEST(HttpClient, TheTimeoutIncludesWaitingAndClosingAnswersOpenRequests) {
  http_server silent(always(""));
  std::promise<failure> first;
  {
    client c({.connections_max = 1});
    EXPECT_EQ(c.call({.url = silent.url(), .timeout = 50ms}).failed, failure::timeout);
    c.send({.url = silent.url(), .timeout = 1h},
           [&](const response& r) { first.set_value(r.failed); });
    EXPECT_EQ(c.call({.url = silent.url(), .timeout = 50ms}).failed, failure::timeout);
  }
  EXPECT_EQ(first.get_future().get(), failure::closed);
}

TEST(HttpClient, ReportsAResponseThatIsNotHttp) {
  http_server server(always("hello, this is another protocol\r\n"));
  const response r = client().call({.url = server.url() + "/secret"});
  EXPECT_EQ(r.failed, failure::connection);
  EXPECT_THAT(r.error, testing::Not(HasSubstr("secret")));
}

}  // namespace
}  // namespace dunlin::http_client

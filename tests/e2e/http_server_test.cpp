// The HTTP server and the HTTP client over loopback, each against raw bytes.
#include "broker/api/http/server.hpp"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <condition_variable>
#include <mutex>
#include <set>
#include <thread>

#include "broker/api/http/waiting.hpp"
#include "broker/api/http_client.hpp"

namespace dunlin::api {
namespace {

class client {
 public:
  explicit client(uint16_t port) : client(port, socket(AF_INET, SOCK_STREAM, 0)) {}
  client(uint16_t port, int fd) : fd_(fd) {
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(port);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const timeval limit{10, 0};
    setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    if (connect(fd_, reinterpret_cast<sockaddr*>(&to), sizeof to) != 0) ADD_FAILURE() << "connect";
  }
  ~client() { close(fd_); }
  client(const client&) = delete;
  client& operator=(const client&) = delete;

  void send(const std::string& bytes) { ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL); }
  // Reads until the text is there; what came so far.
  std::string until(const std::string& text) {
    while (in_.find(text) == std::string::npos && read_some()) {
    }
    return std::exchange(in_, {});
  }
  std::string to_end() {
    while (read_some()) {
    }
    return std::exchange(in_, {});
  }

 private:
  bool read_some() {
    char buffer[4096];
    const ssize_t n = recv(fd_, buffer, sizeof buffer, 0);
    if (n > 0) in_.append(buffer, static_cast<size_t>(n));
    return n > 0;
  }
  int fd_;
  std::string in_;
};

using respond = std::function<void(response)>;
using callback_handler = std::function<void(const request&, respond)>;

task<response> await_handler(callback_handler h, request q) {
  co_return co_await callback<response>([&](auto& done) { h(q, done); });
}

// So that a test can hold a request, and respond when and where it likes.
void add_route(router& r, const char* method, const char* path, right needs,
               const callback_handler& h) {
  r.add(method, path, needs, [h](request q) { return await_handler(h, std::move(q)); });
}

class HttpServerTest : public ::testing::Test {
 protected:
  HttpServerTest() {
    router r;
    add_route(r, "GET", "/hello", right::none, [](const request& q, const respond& done) {
      const auto it = q.query.find("name");
      done(text_response(200, "hello " + (it == q.query.end() ? "" : it->second) + "."));
    });
    add_route(r, "GET", "/take", right::operate,
              [](const request&, const respond& done) { done(text_response(200, "taken")); });
    add_route(r, "POST", "/echo", right::none,
              [](const request& q, const respond& done) { done(text_response(200, q.body)); });
    add_route(r, "GET", "/dropped", right::none, [](const request&, const respond&) {});
    add_route(r, "GET", "/later", right::none, [this](const request& q, respond done) {
      const std::lock_guard lock(mutex_);
      *q.on_hang_up = [this] { note("hung up"); };
      waiting_.push_back(std::move(done));
      came_.notify_all();
    });
    options_.set_address("127.0.0.1:0");
    options_.set_connections_max(3);
    options_.set_header_bytes_max(1024);
    options_.set_body_bytes_max(2000);
    routes_ = std::move(r);
  }
  void start() {
    auto started = http_server::start(options_, routes_);
    ASSERT_TRUE(started.ok()) << std::string(started.status().message());
    server_ = std::move(*started);
  }
  respond take_waiting() {
    std::unique_lock lock(mutex_);
    came_.wait_for(lock, std::chrono::seconds(10), [this] { return !waiting_.empty(); });
    EXPECT_FALSE(waiting_.empty());
    respond done = std::move(waiting_.back());
    waiting_.pop_back();
    return done;
  }

  void note(const std::string& what) {
    const std::lock_guard lock(mutex_);
    noted_.insert(what);
    came_.notify_all();
  }
  bool wait_for(const std::string& what) {
    std::unique_lock lock(mutex_);
    return came_.wait_for(lock, std::chrono::seconds(10), [&] { return noted_.contains(what); });
  }

  std::set<std::string> noted_;
  proto::Http options_;
  router routes_;
  std::mutex mutex_;
  std::condition_variable came_;
  std::vector<respond> waiting_;
  std::unique_ptr<http_server> server_;
};

TEST_F(HttpServerTest, AnswersAndKeepsTheConnection) {
  start();
  client c(server_->port());
  for (int i = 0; i < 3; ++i) {
    c.send("GET /hello?name=a%20b HTTP/1.1\r\nHost: x\r\n\r\n");
    const auto got = c.until("hello a b.");
    EXPECT_TRUE(got.starts_with("HTTP/1.1 200 OK\r\n")) << got;
    EXPECT_NE(got.find("Content-Length: 10\r\n"), std::string::npos) << got;
  }
  c.send("GET /hello HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  EXPECT_TRUE(c.to_end().ends_with("hello ."));
}
TEST_F(HttpServerTest, PipelinedRequestsAreAnsweredInOrder) {
  start();
  client c(server_->port());
  std::string all;
  for (int i = 0; i < 50; ++i)
    all += "GET /hello?name=" + std::to_string(i) + " HTTP/1.1\r\nHost: x\r\n\r\n";
  c.send(all + "GET /hello?name=end HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  const auto got = c.to_end();
  size_t at = 0;
  for (int i = 0; i < 50; ++i) {
    at = got.find("hello " + std::to_string(i) + ".", at);
    ASSERT_NE(at, std::string::npos) << i;
  }
  EXPECT_NE(got.find("hello end.", at), std::string::npos);
}
TEST_F(HttpServerTest, HeadHasNoBody) {
  start();
  client c(server_->port());
  c.send("HEAD /hello HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  const auto got = c.to_end();
  EXPECT_NE(got.find("Content-Length: 7\r\n"), std::string::npos) << got;
  EXPECT_TRUE(got.ends_with("\r\n\r\n")) << got;
}
TEST_F(HttpServerTest, BodiesComeWholeChunkedOrAfterAContinue) {
  start();
  client c(server_->port());
  c.send("POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nfi");
  c.send("rst");
  EXPECT_TRUE(c.until("first").ends_with("first"));
  c.send(
      "POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: "
      "chunked\r\n\r\n3\r\nsec\r\n3\r\nond\r\n0\r\n\r\n");
  EXPECT_TRUE(c.until("second").ends_with("second"));
  c.send("POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\n");
  EXPECT_EQ(c.until("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
  c.send("third");
  EXPECT_TRUE(c.until("third").ends_with("third"));
}
TEST_F(HttpServerTest, BoundsHaveTheirAnswers) {
  start();
  const auto ask = [&](const std::string& bytes) {
    client c(server_->port());
    c.send(bytes);
    return c.to_end().substr(0, 12);
  };
  EXPECT_EQ(ask("POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 2001\r\n\r\n" +
                std::string(2001, 'x')),
            "HTTP/1.1 413");
  EXPECT_EQ(ask("POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nFFFF\r\n" +
                std::string(65535, 'x')),
            "HTTP/1.1 413");
  EXPECT_EQ(ask("GET /hello HTTP/1.1\r\nX: " + std::string(2000, 'x') + "\r\n\r\n"),
            "HTTP/1.1 431");
  EXPECT_EQ(ask("POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nX: " +
                std::string(65'600, 'x') + "\r\n\r\n"),
            "HTTP/1.1 431");
  EXPECT_EQ(ask("\x16\x03\x01 not http\r\n\r\n"), "HTTP/1.1 400");
  EXPECT_EQ(ask("GET hello HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"), "HTTP/1.1 400");
  EXPECT_EQ(ask("GET /hello?%4 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"), "HTTP/1.1 400");
  EXPECT_EQ(ask("GET /none HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"), "HTTP/1.1 404");
  EXPECT_EQ(ask("GET /dropped HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"), "HTTP/1.1 500");
}
TEST_F(HttpServerTest, APageOfAnotherOriginCannotWrite) {
  start();
  const auto post = [&](const std::string& origin) {
    client c(server_->port());
    c.send("POST /echo HTTP/1.1\r\nHost: 127.0.0.1:80\r\nOrigin: " + origin +
           "\r\nContent-Length: 1\r\nConnection: close\r\n\r\nx");
    return c.to_end().substr(0, 12);
  };
  EXPECT_EQ(post("http://evil.example"), "HTTP/1.1 403");
  EXPECT_EQ(post("null"), "HTTP/1.1 403");
  EXPECT_EQ(post("http://127.0.0.1:80"), "HTTP/1.1 200");
  const auto get = [&](const std::string& path) {
    client c(server_->port());
    c.send(
        "GET " + path +
        " HTTP/1.1\r\nHost: 127.0.0.1\r\nSec-Fetch-Site: cross-site\r\nConnection: close\r\n\r\n");
    return c.to_end().substr(0, 12);
  };
  EXPECT_EQ(get("/take"), "HTTP/1.1 403");
  EXPECT_EQ(get("/hello"), "HTTP/1.1 200");
}
TEST_F(HttpServerTest, LongPollsAreAnsweredFromAnyThreadAndHoldUpNoOneElse) {
  start();
  client slow(server_->port()), quick(server_->port());
  slow.send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
  respond done = take_waiting();
  quick.send("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_TRUE(quick.until("hello .").ends_with("hello ."));
  std::thread([&] { done(text_response(200, "at last")); }).join();
  EXPECT_TRUE(slow.until("at last").ends_with("at last"));
}
TEST_F(HttpServerTest, AHandlerLearnsThatItsClientHasGone) {
  start();
  respond done;
  {
    client c(server_->port());
    c.send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
    done = take_waiting();
  }
  EXPECT_TRUE(wait_for("hung up"));
  response late = text_response(200, "too late");
  late.undelivered = [this] { note("undelivered"); };
  done(late);
  EXPECT_TRUE(wait_for("undelivered"));
}
TEST_F(HttpServerTest, AnAnswerInTimeIsDeliveredAndTheNextRequestIsNoHangUp) {
  start();
  client c(server_->port());
  for (int i = 0; i < 2; ++i) {
    c.send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
    respond done = take_waiting();
    response r = text_response(200, "in time");
    r.undelivered = [this] { note("undelivered"); };
    done(r);
    EXPECT_TRUE(c.until("in time").ends_with("in time"));
  }
  EXPECT_TRUE(noted_.empty());
}
TEST_F(HttpServerTest, ANewConnectionTakesThePlaceOfTheOneThatIsSilentLongest) {
  start();
  client a(server_->port()), b(server_->port()), c(server_->port());
  for (auto* each : {&a, &b, &c, &a}) {
    each->send("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n");
    each->until("hello .");
  }
  client d(server_->port());
  EXPECT_EQ(b.to_end(), "");
  for (auto* each : {&a, &c, &d}) {
    each->send("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n");
    EXPECT_TRUE(each->until("hello .").ends_with("hello ."));
  }
}
TEST_F(HttpServerTest, LongPollsLeaveRoomForProbes) {
  options_.set_connections_max(4);
  add_route(routes_, "GET", "/healthz", right::none,
            [](const request&, const respond& done) { done(text_response(200, "alive")); });
  start();
  std::vector<std::unique_ptr<client>> polls;
  std::vector<respond> waiting;
  for (int i = 0; i < 3; ++i) {
    polls.push_back(std::make_unique<client>(server_->port()));
    polls.back()->send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
    waiting.push_back(take_waiting());
  }
  client silent(server_->port()), more(server_->port()), probe(server_->port());
  probe.send("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_TRUE(probe.until("alive").ends_with("alive"));
  client fourth(server_->port());
  fourth.send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_TRUE(fourth.until("\r\n").starts_with("HTTP/1.1 503"));
  for (size_t i = 0; i < 3; ++i) {
    waiting[i](text_response(200, "at last"));
    EXPECT_TRUE(polls[i]->until("at last").ends_with("at last"));
  }
  fourth.send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
  take_waiting()(text_response(200, "now"));
  EXPECT_TRUE(fourth.until("now").ends_with("now"));
}
TEST_F(HttpServerTest, AnswersWithoutFreeFileDescriptors) {
  start();
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  const rlimit low{200, limit.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &low), 0);
  const int a = socket(AF_INET, SOCK_STREAM, 0), b = socket(AF_INET, SOCK_STREAM, 0);
  std::vector<int> taken;
  for (int fd = dup(0); fd >= 0; fd = dup(0)) taken.push_back(fd);
  client first(server_->port(), a);
  first.send("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_TRUE(first.until("hello .").ends_with("hello ."));
  client second(server_->port(), b);  // it takes the place of the first one
  second.send("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_TRUE(second.until("hello .").ends_with("hello ."));
  for (const int fd : taken) close(fd);
  setrlimit(RLIMIT_NOFILE, &limit);
}
TEST_F(HttpServerTest, ABodyWithoutAClearEndIsNotTakenForARequest) {
  start();
  for (const char* encoding : {"xchunked", "gzip, chunked", "gzip\r\nTransfer-Encoding: chunked"}) {
    client c(server_->port());
    c.send(std::string("POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: ") + encoding +
           "\r\n\r\nGET /hello HTTP/1.1\r\nHost: x\r\n\r\n");
    const std::string got = c.to_end();
    // Newer versions of Beast refuse it themselves if it does not end with chunked (RFC 9112, 6.3).
    const bool beast_refuses = got.starts_with("HTTP/1.1 400") && encoding[0] == 'x';
    EXPECT_TRUE(got.starts_with("HTTP/1.1 501") || beast_refuses) << encoding << ": " << got;
    EXPECT_EQ(got.rfind("HTTP/1.1 "), 0u) << encoding << ": " << got;
  }
}
TEST_F(HttpServerTest, IdleConnectionsAreClosed) {
  options_.set_idle_timeout_ms(100);
  start();
  client c(server_->port()), half(server_->port());
  half.send("GET /hel");
  EXPECT_EQ(c.to_end(), "");
  EXPECT_EQ(half.to_end(), "");
}
TEST_F(HttpServerTest, StopAnswersWhatIsAtWorkAndTakesNoMore) {
  start();
  client idle(server_->port()), busy(server_->port());
  idle.send("GET /hello HTTP/1.1\r\nHost: x\r\n\r\n");
  idle.until("hello .");
  busy.send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
  respond done = take_waiting();
  std::thread stopper([&] { server_->stop(); });
  EXPECT_EQ(idle.to_end(), "");  // closed: the stop has begun
  done(text_response(200, "in time"));
  EXPECT_TRUE(busy.to_end().ends_with("in time"));
  stopper.join();
}
TEST_F(HttpServerTest, AnAnswerAfterTheStopIsDropped) {
  start();
  client c(server_->port());
  c.send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
  respond done = take_waiting();
  server_->stop();
  server_.reset();
  done(text_response(200, "too late"));
  EXPECT_EQ(c.to_end(), "");
}
TEST_F(HttpServerTest, ATakenPortIsTold) {
  start();
  options_.set_address(server_->address());
  const auto second = http_server::start(options_, routes_);
  ASSERT_FALSE(second.ok());
  EXPECT_EQ(second.status().message(), "127.0.0.1:" + std::to_string(server_->port()) +
                                           ": cannot listen: Address already in use. Hint: another "
                                           "program listens there; stop it or choose another port "
                                           "(see: ss -ltnp)");
}

// What call() makes of an answer with these bytes.
absl::StatusOr<http_reply> reply_to(const std::string& bytes) {
  const int listener = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in at{};
  at.sin_family = AF_INET;
  at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof at;
  EXPECT_EQ(bind(listener, reinterpret_cast<sockaddr*>(&at), size), 0);
  EXPECT_EQ(listen(listener, 1), 0);
  getsockname(listener, reinterpret_cast<sockaddr*>(&at), &size);
  std::thread server([&] {
    const int fd = accept(listener, nullptr, nullptr);
    char request[4096];
    recv(fd, request, sizeof request, 0);
    ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    close(fd);
  });
  auto reply = call("http://127.0.0.1:" + std::to_string(ntohs(at.sin_port)) + '/', "GET", "/x", "",
                    std::chrono::seconds(10));
  server.join();
  close(listener);
  return reply;
}

TEST(HttpClient, GivesStatusAndBody) {
  const auto r = reply_to("HTTP/1.1 200 OK\r\nContent-Type: x\r\ncontent-length: 2\r\n\r\n{}");
  ASSERT_TRUE(r.ok()) << std::string(r.status().message());
  EXPECT_EQ(r->status, 200);
  EXPECT_EQ(r->body, "{}");
  EXPECT_EQ(reply_to("HTTP/1.1 503 Busy\r\n\r\nto the end")->body, "to the end");
}
TEST(HttpClient, RefusesWhatIsCutShortOrNotHttp) {
  for (const char* bytes : {"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n{}",
                            "HTTP/1.1 200 OK\r\nContent-", "", "SSH-2.0-OpenSSH"})
    EXPECT_FALSE(reply_to(bytes).ok()) << bytes;
}
TEST(HttpClient, SaysWhatIsWrongWithTheAddress) {
  for (const char* url :
       {"", "127.0.0.1", "http://127.0.0.1:http", "http://127.0.0.1:80/x", "[::1:80"})
    EXPECT_TRUE(
        absl::IsInvalidArgument(call(url, "GET", "/", "", std::chrono::seconds(1)).status()))
        << url;
}

}  // namespace
}  // namespace dunlin::api

#include "broker/api/http/route_table.hpp"

#include <gtest/gtest.h>

#include <stdexcept>

namespace dunlin::api {
namespace {

// Answers with the handler's name and its parameters.
std::function<task<response>(request)> named(const std::string& name) {
  return [name](const request& r) {
    std::string text = name;
    for (const auto& [k, v] : r.parameters) text += " " + k + "=" + v;
    return respond_with(text_response(200, text));
  };
}

class RouterTest : public ::testing::Test {
 protected:
  RouterTest() {
    router_.add("GET", "/rules", right::read, named("list"));
    router_.add("GET", "/rules/{id}", right::read, named("one"));
    router_.add("GET", "/rules/best", right::read, named("best"));
    router_.add("POST", "/rules/{id}", right::read, named("change"));
    router_.add("GET", "/queues/{topic}/messages", right::read, named("messages"));
    router_.add("GET", "/broken", right::read,
                [](const request&) -> task<response> { throw std::runtime_error("bug"); });
  }
  response ask(const std::string& method, const std::string& path) {
    response out;
    int answers = 0;
    request r;
    r.method = method;
    r.path = path;
    router_.serve(r, [&](response a) {
      out = std::move(a);
      ++answers;
    });
    EXPECT_EQ(answers, 1);
    return out;
  }
  router router_;
};

TEST_F(RouterTest, PathAndMethodChooseTheHandler) {
  EXPECT_EQ(ask("GET", "/rules").body, "list");
  EXPECT_EQ(ask("GET", "/rules/a").body, "one id=a");
  EXPECT_EQ(ask("POST", "/rules/a").body, "change id=a");
  EXPECT_EQ(ask("GET", "/queues/q/messages").body, "messages topic=q");
  EXPECT_EQ(ask("HEAD", "/rules").body, "list");
}
TEST_F(RouterTest, ALiteralPartWinsOverAParameter) {
  EXPECT_EQ(ask("GET", "/rules/best").body, "best");
  EXPECT_EQ(ask("POST", "/rules/best").body, "change id=best");
}
TEST_F(RouterTest, ParametersAreDecodedAndMayHoldASlash) {
  EXPECT_EQ(ask("GET", "/rules/a%2Fb+c").body, "one id=a/b+c");
  EXPECT_EQ(ask("GET", "/rules/a%2").status, 400);
  EXPECT_EQ(ask("GET", "/rules/%zz").status, 400);
}
TEST_F(RouterTest, UnknownPathsAre404) {
  for (const char* path :
       {"/", "/rule", "/rules/", "/rules/a/b", "/rules/a/", "//rules", "/queues//messages"}) {
    const auto r = ask("GET", path);
    EXPECT_EQ(r.status, 404) << path;
    EXPECT_EQ(r.content_type, "application/json");
    EXPECT_NE(r.body.find("there is no route"), std::string::npos);
  }
}
TEST_F(RouterTest, OtherMethodsAre405AndTheAllowedOnesAreTold) {
  const auto r = ask("DELETE", "/rules/a");
  EXPECT_EQ(r.status, 405);
  ASSERT_EQ(r.headers.size(), 1u);
  EXPECT_EQ(r.headers[0].first + ": " + r.headers[0].second, "Allow: GET, POST");
}
TEST_F(RouterTest, HeadHasNoEffect) {
  router_.add("GET", "/queues/{topic}/taken", right::operate, named("take"));
  EXPECT_EQ(ask("GET", "/queues/q/taken").status, 200);
  EXPECT_EQ(ask("HEAD", "/queues/q/taken").status, 405);
}
TEST_F(RouterTest, ARouteSaysWhichRightItNeeds) {
  router_.add("DELETE", "/rules/{id}", right::operate, named("remove"));
  router_.add("GET", "/healthz", right::none, named("health"));
  const auto needs = [&](const char* method, const char* path) {
    return router_.needs({.method = method, .path = path}).needs;
  };
  EXPECT_EQ(needs("GET", "/rules/a"), right::read);
  EXPECT_EQ(needs("HEAD", "/rules/a"), right::read);
  EXPECT_EQ(needs("DELETE", "/rules/a"), right::operate);
  EXPECT_EQ(needs("GET", "/none"), right::none);
  EXPECT_EQ(router_.needs({.method = "GET", .path = "/queues/a%2Fb/messages"}).queue, "a/b");
}
TEST_F(RouterTest, AHandlerThatThrowsIs500) { EXPECT_EQ(ask("GET", "/broken").status, 500); }

TEST(Http, QueriesAreDecoded) {
  const auto q = parse_query("a=1&b=x+y%26z&&c&a=2&d=%C3%A9");
  ASSERT_TRUE(q);
  const std::map<std::string, std::string> want{{"a", "2"}, {"b", "x y&z"}, {"c", ""}, {"d", "é"}};
  EXPECT_EQ(*q, want);
  EXPECT_FALSE(parse_query("a=%"));
  EXPECT_FALSE(parse_query("%4=1"));
}
TEST(Http, ErrorsAreJsonWhateverTheyQuote) {
  EXPECT_EQ(error_response(400, "a \"b\"\n\xFF", "do c").body,
            "{\"error\":\"a \\\"b\\\"\\n\xEF\xBF\xBD\",\"hint\":\"do c\"}\n");
}

TEST(Route, ChecksItsPreconditionAndThenItsQueryBeforeTheHandlerRuns) {
  const auto show = [](const request& r) {
    return respond_with(text_response(200, r.text("group") + std::to_string(r.number("max"))));
  };
  router group, all;
  group.add("GET", "/api/strict", right::read, show)
      .query({param::required_name("group"), param::page_size(7)});
  group.add("GET", "/probe", right::read, show).query({param::text("group"), param::page_size(7)});
  bool enabled = true;
  all.add_all(std::move(group), [&](const request&) {
    return enabled ? std::nullopt : std::optional(failure(text_response(404, "disabled")));
  });
  const auto get = [&](const char* path, const char* query) {
    std::string body;
    all.serve({.method = "GET", .path = path, .query = *parse_query(query)},
              [&](const response& r) { body += r.body; });
    return body;
  };
  const auto error = [](const char* text) { return error_response(400, text).body; };

  EXPECT_EQ(get("/api/strict", "group=g"), "g7");
  EXPECT_EQ(get("/api/strict", "group=g&max=9"), "g9");
  EXPECT_EQ(get("/api/strict", ""), error("group is missing"));
  EXPECT_EQ(get("/api/strict", "group=g&x=1"), error("there is no parameter x"));
  EXPECT_EQ(get("/probe", "x=1"), "7");
  EXPECT_EQ(get("/api/strict", "group=g&max=0"), error("max must be from 1 to 1000"));
  enabled = false;
  EXPECT_EQ(get("/api/strict", ""), "disabled");
}

}  // namespace
}  // namespace dunlin::api

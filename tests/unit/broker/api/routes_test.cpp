#include "broker/api/routes.hpp"

#include <gtest/gtest.h>

#include <deque>

#include "base/version.hpp"
#include "broker/api/http/proto_json.hpp"
#include "proto/api.pb.h"
#include "rules/record.hpp"
#include "tests/fakes/fake_provider.hpp"

namespace dunlin::api {
namespace {

// Remembers what was asked and answers when the test says so.
class fake_queue : public rules::embedded_queue {
 public:
  send_limits limits() const override { return limits_; }
  void send(const std::string& topic, std::vector<rules::queue_message> batch,
            std::function<void(rules::queue_result)> done) override {
    topic_ = topic;
    sent_ = std::move(batch);
    waiting_.push_back(std::move(done));
  }
  void receive(const rules::receive_request&, std::function<void(rules::received)>) override {}
  std::function<void()> poll(const rules::receive_request& what,
                             std::function<void(rules::received)> done) override {
    asked_ = what;
    receiver_ = std::move(done);
    return [this] { receiver_({}); };
  }
  void describe(std::function<void(std::vector<rules::topic_status>)> done) override {
    done(topics_);
  }
  void peek(const std::string&, uint64_t, size_t,
            std::function<void(absl::StatusOr<std::vector<rules::queue_message>>)> done) override {
    done(absl::NotFoundError("there is no such queue"));
  }
  void remove_group(const std::string& topic, const std::string& group,
                    std::function<void(bool)> done) override {
    done(topic == "up" && group == "g");
  }
  void purge(const std::string&, bool,
             std::function<void(absl::StatusOr<uint64_t>)> done) override {
    done(absl::NotFoundError("there is no such queue"));
  }
  void ack(const std::string& topic, const std::string& group,
           std::vector<rules::queue_message> messages,
           std::function<void(rules::queue_result)> done) override {
    topic_ = topic + "/" + group;
    sent_ = std::move(messages);
    waiting_.push_back(std::move(done));
  }
  void nack(const std::string& topic, const std::string& group, rules::queue_message message,
            std::chrono::milliseconds delay,
            std::function<void(rules::queue_result)> done) override {
    topic_ = topic + "/" + group + "/" + std::to_string(delay.count());
    sent_.push_back(std::move(message));
    waiting_.push_back(std::move(done));
  }
  void close() override {
    receiver_ = nullptr;
    waiting_.clear();
  }
  void answer(rules::queue_result r) {
    auto done = std::move(waiting_.front());
    waiting_.pop_front();
    done(std::move(r));
  }

  send_limits limits_{
      .messages_max = 4, .bytes_max = 1000, .body_bytes_max = 500, .mixed_properties = true};
  std::vector<rules::topic_status> topics_;
  std::string topic_;
  std::vector<rules::queue_message> sent_;
  rules::receive_request asked_;
  std::deque<std::function<void(rules::queue_result)>> waiting_;
  std::function<void(rules::received)> receiver_;
};

class RoutesTest : public ::testing::Test {
 protected:
  RoutesTest() {
    node_.on_metrics = [](const auto& all, const auto& cluster) {
      return "rules " + std::to_string(all.size()) + (cluster ? " " + cluster->name : "") + "\n";
    };
    node_.fake_rules.on_dead_letters =
        [this](const std::string& rule, const auto& query) -> result<rules::dead_letter_page> {
      if (rule != "r") return error_response(404, "there is no rule");
      asked_max_ = query.most;
      return rules::dead_letter_page{letters_};
    };
    node_.queue = queue_;
    routes_ = make_routes(node_);
  }
  ~RoutesTest() override { queue_->close(); }  // ends the tasks that wait for it
  // The answer, or status 0 while there is none.
  void start(const std::string& method, const std::string& target, const std::string& body = "") {
    answers_ = 0;
    answer_ = {};
    answer_.status = 0;
    request r;
    r.method = method;
    const size_t question = target.find('?');
    r.path = target.substr(0, question);
    if (question != target.npos) r.query = *parse_query(target.substr(question + 1));
    r.body = body;
    routes_.serve(r, [this](response a) {
      answer_ = std::move(a);
      ++answers_;
    });
  }
  response ask(const std::string& method, const std::string& target, const std::string& body = "") {
    start(method, target, body);
    EXPECT_EQ(answers_, 1) << target;
    return answer_;
  }

  std::vector<rules::dead_letter> letters_;
  size_t asked_max_ = 0;
  std::shared_ptr<fake_queue> queue_ = std::make_shared<fake_queue>();
  fakes::fake_provider node_;
  router routes_;
  response answer_;
  int answers_ = 0;
};

TEST_F(RoutesTest, HealthAndReadinessTellWhatIsWrong) {
  EXPECT_EQ(ask("GET", "/healthz").body, "{\"status\":\"ok\",\"reasons\":[]}\n");
  EXPECT_EQ(ask("GET", "/readyz").status, 200);
  node_.not_ready_reasons = {"draining"};
  EXPECT_EQ(ask("GET", "/readyz").status, 503);
  EXPECT_EQ(answer_.body, "{\"status\":\"not ready\",\"reasons\":[\"draining\"]}\n");
  EXPECT_EQ(ask("GET", "/healthz").status, 200);
  node_.fault_texts = {"reactor 1 has been stalled for 7 s"};
  EXPECT_EQ(ask("GET", "/healthz").status, 503);
  EXPECT_EQ(answer_.body,
            "{\"status\":\"faulty\",\"reasons\":[\"reactor 1 has been stalled for 7 s\"]}\n");
}
TEST_F(RoutesTest, TheIndexListsEveryRoute) {
  Index index;
  ASSERT_FALSE(from_json(ask("GET", "/api/v1").body, index));
  std::set<std::string> told;
  for (const auto& r : index.routes()) told.insert(r.method() + ' ' + r.path() + ' ' + r.role());
  EXPECT_EQ(told.size(), routes_.routes().size());
  for (const char* route : {"GET /api/v1 viewer", "GET /api/v1/rules/{id}/dead-letters viewer",
                            "DELETE /api/v1/bans/{kind}/{value} operator", "GET /healthz anybody"})
    EXPECT_TRUE(told.contains(route)) << route;
}
TEST_F(RoutesTest, MetricsAreTextWithTheRulesIn) {
  node_.fake_rules.all.resize(2);
  queue_->topics_ = {{.name = "up", .groups = {{.name = "g", .lag = 7}}}};
  const std::string body = ask("GET", "/metrics").body;
  EXPECT_TRUE(body.starts_with("rules 2\n")) << body;
  EXPECT_NE(body.find("dunlin_queue_lag{queue=\"up\",group=\"g\"} 7\n"), std::string::npos) << body;
  EXPECT_EQ(answer_.content_type, "text/plain; version=0.0.4; charset=utf-8");
}
TEST_F(RoutesTest, ANodeAloneSaysSo) {
  EXPECT_EQ(ask("GET", "/api/v1/cluster").status, 404);
  EXPECT_NE(answer_.body.find("not part of a cluster"), std::string::npos);
}
TEST_F(RoutesTest, ANodeOfAClusterTellsOfTheOthers) {
  node_.queue = nullptr;
  std::optional<operate::cluster_facts>& facts = node_.join_cluster().known;
  facts = operate::cluster_facts{.name = "c", .self = {.name = "n1"}};
  facts->others = {{.name = "n2", .standing = "dead"},
                   {.name = "n3", .standing = "alive", .link = operate::peer_facts{.topics = 7}}};
  Cluster c;
  ASSERT_FALSE(from_json(ask("GET", "/api/v1/cluster").body, c));
  EXPECT_EQ(c.self().name(), "n1");
  ASSERT_EQ(c.others_size(), 2);
  EXPECT_FALSE(c.others(0).has_link());
  EXPECT_EQ(c.others(0).standing(), "dead");
  EXPECT_EQ(c.others(1).link().topics(), 7);
  const auto metrics_of_node = [this] {
    const std::string all = ask("GET", "/metrics").body;
    return all.substr(0, all.find("# HELP dunlin_share_"));
  };
  EXPECT_EQ(metrics_of_node(), "rules 0 c\n");
  facts = std::nullopt;  // it is too busy
  EXPECT_EQ(ask("GET", "/api/v1/cluster").status, 503);
  EXPECT_EQ(metrics_of_node(), "rules 0\n");
}
TEST_F(RoutesTest, TheNodeThatHasTheClientAnswers) {
  node_.fake_clients.on_find = [](const auto&) { return operate::session_facts{.node = "n2"}; };
  std::string asked;
  node_.join_cluster().on_ask = [&](const std::string& node, const request& r) {
    asked = node + " " + r.method + " " + r.path;
    return text_response(200, "from n2");
  };
  EXPECT_EQ(ask("GET", "/api/v1/clients/a%2Fb").body, "from n2");
  EXPECT_EQ(asked, "n2 GET /api/v1/clients/a%2Fb");
  EXPECT_EQ(ask("DELETE", "/api/v1/clients/c").body, "from n2");
  request r{.method = "GET", .path = "/api/v1/clients/c"};
  r.from_node = true;  // the client has moved meanwhile: it is not looked for in circles
  routes_.serve(r, [this](response a) { answer_ = std::move(a); });
  EXPECT_EQ(answer_.status, 404);
}
TEST_F(RoutesTest, AClientIsNotShownWithoutItsSubscriptions) {
  node_.fake_clients.on_find = [](const std::string& id) {
    return operate::session_facts{.found = true, .client_id = id};
  };
  EXPECT_EQ(ask("GET", "/api/v1/clients/c").status, 200);
  node_.fake_clients.on_subscriptions = [](const auto&) { return node_timeout(); };
  EXPECT_EQ(ask("GET", "/api/v1/clients/c").status, 503);
}
TEST_F(RoutesTest, TheNodeTellsItsFacts) {
  Node& own = node_.node_status;
  own.set_uptime_s(1.5);
  own.set_connections(3);
  own.set_sessions(4);
  own.set_subscriptions(5);
  own.set_retained_messages(6);
  own.set_reactors(2);
  own.set_roles("none");
  EXPECT_EQ(ask("GET", "/api/v1/node").body,
            "{\"name\":\"n1\",\"version\":\"" + std::string(version) +
                "\",\"uptimeS\":1.5,\"connections\":3,\"sessions\":4,\"subscriptions\":5,"
                "\"retainedMessages\":6,"
                "\"reactors\":2,\"state\":\"ready\",\"reasons\":[],"
                "\"roles\":\"none\",\"storeRefuses\":false,\"configurationRefused\":false,"
                "\"loginServiceFails\":false,\"jwtKeys\":\"\","
                "\"messagesIn\":0,\"messagesOut\":0}\n");
}
TEST_F(RoutesTest, EveryRouteOfTheApiRefusesAnUnknownParameter) {
  size_t refused = 0;
  for (const route& r : routes_.routes()) {
    if (!r.pattern.starts_with("/api/")) continue;
    const response answer = ask(r.method, r.pattern + "?clustr=true");
    EXPECT_GE(answer.status, 400) << r.method << ' ' << r.pattern;
    refused += answer.body.find("there is no parameter clustr") != std::string::npos;
  }
  EXPECT_GT(refused, 40u) << "the others lack a required parameter, or a feature of the node";
  EXPECT_EQ(ask("GET", "/api/v1/node?cluster=yes").status, 400);
  EXPECT_EQ(ask("GET", "/readyz?from=balancer").status, 200);
}
TEST_F(RoutesTest, MeasuredTopicsTellTheirCounts) {
  Topic& topic = *node_.counted_topics.add_topics();
  topic.set_filter("a/#");
  topic.set_messages_in(1);
  topic.set_bytes_in(2);
  topic.set_messages_out(3);
  topic.set_bytes_out(4);
  topic.set_dropped(5);
  EXPECT_EQ(ask("GET", "/api/v1/topics").body,
            "{\"topics\":[{\"filter\":\"a/#\",\"messagesIn\":1,\"bytesIn\":2,\"messagesOut\":3,"
            "\"bytesOut\":4,\"dropped\":5}]}\n");
}
TEST_F(RoutesTest, DeadLettersAreShownWithTheirReasonAndMessage) {
  rules::device_message m;
  m.topic = "s/t", m.payload = "21", m.client_id = "c";
  m.qos = 1, m.born_ms = 5;
  m.user_properties.emplace_back("k", "v");
  rules::dead_letter whole{7, 40010, "message too big", {}};
  rules::append_record(m, whole.record);
  letters_ = {whole, {8, 0, "damaged", std::string("\xff\x00", 2)}};
  EXPECT_EQ(
      ask("GET", "/api/v1/rules/r/dead-letters?max=5").body,
      "{\"deadLetters\":[{\"timeMs\":7,\"reason\":\"message too big\",\"code\":40010,\"topic\":"
      "\"s/t\",\"clientId\":\"c\",\"qos\":1,\"bornMs\":5,\"properties\":{\"k\":\"v\"},\"body\":"
      "\"21\"},{\"timeMs\":8,\"reason\":\"damaged\",\"code\":0,\"topic\":\"\",\"clientId\":\"\","
      "\"qos\":0,\"bornMs\":0,\"properties\":{},\"bodyBase64\":\"/wA=\"}],\"next\":\"\"}\n");
  EXPECT_EQ(asked_max_, 5u);
  EXPECT_EQ(ask("GET", "/api/v1/rules/none/dead-letters").status, 404);
  EXPECT_EQ(ask("GET", "/api/v1/rules/r/dead-letters?max=0").status, 400);
  EXPECT_EQ(ask("GET", "/api/v1/rules/r/dead-letters?of=x").status, 400);
}
TEST_F(RoutesTest, RulesAreShownWithPlainNumbers) {
  EXPECT_EQ(ask("GET", "/api/v1/rules").body, "{\"rules\":[],\"notHeard\":[]}\n");
  rules::rule_status r;
  r.id = "report";
  r.type = "outbound";
  r.state = "retrying";
  r.taken = 12'345'678'901;
  r.rate = 0.5;
  r.last_error = "topic \"q\" is missing\xFF";
  r.last_error_ms = 1'700'000'000'123;
  node_.fake_rules.all = {r};
  ask("GET", "/api/v1/rules/report");
  EXPECT_EQ(
      answer_.body,
      "{\"id\":\"report\",\"type\":\"outbound\",\"topic\":\"\",\"queue\":\"\",\"group\":\"\","
      "\"state\":\"retrying\","
      "\"taken\":12345678901,\"sent\":0,\"refused\":0,\"deadLetters\":0,\"expired\":0,\"rate\":0.5,"
      "\"lag\":0,"
      "\"oldestMs\":0,\"spoolBytes\":0,\"lastError\":\"topic \\\"q\\\" is missing\xEF\xBF\xBD\","
      "\"lastErrorMs\":1700000000123,\"damaged\":0,\"source\":\"api\",\"deadLettersKept\":0,"
      "\"connector\":\"\",\"topics\":[],\"clients\":[],\"omittedProperties\":0,"
      "\"localPrefix\":\"\",\"remotePrefix\":\"\",\"backlog\":0,\"deadLettersDropped\":0,"
      "\"dropped\":0,\"dropping\":false,\"condition\":\"\",\"filtered\":0,\"unreadable\":0}\n");
  std::string one = answer_.body;
  one.pop_back();
  EXPECT_EQ(ask("GET", "/api/v1/rules").body, "{\"rules\":[" + one + "],\"notHeard\":[]}\n");
  EXPECT_EQ(ask("GET", "/api/v1/rules/none").status, 404);
}

TEST_F(RoutesTest, ALongPollAnswersWhenTheQueueDoes) {
  start("GET", "/api/v1/queues/up/messages?group=g&max=5&wait=20s&invisible=1500");
  EXPECT_EQ(answers_, 0);
  EXPECT_EQ(queue_->asked_.topic, "up");
  EXPECT_EQ(queue_->asked_.group, "g");
  EXPECT_EQ(queue_->asked_.messages_max, 5u);
  EXPECT_EQ(queue_->asked_.wait.count(), 20'000);
  EXPECT_EQ(queue_->asked_.invisible.count(), 1500);
  rules::received got;
  got.messages.resize(2);
  auto& text = got.messages[0];
  text.body = "21.5";
  text.tag = "t";
  text.keys = {"k"};
  text.properties = {{"qoslevel", "1"}};
  text.message_id = "m";
  text.born_ms = 7;
  text.receipt = "r";
  text.attempt = 2;
  got.messages[1].body = std::string("\x00\xFF", 2);
  queue_->receiver_(got);
  EXPECT_EQ(answers_, 1);
  EXPECT_EQ(
      answer_.body,
      R"({"messages":[{"tag":"t","keys":["k"],"properties":{"qoslevel":"1"},"messageGroup":"",)"
      R"("messageId":"m","bornMs":7,"receipt":"r","attempt":2,"body":"21.5"},)"
      R"({"tag":"","keys":[],"properties":{},"messageGroup":"","messageId":"","bornMs":0,)"
      R"("receipt":"","attempt":0,"bodyBase64":"AP8="}]})"
      "\n");
}
TEST_F(RoutesTest, AWaitWithoutAUnitIsInSecondsUpToAMinute) {
  for (const auto& [given, ms] : {std::pair{"30", 30'000},
                                  {"60", 60'000},
                                  {"0", 0},
                                  {"61", 61},
                                  {"30ms", 30},
                                  {"1m", 60'000}}) {
    start("GET", std::string("/api/v1/queues/up/messages?group=g&wait=") + given);
    EXPECT_EQ(queue_->asked_.wait.count(), ms) << given;
  }
}
TEST_F(RoutesTest, MessagesThatTheClientCannotGetAreGivenBack) {
  start("GET", "/api/v1/queues/up/messages?group=g&wait=20s");
  rules::received got;
  got.messages.resize(2);
  got.messages[1].receipt = "r2";
  queue_->receiver_(got);
  answer_.undelivered();
  EXPECT_EQ(queue_->topic_, "up/g/0");
  ASSERT_EQ(queue_->sent_.size(), 2u);
  EXPECT_EQ(queue_->sent_[1].receipt, "r2");
}
TEST_F(RoutesTest, ALongPollEndsWithItsClient) {
  request r{.method = "GET", .path = "/api/v1/queues/up/messages"};
  r.query = {{"group", "g"}, {"wait", "20s"}};
  routes_.serve(r, [this](const response&) { ++answers_; });
  EXPECT_EQ(answers_, 0);
  (*r.on_hang_up)();
  EXPECT_EQ(answers_, 1);
}
TEST_F(RoutesTest, QueuesAndTheirGroupsAreShownAndGroupsRemoved) {
  queue_->topics_ = {
      {.name = "up",
       .messages = 9,
       .bytes = 900,
       .expired = 3,
       .groups = {{.name = "g", .lag = 7, .delivered = 2, .damaged = 1, .idle_s = 1.5}}}};
  const std::string groups =
      R"("groups":[{"group":"g","lag":7,"delivered":2,"damaged":1,"idleS":1.5}]})";
  EXPECT_EQ(ask("GET", "/api/v1/queues").body,
            R"({"queues":[{"topic":"up","messages":9,"bytes":900,"expired":3,)" + groups + "]}\n");
  EXPECT_EQ(ask("GET", "/api/v1/queues/up/groups").body, "{" + groups + "\n");
  EXPECT_EQ(ask("GET", "/api/v1/queues/none/groups").status, 404);
  EXPECT_EQ(ask("DELETE", "/api/v1/queues/up/groups/g").body, "{\"count\":1}\n");
  EXPECT_EQ(ask("DELETE", "/api/v1/queues/up/groups/none").status, 404);
}
TEST_F(RoutesTest, ALongPollThatCannotBeIsToldAtOnce) {
  for (const char* bad : {"", "?group=", "?group=a/b", "?group=g&max=0", "?group=g&max=1001",
                          "?group=g&max=many", "?group=g&wait=61s", "?group=g&wait=-1",
                          "?group=g&invisible=1ms", "?group=g&waite=1", "?group=g&max=1s"}) {
    EXPECT_EQ(ask("GET", std::string("/api/v1/queues/up/messages") + bad).status, 400) << bad;
    EXPECT_FALSE(queue_->receiver_) << bad;
  }
  EXPECT_EQ(ask("GET", "/api/v1/queues/a%2Fb/messages?group=g").status, 400);
}
TEST_F(RoutesTest, TheQueuesFailuresHaveTheirStatus) {
  const std::pair<rules::outcome, int> expected[] = {{rules::outcome::retry, 503},
                                                     {rules::outcome::misconfigured, 409},
                                                     {rules::outcome::refused, 422}};
  for (const auto& [what, status] : expected) {
    start("GET", "/api/v1/queues/up/messages?group=g");
    queue_->receiver_({.result = {what, 0, "why"}, .messages = {}});
    EXPECT_EQ(answer_.status, status);
    EXPECT_NE(answer_.body.find("\"why\""), std::string::npos);
  }
}
TEST_F(RoutesTest, OneMessageIsPutWithItsProperties) {
  start(
      "POST", "/api/v1/queues/down/messages",
      R"({"body": "on", "tag": "x", "keys": ["k"], "properties": {"mqttSecondTopic": "/room1/set", "a": "b"}})");
  EXPECT_EQ(answers_, 0);
  EXPECT_EQ(queue_->topic_, "down");
  ASSERT_EQ(queue_->sent_.size(), 1u);
  const auto& m = queue_->sent_[0];
  EXPECT_EQ(m.body, "on");
  EXPECT_EQ(m.tag, "x");
  EXPECT_EQ(m.keys, std::vector<std::string>{"k"});
  const std::vector<rules::property> properties{{"a", "b"}, {"mqttSecondTopic", "/room1/set"}};
  EXPECT_EQ(m.properties, properties);
  EXPECT_EQ(m.message_id, "id1");
  EXPECT_EQ(m.born_ms, 1'700'000'000'000);
  queue_->answer({});
  EXPECT_EQ(answer_.status, 200);
  EXPECT_EQ(answer_.body, "{\"messageIds\":[\"id1\"]}\n");
}
TEST_F(RoutesTest, SeveralMessagesArePutTogether) {
  start("POST", "/api/v1/queues/down/messages",
        R"({"messages": [{"bodyBase64": "AP8="}, {"body": "", "message_id": "mine"}]})");
  ASSERT_EQ(queue_->sent_.size(), 2u);
  EXPECT_EQ(queue_->sent_[0].body, std::string("\x00\xFF", 2));
  EXPECT_EQ(queue_->sent_[1].message_id, "mine");
  queue_->answer({rules::outcome::retry, 0, "full"});
  EXPECT_EQ(answer_.status, 503);
}
TEST_F(RoutesTest, APutThatCannotBeIsToldAtOnce) {
  const auto put = [this](const std::string& body) {
    return ask("POST", "/api/v1/queues/q/messages", body).status;
  };
  EXPECT_EQ(put(""), 400);
  EXPECT_EQ(put("on"), 400);
  EXPECT_EQ(put("{}"), 400);
  EXPECT_EQ(put(R"({"nothing": 1})"), 400);
  EXPECT_EQ(put(R"({"body": "a", "bodyBase64": "YQ=="})"), 400);
  EXPECT_EQ(put(R"({"messages": [{"tag": "x"}]})"), 400);
  EXPECT_EQ(put(R"({"messages": [{"body": "x"}], "body": "y"})"), 400);
  EXPECT_EQ(put(R"({"messages": [{"body": "x", "messageGroup": "g"}, {"body": "y"}]})"), 400);
  EXPECT_EQ(put(R"({"body": ")" + std::string(501, 'x') + "\"}"), 413);
  EXPECT_EQ(
      put(R"({"messages": [{"body":"1"},{"body":"2"},{"body":"3"},{"body":"4"},{"body":"5"}]})"),
      413);
  const std::string big = R"({"body": ")" + std::string(400, 'x') + "\"}";
  EXPECT_EQ(put("{\"messages\": [" + big + "," + big + "," + big + "]}"), 413);
  EXPECT_TRUE(queue_->sent_.empty());
}
TEST_F(RoutesTest, ReceiptsAreAcknowledgedTogether) {
  start("POST", "/api/v1/queues/q/ack", R"({"group": "g", "receipts": ["r1", "r2"]})");
  EXPECT_EQ(queue_->topic_, "q/g");
  ASSERT_EQ(queue_->sent_.size(), 2u);
  EXPECT_EQ(queue_->sent_[1].receipt, "r2");
  queue_->answer({});
  EXPECT_EQ(answer_.body, "{\"count\":2,\"refused\":[]}\n");
  start("POST", "/api/v1/queues/q/ack", R"({"group": "g", "receipts": ["r1", "r2"]})");
  queue_->answer({rules::outcome::refused, 0, "one is refused", {"r2"}});
  EXPECT_EQ(answer_.body, "{\"count\":1,\"refused\":[\"r2\"]}\n");
  EXPECT_EQ(answer_.status, 200);
  start("POST", "/api/v1/queues/q/ack", R"({"group": "g", "receipts": ["r1", "r2"]})");
  queue_->answer({rules::outcome::refused, 0, "both are refused", {"r1", "r2"}});
  EXPECT_EQ(answer_.body, "{\"count\":0,\"refused\":[\"r1\",\"r2\"]}\n");
  EXPECT_EQ(answer_.status, 422);
  EXPECT_EQ(ask("POST", "/api/v1/queues/q/ack", R"({"group": "g"})").status, 400);
  EXPECT_EQ(ask("POST", "/api/v1/queues/q/ack", R"({"receipts": ["r"]})").status, 400);
  EXPECT_EQ(ask("POST", "/api/v1/queues/q/ack", R"({"group": "g", "receipts": [{}]})").status, 400);
}
TEST_F(RoutesTest, NackAnswersWhenTheLastIsGivenBackAndTellsWhatIsRefused) {
  start("POST", "/api/v1/queues/q/nack",
        R"({"group": "g", "receipts": ["r1", "r2", "r3"], "delayMs": 250})");
  EXPECT_EQ(queue_->topic_, "q/g/250");
  queue_->answer({});
  queue_->answer({rules::outcome::refused, 0, "unknown receipt", {"r2"}});
  EXPECT_EQ(answers_, 0);
  queue_->answer({});
  EXPECT_EQ(answers_, 1);
  EXPECT_EQ(answer_.body, "{\"count\":2,\"refused\":[\"r2\"]}\n");
  EXPECT_EQ(
      ask("POST", "/api/v1/queues/q/nack", R"({"group": "g", "receipts": ["r"], "delayMs": -1})")
          .status,
      400);
  EXPECT_EQ(
      ask("POST", "/api/v1/queues/q/nack", R"({"group": "g", "receipts": ["r"], "delayMs": "NaN"})")
          .status,
      400);
}
TEST_F(RoutesTest, WithoutAQueueOfItsOwnTheNodeSaysWhy) {
  node_.queue = nullptr;
  EXPECT_EQ(ask("GET", "/api/v1/queues/q/messages?group=g").status, 404);
  EXPECT_NE(answer_.body.find("RocketMQ"), std::string::npos);
}

}  // namespace
}  // namespace dunlin::api

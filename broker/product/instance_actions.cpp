// Groups, the one instance that a node or a cluster is, and their tags. The catalog keeps them for
// backends that list them; any client may use any group.
#include <absl/strings/ascii.h>
#include <google/protobuf/struct.pb.h>

#include <algorithm>
#include <map>

#include "broker/product/actions.hpp"
#include "proto/catalog.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

using catalog::Resource;
using tags = std::map<std::string, std::string>;

const std::string path = "/api/v1/resources";
constexpr const char* the_instance = "instance";  // as the ID of a resource

bool is_group(std::string_view id) { return id.starts_with("GID_") || id.starts_with("GID-"); }

tags tags_of(const Resource& r) { return {r.tags().begin(), r.tags().end()}; }

// A wanted tag without a value stands for any value.
bool has_all(const Resource& r, const tags& wanted) {
  return std::ranges::all_of(wanted, [&](const auto& tag) {
    const auto at = r.tags().find(tag.first);
    return at != r.tags().end() && (tag.second.empty() || tag.second == at->second);
  });
}

// Those of Tag.1.Key and Tag.1.Value, and of the JSON in Tags.
api::result<tags> read_tags(const exchange& x) {
  tags out;
  for (int i = 1;; ++i) {
    const std::string name = "Tag." + std::to_string(i);
    if (!x.given.has(name + ".Key")) break;
    out[x[name + ".Key"]] = x[name + ".Value"];
  }
  google::protobuf::ListValue list;
  const bool is_json =
      x["Tags"].empty() ? !x.given.has("Tags.1.Key") : !api::from_json(x["Tags"], list);
  for (const auto& one : list.values()) {
    std::string key, value;
    for (const auto& [name, text] : one.struct_value().fields())
      (absl::AsciiStrToLower(name).ends_with("key") ? key : value) = text.string_value();
    out[key] = value;
  }
  if (is_json && !out.contains("")) return out;
  return wrong_parameter(R"(each tag has a key; Tags is [{"key": "site", "value": "north"}])");
}

void add_tags(const Resource& from, google::protobuf::RepeatedPtrField<Groups::Tag>& to) {
  for (const auto& [key, value] : tags_of(from)) {
    auto& tag = *to.Add();
    tag.set_tag_key(key);
    tag.set_tag_value(value);
  }
}

// A resource that is not stored has no ID.
task<Resource> find_resource(const exchange& x, std::string id) {
  auto found = co_await x.look_for<Resource>("GET", path + '/' + api::percent_encode(id));
  co_return std::move(found).value_or(Resource());
}

// -- groups ---------------------------------------------------------------------

std::optional<api::failure> check_group(const exchange& x) {
  if (is_group(x["GroupId"])) return std::nullopt;
  return wrong_parameter("GroupId must begin with GID_ or GID-");
}

task<Result> create_group(const exchange& x) {
  const auto given = read_tags(x);
  if (!given) co_return given.error();
  if (const auto wrong = check_group(x)) co_return *wrong;
  Resource r = co_await find_resource(x, x["GroupId"]);
  if (!r.id().empty())  // the product spells the code so
    co_return refusal(400, "GroupIdAlreadyExsited", "the group " + r.id() + " exists");
  r.set_id(x["GroupId"]);
  r.mutable_tags()->insert(given->begin(), given->end());
  co_await x.ask("POST", path, r);
  co_return Result();
}

task<Result> delete_group(const exchange& x) {
  if (const auto wrong = check_group(x)) co_return *wrong;
  co_await x.look_for("DELETE", path + '/' + api::percent_encode(x["GroupId"]));
  co_return Result();
}

task<Groups> list_groups(const exchange& x) {
  const auto wanted = read_tags(x);
  if (!wanted) co_return wanted.error();
  Groups out;
  std::string from;
  do {
    const auto page =
        co_await x.ask_query<catalog::Resources>(path, "from=" + api::percent_encode(from));
    for (const Resource& r : page.resources()) {
      if (!is_group(r.id()) || !has_all(r, *wanted)) continue;
      auto& one = *out.add_data();
      one.set_group_id(r.id());
      one.set_instance_id(x["InstanceId"]);
      one.set_independent_naming(true);
      one.set_create_time(r.created_ms());
      one.set_update_time(r.changed_ms());
      add_tags(r, *one.mutable_tags());
    }
    from = page.next();
  } while (!from.empty());
  co_return out;
}

// -- the instance ---------------------------------------------------------------

task<Instances> list_instances(const exchange& x) {
  const auto wanted = read_tags(x);
  if (!wanted) co_return wanted.error();
  const Resource r = co_await find_resource(x, the_instance);
  const std::string name = x.instance();
  Instances out;
  out.set_code(200);
  out.set_success(true);
  if (!has_all(r, *wanted)) co_return out;
  auto& one = *out.add_instances();
  one.set_instance_id(name);
  one.set_instance_name(name.empty() ? "dunlin" : name);
  one.set_instance_status(5);  // it runs
  add_tags(r, *one.mutable_mqtt_tags());
  co_return out;
}

// Fails unless the call names this instance.
task<Resource> find_named_instance(const exchange& x) {
  const std::string own = x.instance();
  const auto is_another = [&](const auto& p) {
    return p.first.starts_with("ResourceId.") && !own.empty() && p.second != own;
  };
  if (absl::AsciiStrToLower(x["ResourceType"]) != the_instance)
    co_return wrong_parameter("ResourceType must be instance");
  if (std::ranges::any_of(x.given.query, is_another) ||
      std::ranges::any_of(x.given.form, is_another))
    co_return refusal(400, "InstancePermissionCheckFailed", "this is the instance \"" + own + '"');
  co_return co_await find_resource(x, the_instance);
}

task<ChangedTags> store_tags(const exchange& x, Resource instance) {
  instance.set_id(the_instance);
  co_await x.ask("POST", path, instance);
  ChangedTags out;
  out.set_code(200);
  out.set_message("operation success");
  out.set_data(true);
  co_return out;
}

task<ChangedTags> tag(const exchange& x) {
  const auto given = read_tags(x);
  if (!given) co_return given.error();
  Resource r = co_await find_named_instance(x);
  for (const auto& [key, value] : *given) (*r.mutable_tags())[key] = value;
  co_return co_await store_tags(x, std::move(r));
}

task<ChangedTags> untag(const exchange& x) {
  Resource r = co_await find_named_instance(x);
  if (!x.given.has("TagKey.1") && absl::AsciiStrToLower(x["All"]) == "true") r.clear_tags();
  for (int i = 1; x.given.has("TagKey." + std::to_string(i)); ++i)
    r.mutable_tags()->erase(x["TagKey." + std::to_string(i)]);
  co_return co_await store_tags(x, std::move(r));
}

task<TaggedResources> list_tags(const exchange& x) {
  const auto wanted = read_tags(x);
  if (!wanted) co_return wanted.error();
  const Resource r = co_await find_named_instance(x);
  const std::string own = x.instance();
  TaggedResources out;
  if (!has_all(r, *wanted)) co_return out;
  for (const auto& [key, value] : tags_of(r)) {
    auto& one = *out.add_tag_resources();
    one.set_resource_id(own.empty() ? x["ResourceId.1"] : own);
    one.set_resource_type(x["ResourceType"]);
    one.set_tag_key(key);
    one.set_tag_value(value);
  }
  co_return out;
}

}  // namespace

std::vector<action> instance_actions() {
  constexpr bool in_turn = true;
  return {{"CreateGroupId", {"InstanceId", "GroupId"}, create_group, {"Tags", "Tag"}, in_turn},
          {"DeleteGroupId", {"InstanceId", "GroupId"}, delete_group},
          {"ListGroupId", {"InstanceId"}, list_groups, {"Tags", "Tag"}},
          {"ListInstances", {}, list_instances, {"Tags", "Tag"}},
          {"TagResources", {"ResourceType", "ResourceId.1", "Tag.1.Key"}, tag, {}, in_turn},
          {"UntagResources", {"ResourceType", "ResourceId.1"}, untag, {"TagKey", "All"}, in_turn},
          {"ListTagResources", {"ResourceType"}, list_tags, {"ResourceId", "Tag"}}};
}

}  // namespace dunlin::product

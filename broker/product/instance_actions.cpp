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

// Those of Tag.1.Key and Tag.1.Value, and of the JSON in Tags. Nothing: the call is refused.
std::optional<tags> read_tags(const exchange& x) {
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
  x.refuse(wrong_parameter(R"(each tag has a key; Tags is [{"key": "site", "value": "north"}])"));
  return {};
}

void add_tags(const Resource& from, google::protobuf::RepeatedPtrField<Groups::Tag>& to) {
  for (const auto& [key, value] : tags_of(from)) {
    auto& tag = *to.Add();
    tag.set_tag_key(key);
    tag.set_tag_value(value);
  }
}

// A resource that is not stored has no ID.
void with_resource(const exchange_ptr& x, const std::string& id,
                   const std::function<void(Resource&)>& then) {
  x->look_for("GET", path + '/' + api::percent_encode(id), [then](const std::string& body) {
    Resource r;
    api::from_answer(body, r);
    then(r);
  });
}

exchange::go_on answer_done(const exchange_ptr& x) {
  return [x](const std::string&) {
    Result out;
    x->answer(out);
  };
}

// -- groups ---------------------------------------------------------------------

bool names_group(const exchange& x) {
  if (is_group(x["GroupId"])) return true;
  x.refuse(wrong_parameter("GroupId must begin with GID_ or GID-"));
  return false;
}

void create_group(const exchange_ptr& x) {
  const auto given = read_tags(*x);
  if (!given || !names_group(*x)) return;
  with_resource(x, (*x)["GroupId"], [x, all = *given](Resource& r) {
    if (!r.id().empty())  // the product spells the code so
      return x->refuse({400, "GroupIdAlreadyExsited", "the group " + r.id() + " exists"});
    r.set_id((*x)["GroupId"]);
    r.mutable_tags()->insert(all.begin(), all.end());
    x->ask("POST", path, api::to_request_json(r), answer_done(x));
  });
}

void delete_group(const exchange_ptr& x) {
  if (names_group(*x))
    x->look_for("DELETE", path + '/' + api::percent_encode((*x)["GroupId"]), answer_done(x));
}

void list_groups_from(const exchange_ptr& x, const tags& wanted, const std::string& from,
                      const std::shared_ptr<Groups>& out) {
  x->ask_query("GET", path, "from=" + api::percent_encode(from), [=](const std::string& body) {
    catalog::Resources page;
    api::from_answer(body, page);
    for (const Resource& r : page.resources()) {
      if (!is_group(r.id()) || !has_all(r, wanted)) continue;
      auto& one = *out->add_data();
      one.set_group_id(r.id());
      one.set_instance_id((*x)["InstanceId"]);
      one.set_independent_naming(true);
      one.set_create_time(r.created_ms());
      one.set_update_time(r.changed_ms());
      add_tags(r, *one.mutable_tags());
    }
    page.next().empty() ? x->answer(*out) : list_groups_from(x, wanted, page.next(), out);
  });
}

void list_groups(const exchange_ptr& x) {
  if (const auto wanted = read_tags(*x))
    list_groups_from(x, *wanted, "", std::make_shared<Groups>());
}

// -- the instance ---------------------------------------------------------------

void list_instances(const exchange_ptr& x) {
  const auto given = read_tags(*x);
  if (!given) return;
  with_resource(x, the_instance, [x, wanted = *given](const Resource& r) {
    const std::string name = x->node->configured().instance();
    Instances out;
    out.set_code(200);
    out.set_success(true);
    if (!has_all(r, wanted)) return x->answer(out);
    auto& one = *out.add_instances();
    one.set_instance_id(name);
    one.set_instance_name(name.empty() ? "dunlin" : name);
    one.set_instance_status(5);  // it runs
    add_tags(r, *one.mutable_mqtt_tags());
    x->answer(out);
  });
}

bool names_instance(const exchange& x) {
  const std::string own = x.node->configured().instance();
  const auto is_another = [&](const auto& p) {
    return p.first.starts_with("ResourceId.") && !own.empty() && p.second != own;
  };
  if (absl::AsciiStrToLower(x["ResourceType"]) != the_instance)
    x.refuse(wrong_parameter("ResourceType must be instance"));
  else if (std::ranges::any_of(x.given.query, is_another) ||
           std::ranges::any_of(x.given.form, is_another))
    x.refuse({400, "InstancePermissionCheckFailed", "this is the instance \"" + own + '"'});
  else
    return true;
  return false;
}

void store_tags(const exchange_ptr& x, Resource& instance) {
  instance.set_id(the_instance);
  x->ask("POST", path, api::to_request_json(instance), [x](const std::string&) {
    ChangedTags out;
    out.set_code(200);
    out.set_message("operation success");
    out.set_data(true);
    x->answer(out);
  });
}

void tag(const exchange_ptr& x) {
  const auto given = read_tags(*x);
  if (!given || !names_instance(*x)) return;
  with_resource(x, the_instance, [x, all = *given](Resource& r) {
    for (const auto& [key, value] : all) (*r.mutable_tags())[key] = value;
    store_tags(x, r);
  });
}

void untag(const exchange_ptr& x) {
  if (!names_instance(*x)) return;
  with_resource(x, the_instance, [x](Resource& r) {
    if (!x->given.has("TagKey.1") && absl::AsciiStrToLower((*x)["All"]) == "true") r.clear_tags();
    for (int i = 1; x->given.has("TagKey." + std::to_string(i)); ++i)
      r.mutable_tags()->erase((*x)["TagKey." + std::to_string(i)]);
    store_tags(x, r);
  });
}

void list_tags(const exchange_ptr& x) {
  const auto given = read_tags(*x);
  if (!given || !names_instance(*x)) return;
  with_resource(x, the_instance, [x, wanted = *given](const Resource& r) {
    const std::string own = x->node->configured().instance();
    TaggedResources out;
    for (const auto& [key, value] : has_all(r, wanted) ? tags_of(r) : tags()) {
      auto& one = *out.add_tag_resources();
      one.set_resource_id(own.empty() ? (*x)["ResourceId.1"] : own);
      one.set_resource_type((*x)["ResourceType"]);
      one.set_tag_key(key);
      one.set_tag_value(value);
    }
    x->answer(out);
  });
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

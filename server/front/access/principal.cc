// See principal.h.

#include "server/front/access/principal.h"

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "api/identity/identity.h"
#include "api/route/full_key.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/type/v1/rights.pb.h"
#include "server/front/access/key_set.h"

namespace rasputin::server {
namespace {

// Returns a role without a name that allows these actions everywhere.
Grants Everywhere(const std::vector<type::v1::Action>& actions) {
  type::v1::Role role;
  for (const type::v1::Action action : actions) {
    type::v1::Grant* grant = role.add_grants();
    grant->set_action(action);
    if (action <= type::v1::ACTION_MANAGE) grant->set_collection("*");
  }
  return Grants({std::make_shared<const RoleIndex>(std::move(role))});
}

auth::v1::Credential CredentialOf(Principal::Proof proof) {
  switch (proof) {
    case Principal::Proof::kCertificate:
      return auth::v1::CREDENTIAL_CERTIFICATE;
    case Principal::Proof::kToken:
      return auth::v1::CREDENTIAL_TOKEN;
    case Principal::Proof::kNode:
      return auth::v1::CREDENTIAL_NODE;
    case Principal::Proof::kNone:
      break;
  }
  return auth::v1::CREDENTIAL_UNSPECIFIED;
}

}  // namespace

Principal::Principal(Proof proof, Caller named, const Permissions* permissions)
    : proof_(proof),
      provisional_(permissions == nullptr && proof != Proof::kNone),
      caller_(std::move(named)) {
  caller_.sight = this;
  if (proof == Proof::kNode) {
    grants_ = Everywhere({type::v1::ACTION_INSPECT});
  } else if (proof == Proof::kNone || caller_.user == api::kRootUser) {
    // These two keep their client ids. They may read every value anyway.
    std::vector<type::v1::Action> actions = {type::v1::ACTION_READ, type::v1::ACTION_WRITE,
                                             type::v1::ACTION_MANAGE, type::v1::ACTION_INSPECT,
                                             type::v1::ACTION_OPERATE};
    if (is_user()) actions.push_back(type::v1::ACTION_ADMIN);
    grants_ = Everywhere(actions);
    caller_.sight = nullptr;
  } else if (const auto* user =
                 permissions == nullptr ? nullptr : permissions->FindUser(caller_.user)) {
    grants_ = user->grants;
    caller_.client_id_mask = user->client_id_mask;
    if (user->limit != nullptr) limit_ = *user->limit;
  }
  if (limit_.has_value()) {
    caller_.operations_per_second = limit_->operations_per_second();
    caller_.bytes_per_second = limit_->bytes_per_second();
  }
  caller_.operates = grants_.Has(type::v1::ACTION_OPERATE);
  caller_.is_admin = grants_.Has(type::v1::ACTION_ADMIN);
}

std::string Principal::Describe() const {
  auth::v1::WhoAmIResponse response;
  response.set_user(caller_.user);
  response.set_credential(CredentialOf(proof_));
  response.set_credential_id(caller_.credential_id);
  response.set_expires_at_seconds(caller_.expires_at_seconds);
  if (limit_.has_value()) *response.mutable_limit() = *limit_;
  for (const auto& index : grants_.roles()) {
    if (!index->role().name().empty()) response.add_roles(index->role().name());
    response.mutable_grants()->MergeFrom(index->role().grants());
  }
  return response.SerializeAsString();
}

bool Principal::ShowsAllRanges() const { return grants_.Has(type::v1::ACTION_INSPECT); }

std::vector<std::pair<std::string, std::string>> Principal::ListWritable(
    const std::string& collection) const {
  std::vector<std::pair<std::string, std::string>> writable;
  for (const KeyInterval& keys : grants_.ListWritable(collection)) {
    writable.emplace_back(std::string(keys.start), std::string(keys.end));
  }
  return writable;
}

// A pattern serves as a name here, which only itself and wider patterns match.
std::vector<std::string> Principal::ListReadableCollections() const {
  std::set<std::string> patterns;
  for (const auto& index : grants_.roles()) {
    for (const type::v1::Grant& grant : index->role().grants()) {
      if (grant.action() == type::v1::ACTION_READ) patterns.insert(grant.collection());
    }
  }
  std::erase_if(patterns, [this](const std::string& one) { return !MayRead(one, "", ""); });
  return {patterns.begin(), patterns.end()};
}

// A route cache holds one descriptor for each range. So the caller gets the hull of all his keys in
// the range. Each of its bounds is a bound of a grant, or lies inside one.
bool Principal::Cut(const std::string& collection, range::RangeDescriptor* range) const {
  const uint64_t id = range->collection_id();
  if (api::CollectionOf(range->start_key()) != id) return false;
  KeyInterval bounds{api::UserKeyOf(range->start_key()), {}};
  if (api::CollectionOf(range->end_key()) == id) bounds.end = api::UserKeyOf(range->end_key());
  const std::optional<KeyInterval> own = grants_.Hull(collection, bounds);
  if (!own.has_value()) return false;
  range->set_start_key(api::FullKey(id, own->start));
  range->set_end_key(api::FullKey(own->end.empty() ? id + 1 : id, own->end));
  return true;
}

}  // namespace rasputin::server

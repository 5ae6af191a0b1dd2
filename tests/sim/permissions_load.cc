// See permissions_load.h.

#include "tests/sim/permissions_load.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <optional>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "api/identity/identity.h"
#include "api/route/full_key.h"
#include "kv/format/command.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/access/call_check.h"
#include "server/front/access/request_check.h"
#include "tests/sim/sim_clock.h"

namespace rasputin::sim {
namespace {

namespace auth_v1 = auth::v1;
using Code = absl::StatusCode;
using server::Rpc;

constexpr RealTime kTickMean = 300 * kMillisecond;
constexpr uint64_t kSharedClientId = 7777;
// These lie before all keys that the workload reads.
constexpr const char* kGuardedKeys[] = {"a0", "a1"};

template <typename List, typename Value>
bool Contains(const List& list, const Value& value) {
  return std::find(list.begin(), list.end(), value) != list.end();
}

template <typename Message>
Message DecodeAnswer(const absl::Cord& bytes) {
  Message message;
  CHECK(message.ParseFromString(std::string(bytes)));
  return message;
}

bool MayWrite(const storage::v1::AccessBook& book, const type::v1::User& user,
              const std::string& key) {
  for (const type::v1::Role& role : book.roles()) {
    if (!Contains(user.roles(), role.name())) continue;
    for (const type::v1::Grant& grant : role.grants()) {
      if (grant.start() <= key && key < grant.end()) return true;
    }
  }
  return false;
}

}  // namespace

PermissionsLoad::PermissionsLoad(Cluster* cluster, int endpoint, const Random& random)
    : cluster_(cluster), endpoint_(endpoint), random_(random), truth_(&cluster->coverage()) {
  for (int node = 0; node < cluster->stores(); ++node) {
    nodes_.push_back(
        std::make_unique<NodePermissions>(cluster, node, &truth_, random.Fork(nodes_.size() + 1)));
  }
  cluster->set_applied_listener(
      [this](int node, range::RangeId range, consensus::Index index, const absl::Cord& entry) {
        if (range.value() == api::kMetaRangeId && index > applied_) OnApplied(node, index, entry);
      });
}

bool PermissionsLoad::Converged() const {
  for (int node = 0; node < cluster_->stores(); ++node) {
    if (!cluster_->node(node).alive()) continue;
    const NodePermissions& copy = *nodes_[static_cast<size_t>(node)];
    if (copy.enforced() != truth_.revision() || copy.saved() != truth_.revision()) return false;
  }
  return true;
}

void PermissionsLoad::OnApplied(int node, consensus::Index index, const absl::Cord& entry) {
  applied_ = index;
  const kv::Command header = kv::DecodeCommand(entry).value();
  if (header.operation != kv::Operation::kMeta) return;
  // A command that was proposed at another generation is not executed.
  for (const range::ReplicaStatus& replica : cluster_->node(node).ListReplicas()) {
    const range::RangeDescriptor& range = replica.descriptor;
    if (range.range_id() == api::kMetaRangeId && range.generation() != header.generation) return;
  }
  const auto command = DecodeAnswer<storage::v1::MetaCommand>(header.body);
  if (command.has_retire_store()) maybe_retired_.insert(command.retire_store().store_id());
  if (!command.has_access()) return;
  truth_.Apply(command.access());
  if (!command.access().entry().has_token()) CheckChangesOf(command.access().entry().key());
}

void PermissionsLoad::Tick() {
  if (stopped_) return;
  constexpr void (PermissionsLoad::*kChanges[])() = {
      &PermissionsLoad::ChangeRole,   &PermissionsLoad::ChangeUser,  &PermissionsLoad::ChangeUser,
      &PermissionsLoad::ChangeToken,  &PermissionsLoad::ChangeToken, &PermissionsLoad::ChangeToken,
      &PermissionsLoad::ChangeRefusal};
  // Roles and users come first. Some changes come in pairs, so that they race.
  const uint64_t choices = truth_.revision() < 2   ? 1
                           : truth_.revision() < 5 ? 3
                                                   : std::size(kChanges);
  const auto change = kChanges[random_.Below(choices)];
  (this->*change)();
  if (random_.Chance(0.2)) (this->*change)();
  Write();
  Write();
  cluster_->scheduler().After(random_.ExponentialNs(kTickMean), "users", 0, [this] { Tick(); });
}

std::string PermissionsLoad::SomeUser() { return absl::StrCat("user", random_.Below(3)); }

PermissionsLoad::Credential PermissionsLoad::CertificateOf(const std::string& user) {
  return {user, std::string(64, user == api::kRootUser ? 'f' : user.back()), ""};
}

PermissionsLoad::Credential PermissionsLoad::SomeCredential() {
  if (tokens_.empty() || random_.Chance(0.3)) return CertificateOf(SomeUser());
  return tokens_[tokens_.size() - 1 - random_.Below(std::min<size_t>(tokens_.size(), 6))];
}

template <typename Response, typename Message>
void PermissionsLoad::Change(Rpc method, const Message& message, const std::string& key,
                             const Credential& by) {
  ++possible_changes_[key];
  const auto answered = [this, key](const server::CallResult& result) {
    if (result.code != Code::kOk) return OnRefused(key, result.code);
    const auto response = DecodeAnswer<Response>(result.body);
    std::string changed = key;  // NOLINT(performance-unnecessary-copy-*): tokens change it.
    if constexpr (std::is_same_v<Response, auth_v1::CreateTokenResponse>) {
      tokens_.push_back({response.token().user(), response.token().id(), response.text()});
      changed = "t" + response.token().id();
      ++possible_changes_[changed];
    }
    const auth_v1::Change& change = response.change();
    if (truth_.ChangesOf(changed).count(change.revision()) == 0) {
      cluster_->checkers().Report("True Rights",
                                  "a change of " + changed + " was falsely acknowledged");
    }
    for (uint64_t store = 1; store <= nodes_.size(); ++store) {
      if (Contains(change.unconfirmed_store_ids(), store)) {
        cluster_->coverage().Hit(Situation::kPermissionsUnconfirmed);
      } else if (maybe_retired_.count(store) == 0) {
        nodes_[store - 1]->OnConfirmed(change.revision());
      }
    }
  };
  const auto demand = by.user == api::kRootUser ? server::Demand::kAdmin : server::Demand::kUser;
  Send({by, method, demand, message.SerializeAsString(), "", answered});
}

void PermissionsLoad::OnRefused(const std::string& key, Code code) {
  if (code == Code::kUnknown) return;
  --possible_changes_[key];
  CheckChangesOf(key);
}

void PermissionsLoad::CheckChangesOf(const std::string& key) {
  if (truth_.ChangesOf(key).size() <= possible_changes_[key]) return;
  cluster_->checkers().Report("Exactly Once",
                              "a change of " + key + " was made twice, or reported as refused");
}

void PermissionsLoad::ChangeRole() {
  const std::string name = absl::StrCat("role", random_.Below(2));
  const Credential root = CertificateOf(api::kRootUser);
  if (random_.Chance(0.15)) {
    auth_v1::DeleteRoleRequest request;
    request.set_name(name);
    return Change<auth_v1::DeleteRoleResponse>(Rpc::kAuthDeleteRole, request, "r" + name, root);
  }
  auth_v1::PutRoleRequest request;
  request.mutable_role()->set_name(name);
  for (const char* key : kGuardedKeys) {
    if (random_.Chance(0.25)) continue;
    type::v1::Grant* grant = request.mutable_role()->add_grants();
    grant->set_action(type::v1::ACTION_WRITE);
    grant->set_collection("default");
    grant->set_start(key);
    grant->set_end(absl::StrCat(key, "z"));
  }
  Change<auth_v1::PutRoleResponse>(Rpc::kAuthPutRole, request, "r" + name, root);
}

void PermissionsLoad::ChangeUser() {
  const std::string name = SomeUser();
  const Credential root = CertificateOf(api::kRootUser);
  if (random_.Chance(0.2)) {
    auth_v1::DeleteUserRequest request;
    request.set_name(name);
    request.set_wait(true);
    return Change<auth_v1::DeleteUserResponse>(Rpc::kAuthDeleteUser, request, "u" + name, root);
  }
  auth_v1::PutUserRequest request;
  request.mutable_user()->set_name(name);
  request.mutable_user()->add_roles(absl::StrCat("role", random_.Below(2)));
  if (random_.Chance(0.3)) request.set_expected_revision(0);
  Change<auth_v1::PutUserResponse>(Rpc::kAuthPutUser, request, "u" + name, root);
}

void PermissionsLoad::ChangeToken() {
  const Credential own = SomeCredential();
  const Credential by = random_.Chance(0.5) ? own : CertificateOf(api::kRootUser);
  const Credential victim = SomeCredential();
  if (!victim.token.empty() && random_.Chance(0.5)) {
    auth_v1::DeleteTokenRequest request;
    request.set_id(victim.id);
    return Change<auth_v1::DeleteTokenResponse>(Rpc::kAuthDeleteToken, request, "t" + victim.id,
                                                by);
  }
  auth_v1::CreateTokenRequest request;
  request.set_user(own.user);
  Change<auth_v1::CreateTokenResponse>(Rpc::kAuthCreateToken, request, "", by);
}

void PermissionsLoad::ChangeRefusal() {
  const std::string key_id = CertificateOf(SomeUser()).id;
  auth_v1::RefuseCertificateRequest request;
  request.mutable_certificate()->set_key_id(key_id);
  request.set_undo(random_.Chance(0.6));
  Change<auth_v1::RefuseCertificateResponse>(Rpc::kAuthRefuseCertificate, request, "k" + key_id,
                                             CertificateOf(api::kRootUser));
}

// All users write one key under one request id during each second. Two who get the same version
// have got the same answer.
void PermissionsLoad::Write() {
  const RealTime second = cluster_->scheduler().now() / kSecond;
  const uint64_t sequence = static_cast<uint64_t>(second) + 1;
  const std::string key = kGuardedKeys[sequence % 2];
  const Credential by = SomeCredential();
  kv::v1::SetRequest request;
  request.set_key(key);
  request.set_value("v");  // [H-26] With values that differ, a shared id would be refused.
  type::v1::RequestId* id = request.mutable_request_id();
  id->set_client_id(kSharedClientId);
  id->set_sequence(sequence);
  id->set_acked_below(sequence - 1);
  id->set_issued_at_ms(
      static_cast<uint64_t>(SimClock(ClockErrors()).At(second * kSecond).wall_us / 1000));
  const auto answered = [this, key, sequence, user = by.user](const server::CallResult& result) {
    if (result.code != Code::kOk) return;
    if (sequences_.emplace(sequence, user).first->second != user) {
      cluster_->coverage().Hit(Situation::kUsersSharedARequestId);
    }
    const uint64_t version = DecodeAnswer<kv::v1::SetResponse>(result.body).version();
    const std::string& first = writers_.emplace(std::pair(key, version), user).first->second;
    if (first != user)
      cluster_->checkers().Report("Own Answers", user + " got the answer of " + first);
  };
  Send({by, Rpc::kKvSet, server::Demand::kSet, request.SerializeAsString(), key, answered});
}

void PermissionsLoad::Send(Request request) {
  const auto node = static_cast<int>(random_.Below(nodes_.size()));
  cluster_->network().Send(endpoint_, node, "user's call", false,
                           [this, node, request = std::move(request)] { Admit(node, request); });
}

void PermissionsLoad::Admit(int node, const Request& request) {
  Node& machine = cluster_->node(node);
  if (!machine.alive()) return request.answered({Code::kUnavailable, "", {}, ""});
  const Credential& by = request.credential;
  const api::Identity certificate{"sim", by.user, {}, by.id, INT64_MAX};
  const std::string header = "Bearer " + by.token;
  server::CallCredentials credentials;
  credentials.encrypted = true;
  if (by.token.empty()) {
    credentials.certificate = &certificate;
  } else {
    credentials.authorization = header;
  }
  const int64_t now_seconds = machine.clock()->At(cluster_->scheduler().now()).wall_us / 1'000'000;
  const auto principal =
      nodes_[static_cast<size_t>(node)]->authenticator().Authenticate(credentials, now_seconds);
  if (principal.ok()) CheckStaleRead(node, by.user, credentials, now_seconds);
  absl::Cord body(request.body);
  absl::Cord results;
  server::Denials denials;
  absl::Status verdict = principal.status();
  if (verdict.ok())
    verdict = server::CheckRequest(**principal, request.demand, &body, &results, &denials);
  if (verdict.code() != ExpectedVerdict(node, request)) {
    cluster_->checkers().Report("Admission", absl::StrCat("store ", node + 1, " wrongly tells ",
                                                          by.user, ": ", verdict.ToString()));
  }
  const bool current = nodes_[static_cast<size_t>(node)]->enforced() == truth_.revision();
  if (current && !by.token.empty() && absl::IsUnauthenticated(verdict)) {
    cluster_->coverage().Hit(Situation::kRevokedTokenRefused);
  }
  if (!verdict.ok()) return request.answered(server::ToRefusal(verdict));
  machine.Call(
      request.method, std::move(body), random_.Between(10, 4000) * kMillisecond,
      [answered = request.answered](const FrontAnswer& answer) { answered(answer.result); },
      FrontDesk::Admitted(*principal, &(*principal)->caller()));
}

// Few runs cut a node off for a whole minute. So this asks what the node would do with a stale read
// if it heard nothing for most of one. The roles here allow no reads, so it asks as for a keyspace,
// whose keys the front end judges.
void PermissionsLoad::CheckStaleRead(int node, const std::string& user,
                                     const server::CallCredentials& credentials,
                                     int64_t now_seconds) {
  NodePermissions& permissions = *nodes_[static_cast<size_t>(node)];
  const int64_t then_seconds = now_seconds + 58;
  server::CallCheck check(&permissions.authenticator(), credentials, Rpc::kEtcdSnapshot,
                          {server::Demand::kEtcdCall, server::Effect::kNone});
  absl::Cord request;
  absl::Cord results;
  server::Denials denials;
  const bool served = check.Check(then_seconds, &request, &results, &denials).ok();
  const bool is_fresh = std::abs(then_seconds - permissions.read_at_seconds()) <= 60;
  if (served == (is_fresh || user == api::kRootUser)) return;
  cluster_->checkers().Report(
      "Admission", absl::StrCat("store ", node + 1, served ? " would serve " : " would refuse ",
                                user, " a stale read, against the age of its rights"));
}

Code PermissionsLoad::ExpectedVerdict(int node, const Request& request) const {
  const Credential& by = request.credential;
  if (by.user == api::kRootUser) return Code::kOk;
  const std::optional<uint64_t> revision = nodes_[static_cast<size_t>(node)]->enforced();
  if (!revision.has_value()) return Code::kUnavailable;
  const storage::v1::AccessBook& book = truth_.At(*revision);
  bool valid = by.token.empty();
  for (const auto& record : book.tokens()) valid = valid || record.token().id() == by.id;
  for (const auto& refused : book.refused()) valid = valid && refused.key_id() != by.id;
  for (const auto& record : book.users()) {
    if (!valid || record.user().name() != by.user) continue;
    const bool allowed = request.key.empty() || MayWrite(book, record.user(), request.key);
    return allowed ? Code::kOk : Code::kPermissionDenied;
  }
  return Code::kUnauthenticated;
}

}  // namespace rasputin::sim

// See keyspace_problems.h.

#include "server/status/inspection/keyspace_problems.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

using KeyspaceIds = std::set<uint64_t>;

void WarnOfOtherPorts(const KeyspaceIds& guarded, const std::set<uint64_t>& open_stores,
                      Problems* problems) {
  if (guarded.empty() || open_stores.empty()) return;
  problems->push_back(MakeProblem(
      "etcd-open-elsewhere", 0,
      absl::StrCat("Clients of etcd need a password or a certificate for ",
                   NameIds("collection", guarded), ". But anybody who reaches the --cli-port of ",
                   NameIds("store", open_stores), " can read, replace or drop that data.")));
}

// Returns the keyspaces of `ids` for which the store listens, and which are missing in `own`.
KeyspaceIds ListServedWithout(const SurveyedStore& store, const KeyspaceIds& ids,
                              const google::protobuf::RepeatedField<uint64_t>& own) {
  KeyspaceIds lacking;
  if (store.descriptor.etcd_port() == 0) return lacking;
  for (const uint64_t id : ids) {
    const bool listens = store.answer.health().closed_etcd_ports().count(id) == 0;
    if (listens && std::find(own.begin(), own.end(), id) == own.end()) lacking.insert(id);
  }
  return lacking;
}

void CompareKeyspaceTls(const SurveyedStore& store, const KeyspaceIds& with_tls,
                        const KeyspaceIds& with_authority, Problems* problems) {
  const inspection::v1::Health& health = store.answer.health();
  KeyspaceIds lacking = ListServedWithout(store, with_tls, health.tls_keyspace_ids());
  const char* const what = lacking.empty() ? "authority for clients" : "TLS";
  if (lacking.empty()) {
    lacking = ListServedWithout(store, with_authority, health.authority_keyspace_ids());
  }
  if (lacking.empty()) return;
  problems->push_back(
      MakeProblem("etcd-tls-differs", store.id(),
                  absl::StrCat("Store ", store.id(), " serves ", NameIds("collection", lacking),
                               " without the keyspace's own ", what, ", unlike other stores.")));
}

}  // namespace

void FindKeyspaceProblems(const Survey& survey, Problems* problems) {
  KeyspaceIds with_tls;
  KeyspaceIds with_authority;
  KeyspaceIds guarded;
  std::set<uint64_t> open_stores;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    const inspection::v1::Health& health = store.answer.health();
    const auto& authenticating = health.store().authenticating_collection_ids();
    guarded.insert(authenticating.begin(), authenticating.end());
    with_tls.insert(health.tls_keyspace_ids().begin(), health.tls_keyspace_ids().end());
    with_authority.insert(health.authority_keyspace_ids().begin(),
                          health.authority_keyspace_ids().end());
    if (health.admits_anybody()) open_stores.insert(store.id());
  }
  guarded.insert(with_authority.begin(), with_authority.end());
  WarnOfOtherPorts(guarded, open_stores, problems);
  for (const SurveyedStore& store : survey.stores) {
    if (store.answered()) CompareKeyspaceTls(store, with_tls, with_authority, problems);
  }
}

}  // namespace rasputin::server

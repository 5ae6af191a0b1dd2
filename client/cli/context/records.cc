// See records.h.

#include "client/cli/context/records.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/nodes/node_of_store.h"
#include "api/route/full_key.h"

namespace rasputin::client {

using type::v1::RangeDescriptor;
using type::v1::ReplicaDescriptor;
using type::v1::StoreDescriptor;

std::string UserKeyIn(const std::string& full_key, uint64_t collection_id) {
  if (full_key.size() < api::kKeyPrefixBytes || api::CollectionOf(full_key) != collection_id)
    return "";
  const absl::string_view key = api::UserKeyOf(full_key);
  return std::string(key.data(), key.size());
}

std::string RoleName(type::v1::ReplicaRole role) {
  switch (role) {
    case type::v1::REPLICA_ROLE_INCOMING:
      return "incoming";
    case type::v1::REPLICA_ROLE_OUTGOING:
    case type::v1::REPLICA_ROLE_DEMOTING:
      return "outgoing";
    case type::v1::REPLICA_ROLE_LEARNER:
      return "learner";
    default:
      return "voter";
  }
}

std::string StoresOf(const RangeDescriptor& range) {
  return absl::StrJoin(range.replicas(), ",", [](std::string* out, const ReplicaDescriptor& one) {
    absl::StrAppend(out, one.store_id());
    const std::string role = RoleName(one.role());
    if (role != "voter") absl::StrAppend(out, "(", role, ")");
  });
}

std::string LabelsOf(const StoreDescriptor& store) {
  std::map<std::string, std::string> sorted;
  for (const auto& [name, value] : store.locality()) {  // Any order will do.
    if (!api::IsNodeLabel(name)) sorted[name] = value;
  }
  return absl::StrJoin(sorted, ",", absl::PairFormatter("="));
}

Columns StoreColumns(const StoreDescriptor& store, const std::optional<std::string>& ids) {
  const std::map<std::string, std::string> labels(store.locality().begin(), store.locality().end());
  return Columns()
      .Add("STORE", "store_id", store.store_id(), ids)
      .Add("CLIENTS", "client_address", store.client_address())
      .Add("PEERS", "peer_address", store.peer_address())
      .Add("LOCALITY", "locality", labels, OrDash(LabelsOf(store)));
}

Columns ReplicaColumns(const ReplicaDescriptor& replica) {
  return Columns()
      .Add("REPLICA", "replica_id", replica.replica_id())
      .Add("STORE", "store_id", replica.store_id())
      .Add("ROLE", "role", RoleName(replica.role()));
}

Columns RangeColumns(const RangeDescriptor& range, bool hex) {
  Columns columns;
  const auto add_bound = [&](const char* heading, const char* name, const std::string& full_key) {
    const std::string key = UserKeyIn(full_key, range.collection_id());
    SetBytes(&columns.Cell(heading, OrDash(Show(key, hex))).json(), name, key);
  };
  columns.Add("RANGE", "range_id", range.range_id())
      .Add("GENERATION", "generation", range.generation())
      .Field("collection_id", range.collection_id());
  add_bound("START", "start_key", range.start_key());
  add_bound("END", "end_key", range.end_key());
  return columns.Add("STORES", "replicas", ListOf(range.replicas(), ReplicaColumns).json,
                     StoresOf(range));
}

void SetLife(Json* key, uint64_t expires, uint64_t lease_id) {
  if (expires != 0) (*key)["expires"] = absl::StrCat(expires);
  if (lease_id != 0) (*key)["lease_id"] = absl::StrCat(lease_id);
}

}  // namespace rasputin::client

// See table.h.

#include "kv/types/table.h"

#include "absl/strings/str_cat.h"
#include "kv/etcd/keyspace_type.h"
#include "kv/log/log_type.h"
#include "kv/object/object_type.h"
#include "kv/pairs/pairs_type.h"
#include "kv/timeseries/timeseries_type.h"
#include "kv/txn/txn_commands.h"

namespace rasputin::kv {
namespace {

using Keys = TypeEntry::Keys;

constexpr TypeEntry kTypes[] = {
    {type::v1::COLLECTION_TYPE_KV, "kv", Keys::kPlain, 1, PairsType, /*cluster_version=*/1},
    // Leases are stored as pairs. Their commands reach ranges of all types, to delete leased rows.
    {type::v1::COLLECTION_TYPE_CLIENT_LEASES, "client-leases", Keys::kPlain, 1, PairsType,
     /*cluster_version=*/3},
    {type::v1::COLLECTION_TYPE_LOG, "log", Keys::kItems, 4, LogType, /*cluster_version=*/4},
    {type::v1::COLLECTION_TYPE_OBJECT, "object", Keys::kItems, 4, ObjectType,
     /*cluster_version=*/4},
    {type::v1::COLLECTION_TYPE_TIMESERIES, "timeseries", Keys::kItems, 4, TimeseriesType,
     /*cluster_version=*/4},
    {type::v1::COLLECTION_TYPE_ETCD, "etcd", Keys::kItems, 4, KeyspaceType,
     /*cluster_version=*/6, /*has_own_port=*/true},
};

}  // namespace

const TypeEntry* FindType(int id) {
  for (const TypeEntry& entry : kTypes) {
    if (entry.id == id) return &entry;
  }
  return nullptr;
}

std::string NameOfType(type::v1::CollectionType id) {
  const TypeEntry* entry = FindType(id);
  return entry == nullptr ? absl::StrCat(int{id}) : entry->name;
}

bool HasItems(type::v1::CollectionType id) {
  const TypeEntry* entry = FindType(id);
  return entry != nullptr && entry->keys == Keys::kItems;
}

bool HasOwnPort(type::v1::CollectionType id) {
  const TypeEntry* entry = FindType(id);
  return entry != nullptr && entry->has_own_port;
}

const CollectionType* FindOwner(Operation operation) {
  for (const TypeEntry& entry : kTypes) {
    if (entry.get().Owns(operation)) return &entry.get();
  }
  return nullptr;
}

const CollectionType& TypeOf(const RangeScope& scope) {
  return scope.item_type == nullptr ? PairsType() : *scope.item_type;
}

bool IsOfOtherType(const RangeScope& scope, Operation operation) {
  if (scope.item_type == nullptr) return IsOfItems(operation);
  return IsOfItems(operation) ? !scope.item_type->Owns(operation) : PairsType().Owns(operation);
}

Growth GrowthOf(const RangeScope& scope, Operation operation, const absl::Cord& body) {
  const CollectionType& type = TypeOf(scope);
  if (type.Owns(operation)) return type.GrowthOf(operation, body);
  return AddsData(operation, body) ? Growth::kRows : Growth::kNone;
}

}  // namespace rasputin::kv

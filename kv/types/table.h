// Lists the collection types. The range layer reaches a type only through this table.
//
// All functions are pure.

#ifndef RASPUTIN_KV_TYPES_TABLE_H_
#define RASPUTIN_KV_TYPES_TABLE_H_

#include <cstdint>
#include <string>

#include "absl/strings/cord.h"
#include "kv/collection_type.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::kv {

struct TypeEntry {
  enum class Keys : uint8_t { kPlain, kItems };

  type::v1::CollectionType id;
  const char* name;
  // The descriptors of ranges name their type only if it has items.
  Keys keys;
  // By default its ranges split at this many times the store's size threshold. Bytes in blob files
  // are not compacted, so larger ranges cost no more.
  uint64_t split_size_factor;
  const CollectionType& (*get)();
  uint32_t cluster_version;  // Collections of the type can be created from this version on.
  // Each collection takes a slot, which gives it a port of its own at every node.
  bool has_own_port = false;
};

// Takes a CollectionType. Returns null if it is not set or not known.
const TypeEntry* FindType(int id);
std::string NameOfType(type::v1::CollectionType id);
bool HasItems(type::v1::CollectionType id);
bool HasOwnPort(type::v1::CollectionType id);
// Returns the type that executes the operation, or null if no type does.
const CollectionType* FindOwner(Operation operation);

// Returns the type of a range.
const CollectionType& TypeOf(const RangeScope& scope);
// Returns whether the operation belongs to another type than the range's.
bool IsOfOtherType(const RangeScope& scope, Operation operation);
// Works like CollectionType::GrowthOf, for any write that the range accepts.
Growth GrowthOf(const RangeScope& scope, Operation operation, const absl::Cord& body);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TYPES_TABLE_H_

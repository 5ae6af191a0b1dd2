// Encodes the user keys of logs, objects and time series.
//
// A stream, an object or a metric is an *item*. Its rows lie side by side under its escaped name,
// each at a *position* that the type defines and that is never empty. Items keep the order of their
// names. All functions are pure.

#ifndef RASPUTIN_KV_FORMAT_ITEM_KEY_H_
#define RASPUTIN_KV_FORMAT_ITEM_KEY_H_

#include <cstddef>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "kv/format/key.h"

namespace rasputin::kv {

inline constexpr size_t kItemNameBytesMax = 1024;

// Returns the user key of a row. Without a position it is the beginning of the item.
inline std::string ItemKey(absl::string_view name, absl::string_view position = {}) {
  std::string key;
  key.reserve(name.size() + 2 + position.size());
  AppendEscaped(name, &key);
  key.append(position.data(), position.size());
  return key;
}

// Returns the exclusive end of the item's user keys.
inline std::string ItemEnd(absl::string_view name) {
  std::string end = ItemKey(name);
  ++end.back();
  return end;
}

// Turns either bound of an interval of names into a bound of user keys. An open bound stays empty.
inline std::string ItemBound(absl::string_view name) {
  return name.empty() ? std::string() : ItemKey(name);
}

struct ItemKeyParts {
  std::string name;
  absl::string_view position;  // It points into the key.
};
// Returns nullopt if ItemKey did not make the key.
inline std::optional<ItemKeyParts> ParseItemKey(absl::string_view user_key) {
  ItemKeyParts parts{{}, user_key};
  if (!ConsumeEscaped(&parts.position, &parts.name)) return std::nullopt;
  return parts;
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_ITEM_KEY_H_

// Gives small numbers to shortened keys, so that each key is stored once.
//
// The table holds at most 8,192 keys in 620 KB. It does not know who uses them: HeatHistory decides
// which ones go. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_KEY_TABLE_H_
#define RASPUTIN_SERVER_FRONT_HEAT_KEY_TABLE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "absl/strings/string_view.h"
#include "server/front/heat/spans.h"

namespace rasputin::server::heat_map {

// A copy of a shortened key that needs no allocation.
class ShortKey {
 public:
  ShortKey() = default;
  explicit ShortKey(absl::string_view key)
      : size_(static_cast<uint8_t>(key.copy(bytes_.data(), bytes_.size()))) {}
  absl::string_view view() const { return {bytes_.data(), size_}; }

 private:
  std::array<char, kShortKeyBytes + 1> bytes_{};
  uint8_t size_ = 0;
};

class KeyTable {
 public:
  using Id = uint16_t;
  static constexpr size_t kKeysMax = 8192;

  // Returns the id of the key. A new key needs room (CHECK). Views of other keys stay valid.
  Id Add(absl::string_view key);
  absl::string_view Get(Id id) const { return keys_[id].view(); }
  size_t room() const { return kKeysMax - in_order_.size(); }
  // Returns the ids of all keys, in the order of the keys.
  const std::vector<Id>& in_order() const { return in_order_; }
  // Removes the keys whose entries in `kept` are false. The others keep their ids.
  void Retain(const std::vector<bool>& kept);

 private:
  std::deque<ShortKey> keys_;  // By id.
  std::vector<Id> in_order_;
  std::vector<Id> free_;
};

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_KEY_TABLE_H_

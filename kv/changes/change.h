// A change of one key, its position in the order of all changes, and its encoding.
//
// A store encodes each change as clients receive it, so a front end only joins the bytes. These
// are plain values and pure functions.

#ifndef RASPUTIN_KV_CHANGES_CHANGE_H_
#define RASPUTIN_KV_CHANGES_CHANGE_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"

namespace rasputin::kv {

// Changes are ordered by version and then by key. No key is empty, so a position with an empty key
// stands before all changes of its version. A reader's position is the first that it still lacks.
struct ChangePosition {
  uint64_t version = 0;
  std::string key;

  // Returns the position of a reader that has everything up to the checkpoint.
  static ChangePosition After(uint64_t checkpoint) { return {checkpoint + 1, {}}; }
  uint64_t checkpoint() const { return version - 1; }

  friend bool operator<(const ChangePosition& a, const ChangePosition& b) {
    return a.version != b.version ? a.version < b.version : a.key < b.key;
  }
  friend bool operator==(const ChangePosition& a, const ChangePosition& b) {
    return a.version == b.version && a.key == b.key;
  }
};

// See rasputin.change.v1.Change.
struct KeyChange {
  ChangePosition position;
  bool deleted = false;
  std::string value;
  uint64_t expires = 0;
  uint64_t lease_id = 0;
  uint64_t transaction = 0;
  bool expired = false;
  std::string previous{};  // The former data or history row, if it is wanted.
};

// Says what a reader wants to know of each change.
struct ChangeParts {
  bool keys_only = false;
  bool previous = false;

  friend auto operator<=>(const ChangeParts&, const ChangeParts&) = default;
};

struct EncodedChange {
  ChangePosition position;
  std::string bytes;  // One field `changes` of a SubscribeResponse, with its tag and length.

  uint64_t MemoryBytes() const { return sizeof(*this) + position.key.size() + bytes.size(); }
};

// Collects the encoded changes of one answer.
class ChangePage {
 public:
  // The page ends with the version in which it reaches `bytes_wanted`. It ends before `bytes_max`
  // even within a version, but its first change always fits. With `item_keys`, each key is
  // encoded as a name and a position.
  ChangePage(uint64_t bytes_wanted, uint64_t bytes_max, ChangeParts parts, bool item_keys)
      : bytes_wanted_(bytes_wanted), bytes_max_(bytes_max), parts_(parts), item_keys_(item_keys) {}

  // Adds the next change, or returns false if the page is full.
  bool Add(const KeyChange& change);
  // Returns whether the last change that was added has this version.
  bool EndsWith(uint64_t version) const { return version == last_version_; }
  const ChangeParts& parts() const { return parts_; }
  std::string& bytes() { return bytes_; }

 private:
  const uint64_t bytes_wanted_;
  const uint64_t bytes_max_;
  const ChangeParts parts_;
  const bool item_keys_;
  uint64_t last_version_ = 0;
  std::string bytes_;
  std::string fields_;
};

// Divides the bytes of a page. Returns nullopt if they are malformed.
std::optional<std::vector<EncodedChange>> SplitChanges(const absl::Cord& page);

// Completes encoded changes to a SubscribeResponse.
absl::Cord ToSubscribeResponse(std::string changes, uint64_t checkpoint, bool partial);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_CHANGES_CHANGE_H_

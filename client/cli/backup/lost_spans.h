// The user keys of one collection that were in its lost ranges.
//
// The READMEs of kv/log, kv/object and kv/timeseries give the bytes of the keys of items. The class
// is a value.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_LOST_SPANS_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_LOST_SPANS_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "google/protobuf/repeated_ptr_field.h"
#include "rasputin/backup/v1/backup.pb.h"

namespace rasputin::client::backup {

class LostSpans {
 public:
  // An empty end is that of the collection.
  struct Span {
    bool operator==(const Span&) const = default;

    std::string start;
    std::string end;
  };

  LostSpans() = default;
  // The ranges come in key order.
  explicit LostSpans(
      const google::protobuf::RepeatedPtrField<::rasputin::backup::v1::LostKeys>& ranges);
  bool operator==(const LostSpans&) const = default;

  bool Has(absl::string_view key) const;
  // These two ask about the keys that begin with `prefix`.
  bool HasAny(absl::string_view prefix) const;
  bool HasAll(absl::string_view prefix) const;

  // Both lists are in key order, and no two of their spans adjoin.
  const std::vector<Span>& lost() const { return lost_; }
  std::vector<Span> Surviving() const;

 private:
  // Returns the first span that ends above the key, or null.
  const Span* FirstBehind(absl::string_view key) const;

  std::vector<Span> lost_;
};

// Returns the bytes with which all keys of a stream, an object or a metric begin.
std::string PrefixOfItem(absl::string_view name);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_LOST_SPANS_H_

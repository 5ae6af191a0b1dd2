// Reads rows, and puts the separated values in the stead of their places.
//
// It checks every value that it reads, returns no damaged one, and lists those for repair. The
// methods work as those of Engine and BlobValues. The class is thread-safe.

#ifndef RASPUTIN_KV_BLOB_VALUE_READER_H_
#define RASPUTIN_KV_BLOB_VALUE_READER_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/blob/blob_files.h"
#include "kv/blob/blob_options.h"
#include "kv/blob/open_views.h"
#include "kv/blob/place.h"
#include "kv/engine/blob_values.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

class ValueReader {
 public:
  using Row = absl::StatusOr<std::optional<std::string>>;

  // The arguments must outlive the object.
  ValueReader(const BlobOptions* options, const Engine* rows, BlobFiles* files)
      : options_(options), rows_(rows), files_(files) {}

  // Returns the value for the place `row`, which `get` has returned for the key.
  Row Resolve(absl::string_view key, Row row, absl::FunctionRef<Row()> get);
  // `view` covers the keys of `rows`, and was opened before their state was taken.
  std::unique_ptr<EngineIterator> NewIterator(std::shared_ptr<const OpenViews::View> view,
                                              std::unique_ptr<EngineIterator> rows);

  absl::StatusOr<uint64_t> VerifyNext(std::string* last);
  // Checks the next values of `files` after the ledger's key `*last`, as far as the list of damage
  // has room. Adds the damaged ones to `*missing`, whoever met them first. Returns false at the
  // end.
  absl::StatusOr<bool> SeekMissing(const std::set<BlobFileId>& files, std::string* last,
                                   uint64_t* missing);
  bool IsDamaged(const std::string& key, const Location& location) const;
  std::vector<DamagedValue> ListDamaged();
  void ForgetDamage(const std::string& key);
  uint64_t damaged_total() const { return damaged_total_; }

 private:
  class Iterator;
  struct Damage {
    Place place;
    std::string where;
  };

  // Reads the value as the thread's ValueWatch allows.
  absl::StatusOr<std::string> Read(absl::string_view key, const Place& place);
  absl::StatusOr<std::string> ReadFrom(BlobFiles::Source source, absl::string_view key,
                                       const Place& place);
  // Reads the value of a ledger's row from the disk, and returns its size, or 0 if it is dead.
  absl::StatusOr<uint64_t> Verify(const LedgerRow& row);
  void NoteDamage(absl::string_view key, Damage damage);

  const BlobOptions* const options_;
  const Engine* const rows_;
  BlobFiles* const files_;
  std::atomic<bool> has_damage_{false};
  std::atomic<uint64_t> damaged_total_{0};
  mutable std::mutex mutex_;  // It guards `damaged_`.
  std::map<std::string, Damage> damaged_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_VALUE_READER_H_

// Follows the debt of RocksDB's compactions, and refuses writes at its limits or after a failure.
//
// RocksDB does this for its own writes, but takes ingested files without limit. The throttle
// listens for changes of the tables, so that a write need not take the database's mutex. It is
// thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_THROTTLE_H_
#define RASPUTIN_KV_ENGINE_ROCKS_THROTTLE_H_

#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>

#include <cstdint>
#include <mutex>

#include "absl/status/status.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

class RocksThrottle : public rocksdb::EventListener {
 public:
  // Pressure begins at half of where RocksDB would slow writes, and is 1 where it would stop them.
  explicit RocksThrottle(const rocksdb::Options& options);

  // Returns whether a batch may be written now, with the errors of Engine::Write.
  absl::Status Admit(rocksdb::DB* db);
  EngineDebt debt() const;
  // Call it once after opening, because the database may be behind already.
  void Measure(rocksdb::DB* db);

  void OnExternalFileIngested(rocksdb::DB* db, const rocksdb::ExternalFileIngestionInfo&) override {
    Measure(db);
  }
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) override;
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;

 private:
  struct Limits {
    double PressureOf(uint64_t amount) const;
    uint64_t from;
    uint64_t to;
  };

  // Returns how many tables of level 0 only continue the one before them. The caller holds
  // `measuring_`.
  uint64_t CountContinuations(rocksdb::DB* db);

  const uint64_t full_table_bytes_;
  const Limits tables_;
  const Limits bytes_;
  std::mutex measuring_;  // An older measurement must not replace a newer one.
  // The last count, and the number of RocksDB's set of tables at that time.
  uint64_t continuations_ = 0;
  uint64_t counted_in_ = 0;
  mutable std::mutex mutex_;  // Protects the rest.
  EngineDebt debt_;
  absl::Status failure_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_THROTTLE_H_

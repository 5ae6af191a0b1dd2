// An in-memory engine for the simulator and for tests. A simulated crash loses unflushed writes.
//
// It keeps the versions of a key that the newest state, the flushed state, a running flush and open
// iterators need. A flush, a crash and a snapshot therefore copy nothing. The engine is
// deterministic: a flush finishes when the owner calls CompleteFlush. Unlike other engines, it must
// be used by one thread only.

#ifndef RASPUTIN_KV_ENGINE_TESTING_MEMORY_ENGINE_H_
#define RASPUTIN_KV_ENGINE_TESTING_MEMORY_ENGINE_H_

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

class MemoryEngine : public Engine {
 public:
  MemoryEngine();
  ~MemoryEngine() override;  // All iterators and views must have been destroyed.

  absl::Status Write(const EngineBatch& batch) override;
  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const override;
  std::shared_ptr<const Engine> NewView() const override;
  std::unique_ptr<EngineIterator> NewIterator(absl::string_view begin,
                                              absl::string_view end) const override;
  // Obeys even a very small `passes_max`, so that simulations with few rows see pauses.
  std::unique_ptr<EngineIterator> NewPausingIterator(absl::string_view begin, absl::string_view end,
                                                     uint64_t passes_max) const override;
  // If a flush is running, another one begins when that one completes.
  absl::Status StartFlush() override;
  absl::StatusOr<std::optional<std::string>> GetPersisted(absl::string_view key) const override;
  uint64_t UnflushedBytes() const override;
  bool OutOfSpace() const override { return out_of_space_; }
  EngineDebt Debt() const override;
  absl::StatusOr<std::unique_ptr<EngineIngest>> NewIngest(std::vector<KeySpan> spans) override;
  bool HasRoomToStage(uint64_t bytes) const override { return bytes <= room_to_stage_; }
  void SetRoomToStage(uint64_t bytes) { room_to_stage_ = bytes; }
  // Also completes a running flush.
  absl::Status Ingest(EngineIngest* staged) override;
  uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const override;
  // The step must not fail.
  void SetBeforeFlush(std::function<absl::Status()> step) override {
    before_flush_ = std::move(step);
  }

  // Completes the running flush, if there is one, and so makes its writes durable.
  void CompleteFlush();
  bool FlushUnderWay() const { return flushing_.has_value(); }
  // Returns to the flushed state, as a restarted process would find it. A running flush is lost.
  // All iterators and views must have been destroyed.
  void Crash();
  // Makes every later Write fail with `status` and change nothing. An OK status ends the failures.
  void FailWrites(absl::Status status) { write_failure_ = std::move(status); }
  // Damages the flushed versions of up to `rows` consecutive rows, starting at row number `first`
  // modulo the number of rows. This models a RocksDB block with a bad checksum: reading such a row
  // gives DATA_LOSS until it is overwritten. Returns the number of rows hit.
  size_t Damage(size_t first, size_t rows);
  // Returns how many rows would give DATA_LOSS now.
  size_t DamagedRows() const;
  // Sets the result of OutOfSpace. While it is true, staging and ingesting fail.
  void SetOutOfSpace(bool out_of_space) { out_of_space_ = out_of_space; }
  // From now on, written bytes are a debt until Drain pays it, and writes stall at `bytes_max`. A
  // limit of 0 ends that.
  void LimitDebt(uint64_t bytes_max);
  void Drain(uint64_t bytes) { debt_bytes_ -= std::min(debt_bytes_, bytes); }
  // Makes one in `one_in` keys *cold*, as `seed` picks them, or none if that is 0. Under NoWait, a
  // get of a cold key is refused, and so is an iterator that seeks it or comes to it. A read that
  // may wait loads the key, which goes cold again after some hundred reads under NoWait.
  void SetCold(uint64_t seed, uint32_t one_in);

 private:
  class Iterator;
  class View;
  class Staged;
  struct Version {
    uint64_t sequence;  // The number of the batch that wrote this version.
    std::optional<std::string> value;
    bool damaged = false;
  };
  using Versions = std::vector<Version>;  // Sorted by sequence, and never empty.

  // Returns the version that is visible at sequence `as_of`, or null if all are newer.
  static const Version* Find(const Versions& versions, uint64_t as_of);
  absl::StatusOr<std::optional<std::string>> GetAsOf(absl::string_view key, uint64_t as_of) const;
  // Loads the key if it is cold, or refuses the read.
  absl::Status Load(absl::string_view key) const;
  void Add(Versions* versions, std::optional<std::string> value);
  void Remove(const std::string& key, Versions* versions);
  void RemoveRange(absl::string_view begin, absl::string_view end);
  void DropRemovedRows();
  void Release(uint64_t snapshot) const;

  std::map<std::string, Versions, std::less<>> rows_;
  std::vector<std::string> removed_;  // Includes every key whose newest version is a deletion.
  uint64_t sequence_ = 0;             // The number of the last batch.
  uint64_t flushed_ = 0;              // Batches up to this number survive a crash.
  std::optional<uint64_t> flushing_;
  bool flush_again_ = false;
  uint64_t flushing_bytes_ = 0;  // The part of `unflushed_bytes_` that is being flushed.
  uint64_t unflushed_bytes_ = 0;
  mutable std::multiset<uint64_t> snapshots_;  // The sequences of open iterators and views.
  std::function<absl::Status()> before_flush_;
  absl::Status write_failure_;
  bool out_of_space_ = false;
  uint64_t room_to_stage_ = UINT64_MAX;
  uint64_t debt_bytes_ = 0;
  uint64_t debt_bytes_max_ = 0;
  uint64_t cold_seed_ = 0;
  uint32_t cold_one_in_ = 0;
  mutable uint64_t tries_ = 0;  // Counts the reads under NoWait.
  // Keys share these places by their hash, as rows share a block. The values count tries.
  mutable std::array<uint64_t, 256> loaded_until_{};
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_TESTING_MEMORY_ENGINE_H_

// Counts the reads of tables for which its thread has to wait for the disk.
//
// While an object lives, a read that may wait asks the page cache first, and counts if that fails.
// Reads that NoWait refuses do not count. Only the innermost object of a thread is told.

#ifndef RASPUTIN_KV_ENGINE_TABLE_WAITS_H_
#define RASPUTIN_KV_ENGINE_TABLE_WAITS_H_

#include <cstdint>

namespace rasputin::kv {

class TableWaits {
 public:
  TableWaits() : outer_(current_) { current_ = this; }
  ~TableWaits() { current_ = outer_; }
  TableWaits(const TableWaits&) = delete;
  TableWaits& operator=(const TableWaits&) = delete;

  uint64_t count() const { return count_; }

  // The engine calls these.
  static bool active() { return current_ != nullptr; }
  static void Add() { ++current_->count_; }

 private:
  static inline thread_local TableWaits* current_ = nullptr;

  TableWaits* const outer_;
  mutable uint64_t count_ = 0;  // Add changes it, also in an object that is declared const.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_TABLE_WAITS_H_

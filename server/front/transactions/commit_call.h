// A transaction as it is given to the coordinator: with collection ids instead of names.
//
// It is a plain value.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_CALL_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_CALL_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "kv/format/command.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

// What a read of an interactive transaction has found besides its answer [T-96].
struct InteractiveReads {
  bool wants_summary = false;
  uint64_t read_version = 0;   // It stays 0 if the read has needed locks.
  uint64_t highest_floor = 0;  // No row that it has seen is newer.
  std::vector<storage::v1::TxnComparison> summary;
};

struct CommitCall {
  // Each branch writes a key at most once.
  std::shared_ptr<const storage::v1::Transaction> transaction;
  std::optional<kv::RequestId> id;  // The client id is already masked.
  Instant deadline;
  // It has waited already [T-67], so it passes this node's other transactions.
  bool has_ticket = false;
  // This makes the call such a read. It must live as long as the task of the call.
  InteractiveReads* interactive = nullptr;
  // The coordinator counts the transaction against its limits while a copy of this exists.
  std::shared_ptr<void> share{};
  uint64_t bytes = 0;  // The memory that the share stands for.
  // The coordinator raises this flag if it gives the transaction up without any attempt [T-109].
  // It must live as long as the task of the call.
  bool* was_turned_away = nullptr;
  uint64_t renames = UINT64_MAX;  // See RangeCall. The coordinator sets it.
  CallId caller = 0;              // The same holds for this.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_CALL_H_

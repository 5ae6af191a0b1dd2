// A transaction as it is given to the coordinator: with collection ids instead of names.
//
// It is a plain value.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_CALL_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_CALL_H_

#include <memory>
#include <optional>

#include "kv/format/command.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

struct CommitCall {
  // Each branch writes a key at most once.
  std::shared_ptr<const storage::v1::Transaction> transaction;
  std::optional<kv::RequestId> id;  // The client id is already masked.
  Instant deadline;
  // It has waited already [T-67], so it passes this node's other transactions.
  bool has_turn = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_CALL_H_

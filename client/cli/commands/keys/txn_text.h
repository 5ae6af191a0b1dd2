// Reads the lines of `rasputin txn`, whose --help gives their forms.
//
// An error names the line and the cause, but no key or value. Memory is bounded by the size of the
// largest commit.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_TXN_TEXT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_TXN_TEXT_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/context/text_input.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::client {

struct TxnText {
  txn::v1::CommitRequest request;
  std::vector<size_t> comparison_lines;  // Holds the line of each comparison, counted from 1.
};

// `collection` holds until a line names another. With `hex`, keys and values are hexadecimal.
absl::StatusOr<TxnText> ReadTxnText(TextInput* input, const std::string& collection, bool hex);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_TXN_TEXT_H_

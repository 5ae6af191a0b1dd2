// The words of the line that shows how far a command is, or what it waits for.
//
// The functions are pure. status_line.h decides when the line is shown.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_STATUS_TEXT_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_STATUS_TEXT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace rasputin::client {

struct AmountFacts {
  std::string what;  // "rows written", or for bytes only "sent".
  bool in_bytes = false;
  uint64_t done = 0;
  uint64_t total = 0;           // It is 0 if it is not known.
  std::optional<double> share;  // From 0 to 1. It counts only if there is no total.
  double seconds = 0;           // The time that `done` has taken.
  bool stalled = false;
};

struct StatusFacts {
  uint64_t seconds = 0;
  std::string command;
  std::string activity;  // "creating the cluster"; it may be empty.
  std::string wait;      // "a leader of range 7"; it may be empty.
  std::optional<AmountFacts> amount;
};

// Returns at most `columns` printable characters of ASCII, so that the line never wraps.
std::string StatusText(const StatusFacts& facts, size_t columns);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_STATUS_TEXT_H_

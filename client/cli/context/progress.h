// Counts the work of a long command, for the status line (status_line.h).
//
// Counting is cheap enough for every row. A newer object replaces an older one on the line. The
// setters are thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_PROGRESS_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_PROGRESS_H_

#include <sys/stat.h>

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "client/cli/context/context.h"
#include "client/cli/context/status_line.h"

namespace rasputin::client {

// Returns 0 for anything but a regular file.
inline uint64_t SizeOfFile(const std::string& path) {
  struct stat file = {};
  const bool regular = stat(path.c_str(), &file) == 0 && S_ISREG(file.st_mode);
  return regular ? static_cast<uint64_t>(file.st_size) : 0;
}

class Progress {
 public:
  enum Kind {
    kItems,
    kBytes,
    // These two count what the command writes to standard output meanwhile.
    kItemsOfOutput,
    kBytesOfOutput,
  };

  // `what` follows the amount: "rows written", or for bytes "sent". The context must outlive the
  // object.
  Progress(const Context& context, std::string what, Kind kind = kItems)
      : line_(context.status_line) {
    amount_.what = std::move(what);
    amount_.in_bytes = kind == kBytes || kind == kBytesOfOutput;
    amount_.counts_output = kind == kItemsOfOutput || kind == kBytesOfOutput;
    line_->Show(&amount_);
  }
  ~Progress() { End(); }
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  // A total of 0 is not known.
  void Show(uint64_t done, uint64_t total = 0) {
    amount_.done.store(done, std::memory_order_relaxed);
    amount_.total.store(total, std::memory_order_relaxed);
  }
  // Gives the share of the work that is done, from 0 to 1, where the total is not known. Without
  // it, the share of standard input that has been read is shown, if that is a file.
  void ShowShare(double share) { amount_.share.store(share, std::memory_order_relaxed); }
  // Takes the amount off the line for good.
  void End() { line_->Withdraw(&amount_); }

 private:
  StatusLine* const line_;
  StatusLine::Amount amount_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_PROGRESS_H_

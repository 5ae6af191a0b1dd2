// Sums up what `kv import` did with the rows that it did not simply write, and judges the import.
//
// The result on standard output names the first leased and repeated keys, and the messages name
// only lines. Its memory is bounded. Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_IMPORT_REPORT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_IMPORT_REPORT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/commands/keys/remarked_lines.h"
#include "client/cli/commands/keys/repeated_keys.h"
#include "client/cli/commands/keys/row_lives.h"
#include "client/cli/context/context.h"

namespace rasputin::client {

class ImportReport {
 public:
  // The context must outlive the object.
  explicit ImportReport(const Context* context) : context_(*context) {}

  // Names a wrong line at once. After FAILED_PRECONDITION, the rest of the input is not understood.
  void AddWrong(uint64_t line, const absl::Status& why);
  void AddLife(const RowLife& life, const std::string& key, uint64_t line);
  void AddRepeat(const RepeatedKeys::Repeat& repeat);
  // Notes that the search for repeated keys has failed.
  void SetUnsearched(const absl::Status& why) { unsearched_ = why; }
  bool MayGoOn() const { return wrong_ == 0 || context_.line.Has("keep-going"); }

  // Writes the result and the remarks. Returns kDone, or kNo if something needs the user's eye.
  // `is_whole` tells that no error of the cluster has ended the import.
  int Write(uint64_t rows_written, bool is_whole) const;

 private:
  struct NamedKey {
    std::string key;
    uint64_t line = 0;
    uint64_t first_line = 0;  // It is 0 for a leased key.
  };

  bool AcceptsLeased() const;
  bool AcceptsRepeats() const { return context_.line.Has("last-wins"); }
  void AddNames(const char* kind, const std::vector<NamedKey>& keys, Printout* result) const;
  void WriteRemarks() const;

  const Context& context_;
  uint64_t wrong_ = 0;
  bool cannot_go_on_ = false;
  RemarkedLines expired_;
  RemarkedLines leased_;
  RemarkedLines expiries_lost_;
  RemarkedLines leases_lost_;
  uint64_t repeated_keys_ = 0;
  uint64_t replaced_ = 0;  // These rows were written, and a later one has the same key.
  std::vector<NamedKey> first_leased_;
  std::vector<NamedKey> first_repeated_;
  absl::Status unsearched_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_IMPORT_REPORT_H_

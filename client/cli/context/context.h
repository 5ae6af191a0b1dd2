// What every command works with: the parsed line, where to read and write, how to reach the
// cluster.
//
// Not thread-safe; one per run of the program.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_CONTEXT_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_CONTEXT_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "client/cli/context/status_line.h"
#include "client/cli/context/streams.h"
#include "client/cli/output/output.h"
#include "client/cli/syntax/command_line.h"
#include "client/client.h"

namespace rasputin::client {

struct Context {
  CommandLine line;
  Streams streams;
  ClientOptions options;
  bool json = false;
  StatusLine* status_line = nullptr;  // It is set while a command runs.

  // Writes the result in the form that was asked for.
  void Write(const Json& json_result, const std::string& table_result) const;
  // Works like Write, and returns the exit code of success.
  int Print(const Printout& result) const;
  // One line on the error stream.
  void Note(const std::string& sentence) const;
  // Explains an error of the cluster and returns its exit code.
  int Fail(const absl::Status& error, bool mutation) const;
  // Works like Fail for a backup, an import or an export, whose error may be that of a file.
  int FailTransfer(const absl::Status& error, bool mutation = false) const;
  // Explains a mistake of the user and returns its exit code.
  int FailUsage(const absl::Status& error) const;
  bool hex() const { return line.Has("hex"); }
  // The time of this machine, in milliseconds since 1970.
  static uint64_t NowMs();
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_CONTEXT_H_

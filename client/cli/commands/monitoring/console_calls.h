// Makes the calls of `rasputin console` over gRPC, all with the credentials of its user.
//
// Admin blocks, so each kind of call has a thread of its own. Calls that wait for a quorum then do
// not hold up those that need none. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_CALLS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_CALLS_H_

#include <map>
#include <memory>
#include <string>

#include "api/console/console.h"
#include "client/admin.h"
#include "client/cancellation.h"
#include "client/cli/backup/worker_pool.h"
#include "client/client_options.h"

namespace rasputin::client {

class ConsoleCalls {
 public:
  ConsoleCalls(const Admin& admin, const ClientOptions& options);
  // Cancels the calls and joins the threads. A call that has not begun gets no answer.
  ~ConsoleCalls();

  // This is a Console::Call. Its errors say what to do.
  void Start(const std::string& rpc_path, std::string request, api::Console::Done done);

 private:
  class DataReader;

  Cancellation stop_;
  Admin admin_;
  const std::unique_ptr<DataReader> data_;
  std::map<std::string, backup::WorkerPool> lanes_;  // The key is the path.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_CALLS_H_

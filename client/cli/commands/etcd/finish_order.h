// Takes the operator's order to finish `etcd import --follow`: SIGUSR1, or a word on the terminal.
//
// An empty line is no order, because people press Enter in idle terminals. At most one object may
// exist at a time, and it is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_ETCD_FINISH_ORDER_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_ETCD_FINISH_ORDER_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

class FinishOrder {
 public:
  // From now on, the signal is remembered. The context must outlive the object.
  explicit FinishOrder(const Context* context);

  // Says how to give the order, and drops what has been typed so far.
  void Invite() const;
  // Returns true once for each order. It does not wait.
  bool Take();
  // Returns whether the last order came from the terminal.
  bool was_typed() const { return was_typed_; }

 private:
  bool HasTerminal() const;

  const Context& context_;
  bool was_typed_ = false;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_ETCD_FINISH_ORDER_H_

// A forked copy of this process that runs a function, and is killed when its parent ends.
//
// Its standard input is a socket to the parent. The child says through it that it has started, and
// the parent ends it to ask for a stop. A signal would not do: service managers and terminals send
// one to every process, and a second one ends a node at once.
//
// The parent must have only one thread. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NODE_SUPERVISOR_CHILD_PROCESS_H_
#define RASPUTIN_SERVER_NODE_SUPERVISOR_CHILD_PROCESS_H_

#include <sys/types.h>

#include <functional>
#include <optional>
#include <string>

#include "absl/status/status.h"

namespace rasputin::server {

class ChildProcess {
 public:
  // It is called in the child, which ends with code 1 if it returns.
  using Body = std::function<void(const std::function<void()>& started)>;

  // `name` is what `ps` and `top` show. No child may be running.
  absl::Status Start(const std::string& name, const Body& body);
  bool runs() const { return pid_ > 0; }
  // This is readable when the child has started. It is -1 once TakeStart has been called.
  int start_socket() const { return awaits_start_ ? socket_ : -1; }
  // Returns false if the child has ended instead.
  bool TakeStart();

  void AskToStop() const;
  void Signal(int number) const;
  // Returns the status of waitpid(2) once, when the child has ended. It does not wait.
  std::optional<int> Reap();
  // A later child calls this, so that it holds nothing of its siblings.
  void CloseSocket();

 private:
  pid_t pid_ = -1;
  int socket_ = -1;
  bool awaits_start_ = false;
};

// Returns a text like "exit code 1" for a status of waitpid(2).
std::string DescribeEnd(int status);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_SUPERVISOR_CHILD_PROCESS_H_

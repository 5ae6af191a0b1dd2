// Runs a program beside the test, and kills it at the latest when its owner or its thread ends.
//
// An exit code is 128 plus the signal if one ended the program. The class is not thread-safe.

#ifndef RASPUTIN_TESTS_HARNESS_CLUSTER_CHILD_PROCESS_H_
#define RASPUTIN_TESTS_HARNESS_CLUSTER_CHILD_PROCESS_H_

#include <sys/types.h>

#include <string>
#include <vector>

namespace rasputin::process {

class ChildProcess {
 public:
  ChildProcess() = default;
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  // The first argument is the program's path. All that it prints is appended to `output_file`.
  void Start(std::vector<std::string> arguments, const std::string& output_file);
  void Send(int signal) const;
  // Sends the signal, and returns the exit code.
  int Kill(int signal);
  // Returns the exit code. It is fatal if the program goes on for two minutes.
  int AwaitExit();
  // Returns true once, if the program has ended without Kill or AwaitExit.
  bool HasExited();

  pid_t pid() const { return pid_; }  // It is 0 while nothing runs.

 private:
  pid_t pid_ = 0;
};

}  // namespace rasputin::process

#endif  // RASPUTIN_TESTS_HARNESS_CLUSTER_CHILD_PROCESS_H_

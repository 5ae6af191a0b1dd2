// Keeps the program's signals away from the threads of the library and of gRPC.
//
// A thread begins with the mask of the thread that starts it. The caller's mask is changed only
// around steps that neither wait long nor run the program's code, so that Ctrl-C still ends a call.
// Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_QUIET_THREAD_H_
#define RASPUTIN_CLIENT_INTERNAL_QUIET_THREAD_H_

#include <pthread.h>
#include <signal.h>

#include <thread>
#include <utility>

namespace rasputin::client {

// Blocks all asynchronous signals in this thread while it exists.
class BlockedSignals {
 public:
  BlockedSignals() {
    sigset_t blocked;
    sigfillset(&blocked);
    // A fault that is blocked would end the program without its handler.
    for (const int fault : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP})
      sigdelset(&blocked, fault);
    pthread_sigmask(SIG_BLOCK, &blocked, &former_);
  }
  ~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &former_, nullptr); }
  BlockedSignals(const BlockedSignals&) = delete;
  BlockedSignals& operator=(const BlockedSignals&) = delete;

 private:
  sigset_t former_{};
};

// The name has at most 15 characters.
template <typename Function>
std::thread StartQuietThread(const char* name, Function function) {
  const BlockedSignals blocked;
  std::thread thread(std::move(function));
  pthread_setname_np(thread.native_handle(), name);
  return thread;
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_QUIET_THREAD_H_

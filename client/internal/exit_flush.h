// Gives an object that is still open at the end of the program time to send what it holds [L-28].
//
// The end of the program only watches, and the object's own threads do the work. So `exit` does not
// deadlock in a callback, or in a signal handler that has interrupted a call. The child of a fork
// knows none of its parent's objects. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_EXIT_FLUSH_H_
#define RASPUTIN_CLIENT_INTERNAL_EXIT_FLUSH_H_

#include <cstdint>
#include <functional>

#include "client/client_logger.h"

namespace rasputin::client {

// It must be destroyed before anything that its functions use.
class ExitFlush {
 public:
  // The functions run only at the end of the program, and must not wait for any lock of a call.
  // `is_sending` is asked until it is false, or for five seconds. `items` names what `unconfirmed`
  // counts in the warning, such as "records of a producer". `at_last` may be null.
  ExitFlush(const ClientLogger& logger, const char* items, std::function<bool()> is_sending,
            std::function<uint64_t()> unconfirmed, std::function<void()> at_last = nullptr);
  ~ExitFlush();
  ExitFlush(const ExitFlush&) = delete;
  ExitFlush& operator=(const ExitFlush&) = delete;

 private:
  struct Registry;

  static Registry* OfProcess();
  static void AwaitAll();

  const ClientLogger logger_;
  const char* const items_;
  const std::function<bool()> is_sending_;
  const std::function<uint64_t()> unconfirmed_;
  const std::function<void()> at_last_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_EXIT_FLUSH_H_

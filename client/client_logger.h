// Tells the program about repeats and outages [L-23]. No line holds a key, a value or a token.
//
// Copies are the same logger, so all objects that are made from one ClientOptions report an outage
// once. Thread-safe.

#ifndef RASPUTIN_CLIENT_CLIENT_LOGGER_H_
#define RASPUTIN_CLIENT_CLIENT_LOGGER_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::client {

class ClientLogger {
 public:
  using Clock = std::chrono::steady_clock;
  enum class Severity : uint8_t { kDebug, kInfo, kWarning };
  // It runs on any thread, also on several at once. It must neither block nor call the client.
  using Sink = std::function<void(Severity, const std::string& line)>;

  // Writes to glog, where debug lines need --v=1.
  ClientLogger();
  // Passes the lines from `lowest` up to `sink`. An empty sink stands for glog.
  explicit ClientLogger(Sink sink, Severity lowest = Severity::kInfo);
  // There is no move, so that options stay usable after one.
  ClientLogger(const ClientLogger&) = default;
  ClientLogger& operator=(const ClientLogger&) = default;
  static ClientLogger Silent();

  // The library calls the other methods.
  void Write(Severity severity, const std::string& line) const;
  void OnRepeat(absl::string_view address, absl::string_view cause) const;
  // Notes a call that has been failing `since` then. It warns when that call, or all calls to these
  // endpoints, have failed for 3 s, and again every 30 s.
  void OnFailure(const std::string& endpoints, absl::string_view cause, Clock::time_point since,
                 Clock::time_point now) const;
  // Ends an outage. It is cheap while there is none.
  void OnAnswer(const std::string& endpoints) const;

 private:
  struct State;

  std::shared_ptr<State> state_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLIENT_LOGGER_H_

// Serves the console: the page at "/", and its other files and its JSON under "/console/".
//
// All data comes through one port, so that a node and `rasputin console` can both use the class.
// Equal questions share one call, whose answer is kept for a second. Each topic has its own limit
// of questions, so a topic whose calls hang does not hinder the others.
//
// Keys, names and stored data go only to a request that has the secret (console_secret.h). Where a
// request comes from proves nothing, because a proxy or a tunnel may have passed it on. The calls
// for stored data are not shared.
//
// Only the HTTP server's thread may call Handle. It also makes the JSON.

#ifndef RASPUTIN_API_CONSOLE_CONSOLE_H_
#define RASPUTIN_API_CONSOLE_CONSOLE_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "api/console/answer.h"
#include "api/console/http/http_server.h"
#include "api/console/question.h"

namespace rasputin::api {

class Console {
 public:
  using Time = std::chrono::steady_clock::time_point;
  // Takes the encoded response, or those of a stream as kDataStreamBytesMax says. It does little
  // work, so it may be called inside the event loop. Any thread may call it, also after the console
  // has been destroyed.
  using Done = std::function<void(absl::StatusOr<std::string>)>;
  // Starts a call of the API without waiting. It must call `done` once, unless the process ends.
  using Call = std::function<void(const std::string& rpc_path, std::string request, Done done)>;

  static constexpr std::chrono::seconds kKeepTime{1};
  // No further request waits for a call that is older than this.
  static constexpr std::chrono::seconds kCallTimeMax{8};
  // These count the different questions that are under way or kept. The first limit also
  // applies to lists of ranges, which ask many stores too.
  static constexpr size_t kHeatQuestionsMax = 16;
  static constexpr size_t kRangeQuestionsMax = 64;
  static constexpr size_t kWaitersMax = 512;  // This many requests may wait for one call.
  static constexpr int kDataCallsMax = 8;     // This many calls for stored data may be under way.

  struct Options {
    std::string secret;  // If it is empty, nobody sees keys, names or stored data.
    std::function<Time()> now = std::chrono::steady_clock::now;  // Any thread may call it.
  };

  Console(Options options, Call call);

  // This is an HttpServer::LateHandler.
  void Handle(const HttpRequest& request, const HttpReply& reply);

 private:
  class SharedCall;

  void Ask(const ConsoleQuestion& question, ConsoleKeys keys, const HttpReply& reply);
  void Browse(const HttpRequest& request, ConsoleKeys keys, const HttpReply& reply);
  // Forgets the answers that are too old, and returns whether one more call may be started.
  bool MakeRoom(ConsoleTopic topic, Time now);

  const Options options_;
  const Call call_;
  std::map<std::string, SharedResponse> files_;  // The key is the path.
  std::map<ConsoleQuestion, std::shared_ptr<SharedCall>> calls_;
  const std::shared_ptr<std::atomic<int>> data_calls_ = std::make_shared<std::atomic<int>>(0);
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_CONSOLE_H_

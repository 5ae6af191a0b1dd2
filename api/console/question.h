// Translates a request for one of the console's JSON paths into a call of the API.
//
// Requests that differ only in the order or spelling of their parameters give equal questions. The
// functions are pure.

#ifndef RASPUTIN_API_CONSOLE_QUESTION_H_
#define RASPUTIN_API_CONSOLE_QUESTION_H_

#include <string>
#include <tuple>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::api {

enum class ConsoleTopic { kProblems, kOverview, kHeat, kCollections, kRange, kRanges, kLoads };

struct ConsoleQuestion {
  ConsoleTopic topic = ConsoleTopic::kProblems;
  std::string request;  // This is the encoded request of the topic's call.

  bool operator<(const ConsoleQuestion& other) const {
    return std::tie(topic, request) < std::tie(other.topic, other.request);
  }
};

// `name` is what follows "/console/". The result is NOT_FOUND for an unknown name, and
// INVALID_ARGUMENT for a wrong parameter. Unknown and empty parameters are ignored. No error
// repeats a part of the request.
absl::StatusOr<ConsoleQuestion> ParseConsoleQuestion(absl::string_view name,
                                                     absl::string_view query);

// Returns the gRPC path of the topic's call.
const char* RpcPathOf(ConsoleTopic topic);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_QUESTION_H_

// Implements the paths of the console and the sharing of its calls.

#include "api/console/console.h"

#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/console/console_secret.h"
#include "api/console/data_page.h"
#include "api/console/data_question.h"
#include "api/console/page_files.h"

namespace rasputin::api {
namespace {

constexpr char kConsoleFolder[] = "/console/";

const char* ContentTypeOf(absl::string_view file) {
  if (absl::EndsWith(file, ".html")) return "text/html; charset=utf-8";
  if (absl::EndsWith(file, ".js")) return "text/javascript; charset=utf-8";
  if (absl::EndsWith(file, ".css")) return "text/css; charset=utf-8";
  return "text/plain; charset=utf-8";
}

}  // namespace

// Holds one call, first with the requests that wait for it and then with its result. Any thread may
// call Finish. The other methods are for the HTTP thread.
class Console::SharedCall : public std::enable_shared_from_this<SharedCall> {
 public:
  SharedCall(ConsoleTopic topic, Time started) : topic_(topic), started_(started) {}

  // Replies now or at the end of the call. Returns false if the request may not wait.
  bool Await(ConsoleKeys keys, const HttpReply& reply, Time now) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (finished_.has_value()) {
      Reply(keys, reply);
      return true;
    }
    if (now - started_ > kCallTimeMax || waiters_.size() >= kWaitersMax) return false;
    waiters_.emplace_back(keys, reply);
    return true;
  }

  void Finish(absl::StatusOr<std::string> result, Time now) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (finished_.has_value()) return;
    finished_ = now;
    result_ = std::move(result);
    for (const auto& [keys, reply] : std::exchange(waiters_, {})) Reply(keys, reply);
  }

  bool IsStale(Time now) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return finished_.has_value() && now - *finished_ >= kKeepTime;
  }

 private:
  void Reply(ConsoleKeys keys, const HttpReply& reply) {
    reply([self = shared_from_this(), keys] { return self->Render(keys); });
  }

  // This needs no lock, because the result no longer changes.
  SharedResponse Render(ConsoleKeys keys) {
    SharedResponse& response = rendered_[keys];
    if (response == nullptr) {
      response = std::make_shared<const HttpResponse>(RenderConsoleAnswer(topic_, result_, keys));
    }
    return response;
  }

  const ConsoleTopic topic_;
  const Time started_;
  std::map<ConsoleKeys, SharedResponse> rendered_;

  std::mutex mutex_;
  std::optional<Time> finished_;
  absl::StatusOr<std::string> result_;
  std::vector<std::pair<ConsoleKeys, HttpReply>> waiters_;
};

Console::Console(Options options, Call call)
    : options_(std::move(options)), call_(std::move(call)) {
  for (const PageFile& file : PageFiles()) {
    const std::string path =
        file.name == "index.html" ? "/" : absl::StrCat(kConsoleFolder, file.name);
    files_[path] = std::make_shared<const HttpResponse>(
        HttpResponse{200, ContentTypeOf(file.name), std::string(file.content)});
  }
}

void Console::Handle(const HttpRequest& request, const HttpReply& reply) {
  if (const auto file = files_.find(request.path); file != files_.end()) {
    return ReplyWith(reply, file->second);
  }
  absl::string_view name = request.path;
  if (!absl::ConsumePrefix(&name, kConsoleFolder)) {
    return ReplyWith(reply, HttpResponse{404, "text/plain; charset=utf-8",
                                         "There is no such page. The console is at /.\n"});
  }
  const ConsoleKeys keys = MatchesConsoleSecret(request.secret, options_.secret)
                               ? ConsoleKeys::kShown
                               : ConsoleKeys::kHidden;
  if (request.cross_origin) {
    return ReplyWith(
        reply, RenderConsoleError(
                   absl::StatusCode::kPermissionDenied,
                   "Another web site may not ask the console. Open the console itself.", keys));
  }
  if (name == "data") return Browse(request, keys, reply);
  const absl::StatusOr<ConsoleQuestion> question = ParseConsoleQuestion(name, request.query);
  if (question.ok()) return Ask(*question, keys, reply);
  ReplyWith(reply, RenderConsoleError(question.status().code(), question.status().message(), keys));
}

void Console::Ask(const ConsoleQuestion& question, ConsoleKeys keys, const HttpReply& reply) {
  const Time now = options_.now();
  const bool has_room = MakeRoom(question.topic, now);
  if (const auto known = calls_.find(question); known != calls_.end()) {
    if (known->second->Await(keys, reply, now)) return;
    return ReplyWith(
        reply,
        RenderConsoleError(absl::StatusCode::kDeadlineExceeded,
                           "This question is still not answered. Run `rasputin doctor`.", keys));
  }
  if (!has_room) {
    return ReplyWith(
        reply, RenderConsoleError(
                   absl::StatusCode::kResourceExhausted,
                   "Too many different questions came at once. Ask again in a second.", keys));
  }
  const auto call = std::make_shared<SharedCall>(question.topic, now);
  calls_[question] = call;
  call->Await(keys, reply, now);
  call_(RpcPathOf(question.topic), question.request,
        [call, clock = options_.now](absl::StatusOr<std::string> result) {
          call->Finish(std::move(result), clock());
        });
}

void Console::Browse(const HttpRequest& request, ConsoleKeys keys, const HttpReply& reply) {
  const auto refuse = [&](absl::StatusCode code, absl::string_view sentence) {
    ReplyWith(reply, RenderConsoleError(code, sentence, keys));
  };
  if (keys == ConsoleKeys::kHidden) {
    return refuse(absl::StatusCode::kPermissionDenied,
                  "This address has no valid secret. Open the one that `./run.sh` or "
                  "`rasputind --dev` has printed, or run `rasputin console` on your own machine.");
  }
  const absl::StatusOr<DataQuestion> question = ParseDataQuestion(request.query);
  if (!question.ok()) return refuse(question.status().code(), question.status().message());
  if (*data_calls_ >= kDataCallsMax) {
    return refuse(absl::StatusCode::kResourceExhausted,
                  "Too many searches are under way. Ask again in a second.");
  }
  ++*data_calls_;
  DataCall call = CallFor(*question);
  call_(call.rpc_path, std::move(call.request),
        [asked = *question, reply, under_way = data_calls_](absl::StatusOr<std::string> result) {
          --*under_way;
          reply([asked, result = std::move(result)] {
            return std::make_shared<const HttpResponse>(RenderDataPage(asked, result));
          });
        });
}

bool Console::MakeRoom(ConsoleTopic topic, Time now) {
  size_t questions = 0;
  for (auto it = calls_.begin(); it != calls_.end();) {
    if (it->second->IsStale(now)) {
      it = calls_.erase(it);
      continue;
    }
    if (it->first.topic == topic) ++questions;
    ++it;
  }
  // The topics without parameters have only one question each.
  const bool asks_many = topic == ConsoleTopic::kHeat || topic == ConsoleTopic::kRanges;
  return questions < (asks_many ? kHeatQuestionsMax : kRangeQuestionsMax);
}

}  // namespace rasputin::api

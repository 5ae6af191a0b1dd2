// Implements console_gate.h.

#include "client/cli/commands/monitoring/console_gate.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/console/answer.h"
#include "api/console/console_secret.h"

namespace rasputin::client {
namespace {

// No name of a question has a dot.
bool IsFileOfPage(absl::string_view path) {
  return path == "/" || (absl::StartsWith(path, "/console/") &&
                         (absl::EndsWith(path, ".js") || absl::EndsWith(path, ".css")));
}

api::HttpResponse TextPage(int code, const char* sentence) {
  return {code, "text/plain; charset=utf-8", absl::StrCat(sentence, "\n")};
}

}  // namespace

api::HttpServer::LateHandler BehindSecret(std::string secret, api::HttpServer::LateHandler inner) {
  return [secret = std::move(secret), inner = std::move(inner)](api::HttpRequest request,
                                                                const api::HttpReply& reply) {
    const std::string prefix = request.path.substr(0, request.path.find('/', 1));
    if (!api::MatchesConsoleSecret(absl::StripPrefix(prefix, "/"), secret)) {
      if (IsFileOfPage(request.path) || api::MatchesConsoleSecret(request.secret, secret)) {
        return inner(request, reply);
      }
      return api::ReplyWith(
          reply, api::RenderConsoleError(absl::StatusCode::kNotFound,
                                         "Open the whole address that `rasputin console` has "
                                         "printed, and then append the part of your link from # "
                                         "on. The address changes with each start.",
                                         api::ConsoleKeys::kHidden));
    }
    request.secret = secret;
    request.path.erase(0, prefix.size());
    if (!request.path.empty()) return inner(request, reply);
    // The page names its files relative to its own address, so that must end with a slash.
    api::HttpResponse moved = TextPage(302, "Add a slash to the address.");
    moved.headers.emplace_back("Location", prefix + "/");
    api::ReplyWith(reply, std::move(moved));
  };
}

}  // namespace rasputin::client

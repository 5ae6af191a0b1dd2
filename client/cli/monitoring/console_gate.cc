// Implements console_gate.h.

#include "client/cli/monitoring/console_gate.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "client/console/console_secret.h"

namespace rasputin::client {
namespace {

HttpResponse TextPage(int code, const char* sentence) {
  return {code, "text/plain; charset=utf-8", absl::StrCat(sentence, "\n")};
}

}  // namespace

HttpServer::LateHandler BehindSecret(std::string secret, HttpServer::LateHandler inner) {
  return [secret = std::move(secret), inner = std::move(inner)](HttpRequest request,
                                                                const HttpReply& reply) {
    const std::string prefix = request.path.substr(0, request.path.find('/', 1));
    request.secret = prefix.empty() ? "" : prefix.substr(1);
    if (!MatchesConsoleSecret(request.secret, secret)) {
      return ReplyWith(reply,
                       TextPage(404,
                                "Open the whole address that `rasputin console` has printed. It "
                                "changes with each start."));
    }
    request.path.erase(0, prefix.size());
    if (!request.path.empty()) return inner(request, reply);
    // The page names its files relative to its own address, so that must end with a slash.
    HttpResponse moved = TextPage(302, "Add a slash to the address.");
    moved.headers.emplace_back("Location", prefix + "/");
    ReplyWith(reply, std::move(moved));
  };
}

}  // namespace rasputin::client

// Defines the options of a client, and makes its handle from them.
//
// They are plain values.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CLIENT_OPTIONS_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CLIENT_OPTIONS_HPP_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "values.hpp"

namespace rasputin {

// How much a line of the library's log matters. The numbers are those of rasputin_severity.
enum class LineSeverity { kDebug, kInfo, kWarning };

// The options of a client. See rasputin_client_options.
struct ClientOptions {
  Duration timeout{};
  Duration attempt_timeout{};
  Duration silence_timeout{};
  std::optional<std::string> certs_dir{};
  std::optional<std::string> token_file{};
  // The client looks for leaders, and calls them directly.
  bool routing = true;
  // It does so only if an endpoint is a node's own address [L-17].
  bool respect_proxies = true;
  // See rasputin_logger. It must not throw.
  std::function<void(LineSeverity, std::string_view line)> logger{};
  // This names the program in `rasputin top` and among slow calls [L-47].
  std::string tag{};
};

namespace detail {

inline Result<ClientHandle> NewClient(const std::string& endpoints, const ClientOptions& options) {
  using Logger = decltype(options.logger);
  const auto logger = std::make_shared<Logger>(options.logger);
  rasputin_client_options plain{};
  plain.timeout_ms = options.timeout.ms();
  plain.attempt_timeout_ms = options.attempt_timeout.ms();
  plain.silence_timeout_ms = options.silence_timeout.ms();
  if (options.certs_dir) plain.certs_dir = Text(*options.certs_dir);
  if (options.token_file) plain.token_file = Text(*options.token_file);
  plain.tag = Text(options.tag);
  plain.no_routing = !options.routing;
  plain.force_routing = !options.respect_proxies;
  if (options.logger) {
    plain.logger = [](void* context, rasputin_severity severity, const char* line) noexcept {
      (*static_cast<Logger*>(context))(static_cast<LineSeverity>(severity), line);
    };
    plain.logger_context = logger.get();
  }
  rasputin_client* handle = nullptr;
  const Status status = Check(rasputin_client_new(Text(endpoints), &plain, &handle));
  if (!status) return status.error();
  // The deleter keeps the logger alive.
  return ClientHandle(handle, [logger](rasputin_client* ended) { rasputin_client_free(ended); });
}

}  // namespace detail

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CLIENT_OPTIONS_HPP_

// Gives ParseFlags the settings of --log-format alone; see the header.

#include "server/os/flags/log_format.h"

#include "absl/strings/match.h"
#include "server/os/flags/config_file.h"
#include "server/os/flags/flags.h"
#include "server/os/flags/text.h"
#include "server/os/flags/values.h"

namespace rasputin::server {
namespace {

// Returns the values that the command line gives the flag `name`.
std::vector<std::string> ValuesGiven(const std::vector<std::string>& arguments,
                                     const std::string& name) {
  std::vector<std::string> values;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const size_t equals = arguments[i].find('=');
    if (!absl::EndsWith(NormalizedName(arguments[i].substr(0, equals)), "-" + name)) continue;
    if (equals != std::string::npos) {
      values.push_back(arguments[i].substr(equals + 1));
    } else if (i + 1 < arguments.size()) {
      values.push_back(arguments[i + 1]);
    }
  }
  return values;
}

}  // namespace

bool AsksForJsonLog(const std::vector<std::string>& arguments) {
  std::string format = "text";
  for (const std::string& path : ValuesGiven(arguments, "config")) {
    for (const Setting& setting : ReadSettings(path).value_or(std::vector<Setting>())) {
      if (!absl::EndsWith(NormalizedName(setting.name), "log-format")) continue;
      format = std::string(WithoutComment(TrimBlanks(setting.value)));
    }
  }
  for (const std::string& value : ValuesGiven(arguments, "log-format")) format = value;
  const absl::StatusOr<Flags> flags = ParseFlags({"--log-format=" + format});
  return flags.ok() && flags->log_as_json;
}

}  // namespace rasputin::server

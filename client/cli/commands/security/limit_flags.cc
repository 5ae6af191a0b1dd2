// See limit_flags.h.

#include "client/cli/commands/security/limit_flags.h"

#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/text/amounts.h"

namespace rasputin::client {
namespace {

// JSON's numbers are exact up to here.
constexpr uint64_t kUserRateMax = uint64_t{1} << 53;
constexpr uint64_t kLowOperationsRate = 100;
constexpr uint64_t kLowBytesRate = 1 << 20;

absl::Status ReadUserRate(const CommandLine& line, const char* flag,
                          std::optional<uint64_t>* rate) {
  if (!line.Has(flag)) return absl::OkStatus();
  const absl::StatusOr<uint64_t> number = line.Number(flag, 0, kUserRateMax);
  if (number.ok()) *rate = *number;
  return number.status();
}

}  // namespace

absl::Status LimitFlags::Read(const CommandLine& line) {
  absl::Status status = ReadUserRate(line, "operations", &operations_);
  status.Update(ReadUserRate(line, "bytes", &bytes_));
  return status;
}

void LimitFlags::ApplyTo(type::v1::User* user) const {
  if (operations_.has_value()) user->mutable_limit()->set_operations_per_second(*operations_);
  if (bytes_.has_value()) user->mutable_limit()->set_bytes_per_second(*bytes_);
}

void LimitFlags::NoteIfLow(const Context& context) const {
  const auto is_below = [](std::optional<uint64_t> rate, uint64_t usual) {
    return rate.value_or(0) != 0 && *rate < usual;
  };
  if (!is_below(operations_, kLowOperationsRate) && !is_below(bytes_, kLowBytesRate)) return;
  context.Note(
      "at so low a rate, a program with many calls under way, or with large ones, needs a longer "
      "timeout than the default");
}

std::string LimitText(const type::v1::RateLimit& limit) {
  std::vector<std::string> rates;
  if (limit.operations_per_second() != 0)
    rates.push_back(absl::StrCat(limit.operations_per_second(), " operations/s"));
  if (limit.bytes_per_second() != 0)
    rates.push_back(api::SizeText(static_cast<double>(limit.bytes_per_second())) + "/s");
  return rates.empty() ? "-" : absl::StrJoin(rates, ", ");
}

Json LimitJson(const type::v1::RateLimit& limit) {
  if (limit.ByteSizeLong() == 0) return nullptr;
  return {{"operations_per_second", limit.operations_per_second()},
          {"bytes_per_second", limit.bytes_per_second()}};
}

}  // namespace rasputin::client

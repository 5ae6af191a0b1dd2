// See question.h.

#include "client/cli/context/question.h"

#include <ostream>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/line_reader.h"
#include "client/cli/context/text_input.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

bool UserAgrees(const Context& context, const std::string& question) {
  *context.streams.err << "rasputin: " << question << "? [y/N] " << std::flush;
  std::string answer;
  const auto typed = TextInput::Open(context.streams.in, "");
  if (typed.ok()) LineReader(typed->get(), /*bytes_max=*/1024).Next(&answer);
  answer = absl::AsciiStrToLower(absl::StripAsciiWhitespace(answer));
  return answer == "y" || answer == "yes";
}

}  // namespace

std::string CountedIfKnown(const absl::StatusOr<uint64_t>& count, const std::string& noun) {
  return count.ok() ? Counted(*count, noun) : absl::StrCat("the ", noun, "s");
}

absl::Status CheckAll(const Context& context, bool has_empty_operand, const std::string& things) {
  if (context.line.Has("all") && !has_empty_operand)
    return absl::InvalidArgumentError(
        "--all belongs to the operand '': give that, or leave it out");
  if (!has_empty_operand || context.line.Has("all") || context.line.Has("dry-run"))
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("an empty operand stands for all ", things, ": add --all if you mean that"));
}

std::optional<int> Confirm(const Context& context, const std::function<Loss()>& measure) {
  if (context.line.Has("yes")) return std::nullopt;
  const Loss loss = measure();
  if (MayAsk(context) && absl::IsNotFound(loss.uncounted))
    return context.Fail(loss.uncounted, false);
  // Removing data needs neither the permission to read it nor, for a drop, a quorum of its ranges.
  if (!loss.uncounted.ok())
    context.Note(absl::StrCat("the amount is not known: ", loss.uncounted.message()));
  if (!MayAsk(context)) {
    return context.FailUsage(absl::InvalidArgumentError(
        absl::StrCat("this would ", loss.what, "; add --yes if you mean that")));
  }
  if (UserAgrees(context, loss.what)) return std::nullopt;
  context.Note("nothing was changed");
  return kNo;
}

}  // namespace rasputin::client

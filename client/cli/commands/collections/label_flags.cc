// See label_flags.h.

#include "client/cli/commands/collections/label_flags.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

absl::Status WrongLabel(absl::string_view rule, const std::string& typed) {
  return absl::InvalidArgumentError(
      absl::StrCat(rule, ", not '", ShowShort(typed, /*hex=*/false, 80), "'"));
}

struct TypedLabel {
  std::string name;
  std::string value;
  bool negated = false;
  bool is_pattern = false;
};

// Users of Prometheus write the value in quotes.
absl::StatusOr<TypedLabel> ParseLabel(const std::string& text, bool deletes = false) {
  const size_t sign = std::min(text.find('='), text.find("!~"));
  absl::string_view name = absl::string_view(text).substr(0, sign);
  const bool has_bang = absl::ConsumeSuffix(&name, "!");
  name = absl::StripAsciiWhitespace(name);
  if (sign == std::string::npos || name.empty())
    return WrongLabel("flag --label must be NAME=VALUE", text);
  const bool negated = has_bang || text[sign] == '!';
  absl::string_view value = absl::string_view(text).substr(sign + 1);
  const bool is_pattern = !has_bang && absl::ConsumePrefix(&value, "~");
  value = absl::StripAsciiWhitespace(value);
  const bool quoted = value.size() >= 2 && value.front() == '"' && value.back() == '"';
  const auto has = [&](absl::string_view signs) { return absl::StrContains(value, signs); };
  const bool is_list = quoted ? has("\",") && (has("=\"") || has("~\""))
                              : value.find('=', value.find(',')) != absl::string_view::npos;
  // A list of values would exclude nothing, and nobody would notice.
  const bool is_mistyped = has("|") || absl::StartsWith(value, "=") || absl::StartsWith(value, "'");
  const bool excludes_list =
      negated && !is_pattern && !quoted && (has(",") || (deletes && is_mistyped));
  if (is_list || excludes_list || absl::StartsWith(value, "~")) {
    return WrongLabel(
        "repeat --label for each label and value, write a pattern as NAME=~PATTERN or "
        "NAME!~PATTERN, or a value with such signs as NAME='\"VALUE\"'",
        text);
  }
  return TypedLabel{std::string(name),
                    std::string(quoted ? value.substr(1, value.size() - 2) : value), negated,
                    is_pattern};
}

}  // namespace

absl::Status CheckSeriesTexts(const CommandLine& line) {
  std::vector<std::string> texts = line.Texts("label");
  texts.push_back(line.Operand(0));
  texts.push_back(absl::StrJoin(line.Texts("by"), ","));
  for (const std::string& text : texts) {
    if (!IsUtf8(text))
      return WrongLabel("metrics and labels must be text in UTF-8 (see `locale`)", text);
  }
  return absl::OkStatus();
}

absl::StatusOr<Conditions> ConditionsFlag(const CommandLine& line) {
  if (absl::Status status = CheckSeriesTexts(line); !status.ok()) return status;
  Conditions conditions;
  std::map<std::pair<std::string, bool>, timeseries::v1::Condition*> lists;
  for (const std::string& text : line.Texts("label")) {
    const absl::StatusOr<TypedLabel> label =
        ParseLabel(text, line.command->name == "metrics delete");
    if (!label.ok()) return label.status();
    timeseries::v1::Condition* alone = nullptr;
    timeseries::v1::Condition*& condition =
        label->is_pattern ? alone : lists[{label->name, label->negated}];
    if (condition == nullptr) condition = conditions.Add();
    condition->set_label(label->name);
    condition->set_negated(label->negated);
    if (label->is_pattern && !label->value.empty()) {
      condition->set_pattern(label->value);
    } else {
      condition->add_values(label->value);
    }
  }
  return conditions;
}

absl::Status LabelsFlag(const CommandLine& line, timeseries::v1::Cell* cell) {
  if (absl::Status status = CheckSeriesTexts(line); !status.ok()) return status;
  for (const std::string& text : line.Texts("label")) {
    const absl::StatusOr<TypedLabel> label = ParseLabel(text);
    if (!label.ok()) return label.status();
    if (label->negated || label->is_pattern ||
        !cell->mutable_labels()->insert({label->name, label->value}).second) {
      return WrongLabel("flag --label must be NAME=VALUE, once for each name", text);
    }
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client

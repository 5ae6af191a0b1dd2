// See sender_problems.h.

#include "server/status/inspection/sender_problems.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace rasputin::server {
namespace {

using inspection::v1::SenderResource;
using ResourcesOfSender = std::map<uint64_t, SenderResource>;

constexpr size_t kDoubledSendersShown = 10;

std::string NameDifferingAttributes(const SenderResource& a, const SenderResource& b) {
  std::map<std::string, uint32_t> differences;
  for (const auto& one : a.attributes()) differences[one.name()] += one.value_hash();
  for (const auto& one : b.attributes()) differences[one.name()] -= one.value_hash();
  std::set<std::string> names;
  for (const auto& [name, difference] : differences) {
    if (difference != 0) names.insert(name);
  }
  return names.empty() ? "some attribute" : absl::StrJoin(names, ", ");
}

// Returns no text if each resource has only followed the one before, as after a new name.
std::string DescribeDoubledSender(const ResourcesOfSender& resources) {
  for (auto one = resources.begin(); one != resources.end(); ++one) {
    for (auto other = std::next(one); other != resources.end(); ++other) {
      const SenderResource& a = one->second;
      const SenderResource& b = other->second;
      if (a.first_ms() >= b.last_ms() || b.first_ms() >= a.last_ms()) continue;
      return absl::StrCat(a.name().empty() ? "an unnamed sender" : a.name(), ", collection ",
                          a.collection(), ": totals such as ", a.metric(),
                          " come under resources that differ in ", NameDifferingAttributes(a, b));
    }
  }
  return "";
}

}  // namespace

void FindDoubledSenders(const Survey& survey, Problems* problems) {
  std::map<uint64_t, ResourcesOfSender> senders;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    for (const SenderResource& one : store.answer.health().store().sender_resources()) {
      SenderResource& all = senders[one.sender()].try_emplace(one.resource(), one).first->second;
      all.set_first_ms(std::min(all.first_ms(), one.first_ms()));
      all.set_last_ms(std::max(all.last_ms(), one.last_ms()));
    }
  }
  std::set<std::string> lines;
  for (const auto& [sender, resources] : senders) {
    std::string line = DescribeDoubledSender(resources);
    if (!line.empty() && lines.size() < kDoubledSendersShown) lines.insert(std::move(line));
  }
  if (lines.empty()) return;
  admin::v1::Problem problem =
      MakeProblem("metrics-doubled", 0,
                  "Running totals may count more than once, because a sender seems to come under "
                  "several resources at once.");
  for (const std::string& line : lines) problem.add_details(line);
  problems->push_back(std::move(problem));
}

}  // namespace rasputin::server

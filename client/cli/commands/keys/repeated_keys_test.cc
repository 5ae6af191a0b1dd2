// Repeated keys are found wherever the memory's bound divides the input.

#include "client/cli/commands/keys/repeated_keys.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <map>
#include <random>
#include <string>
#include <tuple>

namespace rasputin::client {
namespace {

auto FieldsOfRepeat(const RepeatedKeys::Repeat& one) {
  return std::tuple(one.first_line, one.last_line, one.rows, one.written, one.last_is_written);
}

TEST(RepeatedKeys, AreTheSameWithAnyMemory) {
  setenv("TMPDIR", testing::TempDir().c_str(), 1);
  for (const size_t memory_bytes : {1, 1000, 100'000, 16 << 20}) {
    RepeatedKeys keys(memory_bytes);
    std::map<std::string, RepeatedKeys::Repeat> wanted;
    std::mt19937 random(7);
    for (uint64_t line = 1; line <= 3000; ++line) {
      const size_t number = random() % 2000;
      const std::string key = std::to_string(number) + std::string(number % 100 ? 0 : 9000, '\xff');
      RepeatedKeys::Repeat& one = wanted[key];
      if (one.rows++ == 0) one.first_line = line;
      one.last_line = line;
      one.last_is_written = random() % 4 != 0;
      one.written += one.last_is_written ? 1 : 0;
      keys.Add(key, line, one.last_is_written);
    }
    std::erase_if(wanted, [](const auto& one) { return one.second.rows == 1; });
    const absl::Status status = keys.ForEachRepeated([&](const RepeatedKeys::Repeat& found) {
      EXPECT_EQ(FieldsOfRepeat(found), FieldsOfRepeat(wanted[found.key])) << memory_bytes;
      wanted.erase(found.key);
    });
    EXPECT_TRUE(status.ok()) << status;
    EXPECT_TRUE(wanted.empty()) << memory_bytes;
  }
}

TEST(RepeatedKeys, NeedTheirFileOnlyIfTheKeysDoNotAscend) {
  const std::string folder = testing::TempDir();
  setenv("TMPDIR", (folder + "/missing").c_str(), 1);
  for (const char* last : {"c", "b"}) {
    RepeatedKeys keys(1);
    for (const char* key : {"a", "b", last}) keys.Add(key, 1, true);
    const absl::Status status = keys.ForEachRepeated([](const RepeatedKeys::Repeat&) { FAIL(); });
    EXPECT_EQ(status.ok(), last[0] == 'c') << status;
  }
  setenv("TMPDIR", folder.c_str(), 1);
}

}  // namespace
}  // namespace rasputin::client

// Tests that the figures follow what the process does.

#include "server/telemetry/metrics/process_metrics.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <ctime>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

class ProcessMetrics : public ::testing::Test {
 protected:
  ProcessMetrics() { AddProcessMetrics("1.2.3", "abc-modified", &registry_); }

  double Value(const std::string& series) {
    const std::string page = registry_.Render();
    const size_t at = page.find("\n" + series + " ");
    EXPECT_NE(at, std::string::npos) << series;
    return at == std::string::npos ? -1 : std::strtod(&page[at + series.size() + 2], nullptr);
  }

  const double before_ = static_cast<double>(std::time(nullptr));
  MetricsRegistry registry_;
};

TEST_F(ProcessMetrics, NameTheProgramAndItsStart) {
  EXPECT_EQ(Value("rasputin_build_info{version=\"1.2.3\",commit=\"abc-modified\"}"), 1);
  const double start = Value("process_start_time_seconds");
  EXPECT_GE(start, before_);
  EXPECT_LE(start, static_cast<double>(std::time(nullptr)) + 2);
  EXPECT_EQ(Value("process_start_time_seconds"), start);
}

TEST_F(ProcessMetrics, CountProcessorTimeInSeconds) {
  const auto used = [] { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; };
  const double least = used();
  const double shown = Value("process_cpu_seconds_total");
  EXPECT_GE(shown, least);
  EXPECT_LE(shown, used() + 0.001);
}

TEST_F(ProcessMetrics, CountMemoryAsResidentOnlyWhenItIsTouched) {
  constexpr size_t kBytes = 64 << 20;
  const double mapped = Value("process_virtual_memory_bytes");
  const double resident = Value("process_resident_memory_bytes");
  void* memory = mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  ASSERT_NE(memory, MAP_FAILED);
  EXPECT_GT(Value("process_virtual_memory_bytes"), mapped + kBytes * 0.75);
  EXPECT_LT(Value("process_resident_memory_bytes"), resident + kBytes * 0.75);
  std::memset(memory, 1, kBytes);
  EXPECT_GT(Value("process_resident_memory_bytes"), resident + kBytes * 0.75);
  munmap(memory, kBytes);
}

TEST_F(ProcessMetrics, CountDescriptorsAlsoWhenNoneIsLeft) {
  rlimit old_limit = {};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &old_limit), 0);
  const rlimit limit = {64, old_limit.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &limit), 0);
  const double open_before = Value("process_open_fds");
  std::vector<int> files = {open("/dev/null", O_RDONLY | O_CLOEXEC)};
  EXPECT_EQ(Value("process_open_fds"), open_before + 1);
  for (int file = 0; (file = dup(files[0])) >= 0;) files.push_back(file);
  const std::string exhausted = registry_.Render();
  for (const int file : files) close(file);
  EXPECT_EQ(setrlimit(RLIMIT_NOFILE, &old_limit), 0);
  EXPECT_THAT(exhausted, ::testing::HasSubstr("\nprocess_max_fds 64\n"));
  EXPECT_THAT(exhausted, ::testing::ContainsRegex("\nprocess_open_fds 6[4-9]\n"));
}

}  // namespace
}  // namespace rasputin::server

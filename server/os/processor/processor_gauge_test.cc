// The gauge reads made-up files of a kernel.

#include "server/os/processor/processor_gauge.h"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

// Each second the process uses half a core, and each of four processors is half idle.
class ProcessorGaugeTest : public testing::Test {
 protected:
  void TearDown() override { std::filesystem::remove_all(root_); }
  void Put(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text << "\n";
  }
  void PutTask(const std::string& folder, const std::string& name, int ticks) {
    Put("/proc/self" + folder + "/stat",
        absl::StrCat("7 (", name, ") S 1 1 1 0 -1 0 0 0 0 0 ", ticks * second_, " 3 0"));
  }
  std::optional<type::v1::ProcessorLoad> Second() {
    ++second_;
    PutTask("", "a) b", 50);
    PutTask("/task/8", "executor-0", 5);
    PutTask("/task/9", "executor-1", 20);
    PutTask("/task/10", "rocksdb:low", 25);
    std::string stat;
    for (const char* name : {"cpu ", "cpu0", "cpu1", "cpu2", "cpu3"}) {
      absl::StrAppend(&stat, name, " 1 1 1 ", 40 * second_, " ", 10 * second_, " 0\n");
    }
    Put("/proc/stat", stat);
    return gauge_.Measure(consensus::Instant(std::chrono::seconds(second_)));
  }

  const std::string root_ = testing::TempDir() + "/kernel";
  ProcessorGauge gauge_{root_};
  int second_ = 0;
};

TEST_F(ProcessorGaugeTest, CountsAllowedProcessorsAndTheBusiestExecutor) {
  Put("/proc/self/status", "Name:\tx\nCpus_allowed_list:\t0,2-3");
  EXPECT_FALSE(Second().has_value());
  Second();
  const type::v1::ProcessorLoad load = Second().value();
  EXPECT_NEAR(load.used_cores(), 0.5, 1e-9);
  EXPECT_NEAR(load.spare_cores(), 1.5, 1e-9);
  EXPECT_NEAR(load.serial_cores(), 0.2, 1e-9);
}

TEST_F(ProcessorGaugeTest, MemoryIsTheLeastOfTheMachineAndAllGroupsAbove) {
  const KernelFiles files(root_);
  EXPECT_EQ(files.ReadMemoryBytes(), 0u);
  Put("/proc/meminfo", "MemTotal:   8000 kB\nMemFree: 10 kB");
  Put("/proc/self/mountinfo",
      "3 2 0:3 / /two rw - cgroup2 cgroup2 rw\n4 2 0:4 /pods /one rw - cgroup cgroup rw,memory");
  Put("/proc/self/cgroup", "0::/a/b");
  Put("/two/a/b/memory.max", "max");
  EXPECT_EQ(files.ReadMemoryBytes(), 8000u * 1024);
  Put("/two/a/memory.max", "5000");
  EXPECT_EQ(files.ReadMemoryBytes(), 5000u);
  Put("/two/a/b/memory.high", "4000");
  EXPECT_EQ(files.ReadMemoryBytes(), 4000u);

  Put("/proc/self/cgroup", "4:memory:/pods/c\n1:cpu:/\n0::/a/b");
  Put("/one/memory.limit_in_bytes", "9223372036854771712");
  EXPECT_EQ(files.ReadMemoryBytes(), 8000u * 1024);
  Put("/one/c/memory.limit_in_bytes", "6000");
  EXPECT_EQ(files.ReadMemoryBytes(), 6000u);
}

TEST_F(ProcessorGaugeTest, FindsTheQuotaOfVersion1InAContainerAfterTheStart) {
  Second();
  Put("/proc/self/cgroup", "3:cpuset:/\n2:cpu,cpuacct:/pods/a\n0::/");
  Put("/proc/self/mountinfo",
      "1 1 0:1 / /set rw - cgroup cgroup rw,cpuset\n"
      "2 1 0:2 /pods/a /cpu rw shared:1 - cgroup cgroup rw,cpu,cpuacct");
  Put("/cpu/cpu.cfs_quota_us", "80000");
  Put("/cpu/cpu.cfs_period_us", "100000");
  EXPECT_NEAR(Second().value().spare_cores(), 0.3, 1e-9);
  Put("/cpu/cpu.stat", "nr_periods 10\nnr_throttled 9");
  EXPECT_EQ(Second().value().spare_cores(), 0) << "another process uses the rest";
  Put("/cpu/cpu.cfs_quota_us", "-1");
  EXPECT_NEAR(Second().value().spare_cores(), 2, 1e-9);
}

TEST_F(ProcessorGaugeTest, SharesTheQuotaOfAParentInVersion2) {
  Put("/proc/self/cgroup", "0::/a/b/c");
  Put("/proc/self/mountinfo",
      "1 1 0:1 /a/b/c/memory.pressure /g/a/b/c/memory.pressure rw - cgroup2 none rw\n"
      "2 1 0:1 / /g rw - cgroup2 none rw");
  Put("/g/a/b/cpu.max", "max 100000");
  Put("/g/a/cpu.max", "100000 100000");
  Put("/g/a/cpu.stat", "usage_usec 0");
  Second();
  Put("/g/a/cpu.stat", "usage_usec 900000");
  EXPECT_NEAR(Second().value().spare_cores(), 0.1, 1e-9);
}

TEST_F(ProcessorGaugeTest, SaysNothingIfAFileIsMalformed) {
  Second();
  Put("/proc/self/stat", "7 (x");
  EXPECT_FALSE(gauge_.Measure(consensus::Instant(std::chrono::seconds(2))).has_value());
}

}  // namespace
}  // namespace rasputin::server
